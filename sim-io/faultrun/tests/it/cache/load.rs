//! `load`, `images` and `prune`.

use std::fs::{self, File};
use std::process::Stdio;

use serde_json::json;
use sim_images::Digest;

use super::User;
use super::sample::{Layout, Sample, blob_path, gzip, zstd};
use super::tar::Tar;
use crate::project::Ended;

const FILES: &str = "bin/ bin/app=2 data=3";

fn app() -> Sample {
    Sample::of(&["bin/app=1 old", "bin/app=2 .wh.old data=3"]).setting("config", json!({ "Cmd": ["app"] }))
}

fn with_folder(user: User, folder: &str, layout: &Layout) -> User {
    layout.0.iter().fold(user, |user, (path, bytes)| user.with(&format!("{folder}/{path}"), bytes))
}

/// As Docker 25 and later write it. With containerd's storage, `manifest.json` has the platform of the engine.
fn with_both_lists(listed: &Sample) -> Vec<u8> {
    let mut layout = Layout::default();
    layout.image(listed, <[u8]>::to_vec);
    let index = layout.platforms(&app());
    let layers: Vec<_> = listed.layers.iter().map(|layer| blob_path(Digest::of(layer))).collect();
    let manifest = json!([{ "Config": blob_path(listed.digest()), "RepoTags": ["app:1"], "Layers": layers }]);
    layout.0.insert("manifest.json".into(), manifest.to_string().into());
    layout.listing(&[("docker.io/library/app:1", &index)]).archive()
}

#[test]
fn every_format_gives_the_same_image() {
    let (saved, layout) = (app().saved(&["app:1"]), Layout::of("app:1", &app(), gzip));
    let archives = [
        ("old docker save", saved.clone()),
        ("compressed with gzip", gzip(&saved)),
        ("compressed with zstd", zstd(&saved)),
        ("new docker save", with_both_lists(&app())),
        ("on another platform", with_both_lists(&app().setting("architecture", "s390x"))),
        ("OCI", layout.archive()),
        ("OCI with zstd", Layout::of("app:1", &app(), zstd).archive()),
    ];
    let mut cases: Vec<_> =
        archives.map(|(format, bytes)| (format, User::new().with("app", bytes), "load app")).into();
    cases.push(("folder", with_folder(User::new(), "app", &layout), "load app"));
    cases.push(("standard input", User::new().with("app", saved), "load -"));
    for (format, user, line) in cases {
        let output = user.command(line).stdin(File::open(user.0.path("app")).unwrap()).output().unwrap();
        Ended::from(output).expect(0, &["loaded app:1 ("]);
        let image = user.image("docker.io/library/app:1").unwrap();
        assert_eq!(
            (image.digest(), &image.config().cmd[..]),
            (app().digest(), &["app".to_owned()][..]),
            "{format}"
        );
        assert_eq!(user.files("app:1"), FILES, "{format}");
    }
}

#[test]
fn an_image_without_a_name_needs_one() {
    let mut layout = Layout::default();
    let [one, two] = ["one", "two"].map(|file| layout.image(&Sample::of(&[file]), gzip));
    let user = User::new().with("tags.tar", layout.listing(&[("1", &one), ("2", &two)]).archive());
    let user = user.with("unnamed.tar", app().saved(&[]));
    user.run("load unnamed.tar").expect(2, &["has no name", "help: give it one with --name"]);
    user.run("load unnamed.tar --name mine").expect(0, &["loaded mine:latest"]);
    user.run("load tags.tar --name app:3").expect(2, &["it contains 2 images"]);
    user.run("load tags.tar --name app:2").expect(0, &[]);
    assert_eq!([user.files("mine"), user.files("app:2")], [FILES, "two="]);
}

#[test]
fn invalid_archives_are_refused_with_the_cause() {
    let (saved, layout) = (app().saved(&["app"]), Layout::of("app:latest", &app(), <[u8]>::to_vec));
    let changed = |mut bytes: Vec<u8>, old: &str, new: &str| {
        let at = bytes.windows(old.len()).position(|part| part == old.as_bytes()).expect(old);
        bytes[at..][..new.len()].copy_from_slice(new.as_bytes());
        bytes
    };
    // The same files in another blob, which only the digest in the manifest tells.
    let mut recompressed = layout.clone();
    recompressed.0.insert(blob_path(Digest::of(&app().layers[0])), gzip(&app().layers[0]));
    let mut tampered = app();
    tampered.layers[1] = Tar::of("bin/app=evil").0;
    for (archive, cause) in [
        (tampered.saved(&["app"]), "layer 2 of 2: wrong digest"),
        (Layout::of("app:latest", &tampered, gzip).archive(), "layer 2 of 2: wrong digest"),
        (recompressed.archive(), "layer 1 of 2: wrong digest"),
        (changed(saved.clone(), "Cmd", "Env"), "wrong digest"),
        (changed(layout.archive(), "Cmd", "Env"), "wrong digest"),
        (changed(layout.archive(), "layer.v1", "layer.v2"), "wrong digest"),
        (changed(saved.clone(), "\"1/layer", "\"7/layer"), "`7/layer.tar` is missing"),
        (saved[..1_000].to_vec(), "truncated"),
        (
            app().setting("architecture", "s390x").saved(&["app"]),
            "it is for linux/s390x, and this machine needs",
        ),
        (app().setting("config", json!({ "Cmd": 1 })).saved(&["app"]), "`Cmd` must be a list of strings"),
        (app().setting("rootfs", json!({})).saved(&["app"]), "different numbers of layers"),
        (Tar::of("bin/sh=1").0, "`docker export`"),
        (Vec::new(), "expected a tar archive"),
    ] {
        let user = User::new().with("app.tar", archive);
        user.run("load app.tar").expect(2, &["error: cannot load app.tar: ", cause]);
        assert!(user.image("app").unwrap_err().is_missing(), "{cause}");
    }
}

#[test]
fn the_size_limit_covers_archives_and_what_they_expand_to() {
    let layer = |name| Tar::default().entry(b'0', name, "", &[0; 60_000]).0;
    let large = Sample::of_layers(vec![layer("a"), layer("b")]);
    let user = User::new().with("layers.tar", Layout::of("app:1", &large, gzip).archive());
    let user = user.with("whole.tar.gz", gzip(&large.saved(&["app:1"])));
    File::create(user.0.path("huge.tar")).unwrap().set_len(17 << 30).unwrap();

    user.run("load huge.tar")
        .expect(2, &["it is larger than 16.0 GiB", "help: raise the limit with --max-size"]);
    user.run("load whole.tar.gz --max-size 100K").expect(2, &["whole.tar.gz: it is larger than 100.0 KiB"]);
    user.run("load layers.tar --max-size 100K").expect(2, &["layer 2 of 2: it is larger than 100.0 KiB"]);
    user.run("load layers.tar --max-size 1M").expect(0, &[]);
}

#[test]
fn commands_can_be_killed_and_can_run_at_once() {
    let files: String = (0..100).map(|number| format!("{number:02}={number} ")).collect();
    let user = User::new().with("app.tar", Sample::of(&["base", &files]).saved(&["app"]));
    let start = || user.command("load app.tar").stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap();

    // The line for a layer is printed before it is read.
    let mut killed = start();
    std::io::BufRead::lines(std::io::BufReader::new(killed.stderr.take().unwrap())).nth(1);
    killed.kill().unwrap();
    killed.wait().unwrap();
    for child in [start(), start(), start()] {
        let ended = Ended::from(child.wait_with_output().unwrap()).expect(0, &[]);
        assert!(!ended.stderr.contains("layer 1"), "the first layer was complete: {ended:?}");
    }
    assert_eq!(user.files("app"), files + "base=");
}

#[test]
fn loading_again_repairs_the_cache() {
    let user = User::new().with("app.tar", app().saved(&["app"]));
    for part in ["contents", "trees", "images"] {
        user.run("load app.tar").expect(0, &[]);
        for file in fs::read_dir(user.0.path("home/.cache/faultrun/v1").join(part)).unwrap() {
            let file = file.unwrap().path();
            fs::remove_file(&file).and_then(|()| fs::write(&file, "")).unwrap();
        }
        user.run("images").expect(0, &["app:latest  damaged"]);
    }
    user.run("load app.tar").expect(0, &[]);
    assert_eq!(user.files("app"), FILES);
}

#[test]
fn pruning_keeps_what_names_need() {
    let user = User::new().with("old.tar", Sample::of(&["shared=1", "a=old"]).saved(&["a"]));
    let user = user.with("a.tar", Sample::of(&["shared=1", "a=new"]).saved(&["a"]));
    let user = user.with("b.tar", Sample::of(&["shared=1", "b=2"]).saved(&["b", "c"]));
    let contents = || fs::read_dir(user.0.path("home/.cache/faultrun/v1/contents")).unwrap().count();
    user.run("load old.tar a.tar b.tar").expect(0, &[]);
    user.run("images").expect(0, &["a:latest  ", "c:latest  ", "saved: unpacked layer (4)", "total: "]);
    user.run("prune --all").expect(0, &[]);
    user.run("images").expect(0, &["total: 0 B"]);
    user.run("load old.tar a.tar b.tar").expect(0, &[]);
    assert_eq!(contents(), 4);

    user.run("prune b unknown").expect(2, &["`unknown:latest` is not in the cache"]);
    user.run("prune b").expect(0, &["removed b:latest", "freed "]);
    assert_eq!(contents(), 3);
    assert_eq!([user.files("a"), user.files("c")], ["a=new shared=1", "b=2 shared=1"]);

    let _in_use = user.image("a").unwrap();
    user.run("prune --all").expect(2, &["the cache is in use"]);
    assert_eq!(contents(), 3);
}
