//! Names, configurations and trees. The tests of `faultrun` cover the cache through its commands.

use std::os::unix::fs::PermissionsExt;
use std::time::Duration;

use serde_json::json;

use super::*;

fn cache() -> (tempfile::TempDir, Cache) {
    let folder = tempfile::tempdir().unwrap();
    let cache = Cache::open(folder.path()).unwrap();
    (folder, cache)
}

#[test]
fn names_have_dockers_defaults() {
    let digest = Digest::of(b"");
    for (text, short, full) in [
        ("redis", "redis:latest", "docker.io/library/redis:latest"),
        ("index.docker.io/library/redis:7", "redis:7", "docker.io/library/redis:7"),
        ("a_b/c--d__e.f:V_1.x-y", "a_b/c--d__e.f:V_1.x-y", "docker.io/a_b/c--d__e.f:V_1.x-y"),
        ("library/a/b", "library/a/b:latest", "docker.io/library/a/b:latest"),
        ("docker.io/a.b/c", "docker.io/a.b/c:latest", "docker.io/a.b/c:latest"),
        ("localhost:5000", "localhost:5000", "docker.io/library/localhost:5000"),
        ("localhost/a", "localhost/a:latest", "localhost/a:latest"),
        ("[::1]:5000/a:1", "[::1]:5000/a:1", "[::1]:5000/a:1"),
        (&format!("a:1@{digest}"), &format!("a@{digest}"), &format!("docker.io/library/a@{digest}")),
    ] {
        let name: ImageName = text.parse().unwrap();
        assert_eq!([format!("{name}"), format!("{name:#}")], [short, full]);
    }
    for text in [
        "",
        "Redis",
        "a:",
        "a:-1",
        "-a",
        "a//b",
        "a/../b",
        "a___b",
        "a b",
        "a@sha256:0",
        "a.b:x/c",
        "u@a.b/c",
        "é",
    ] {
        assert!(text.parse::<ImageName>().unwrap_err().is_invalid_name(), "{text}");
    }
}

#[test]
fn every_name_is_shown_so_that_it_parses_to_itself() {
    const PARTS: [&str; 9] = ["a", "B", "/", ":", ".", "1", "library/", "docker.io/", "localhost"];
    let mut valid = 0;
    for number in 0..PARTS.len().pow(5) {
        let text: String = (0..5).map(|place| PARTS[number / PARTS.len().pow(place) % PARTS.len()]).collect();
        if let Ok(name) = text.parse::<ImageName>() {
            assert_eq!(name.to_string().parse::<ImageName>().unwrap(), name, "{text}");
            valid += 1;
        }
    }
    assert!(valid > 1_000, "{valid}");
}

#[test]
fn empty_settings_are_unset() {
    let empty = json!({ "User": "", "Cmd": null, "Volumes": {}, "Healthcheck": { "Test": ["NONE"] } });
    assert_eq!(Config::read(&empty), Config::read(&json!(null)));

    let check = json!({ "Test": ["CMD-SHELL", "a b"], "Interval": 5_000_000, "Timeout": 0 });
    let config = json!({ "Env": ["A=b=c", "B"], "Shell": ["bash", "-c"], "Healthcheck": check });
    let config = Config::read(&config).unwrap();
    assert_eq!(config.env, [("A".into(), "b=c".into())]);
    let (command, interval) =
        (["bash", "-c", "a b"].map(String::from).into(), Some(Duration::from_millis(5)));
    assert_eq!(config.healthcheck, Some(Healthcheck { command, interval, ..Healthcheck::default() }));
}

#[test]
fn a_tree_does_not_depend_on_how_it_was_built() {
    let (_folder, cache) = cache();
    let build = |paths: [&str; 3]| {
        let mut tree = TreeBuilder::new(&cache);
        for path in paths {
            tree.file(path, Metadata::new(0o640).owner(7, 8), &mut path.as_bytes()).unwrap();
            tree.folder(format!("removed/{path}"), Metadata::new(0o700)).unwrap();
            tree = TreeBuilder::on(&cache, &tree.finish().unwrap());
        }
        tree.remove("removed");
        tree.hard_link("d/link", "z").unwrap();
        tree.finish().unwrap()
    };
    let tree = build(["z", "d/e/f", "a"]);
    assert_eq!(tree, build(["a", "d/e/f", "z"]));
    assert_eq!(
        tree.digest().hex(),
        "6d7684e6cfa1ac49f068a27ca0d9d64b3869b0a22124efa99902068aa7dc359f",
        "the format of stored trees has changed"
    );

    let [root, d, z] = ["", "d", "z"].map(|path| tree.get(path).unwrap());
    assert_eq!(root.children().map(|(name, _)| name).collect::<Vec<_>>(), [b"a", b"d", b"z"]);
    assert_eq!([&root, &d, &z].map(Entry::link_count), [3, 3, 2]);
    assert_eq!((d.parent(), d.child(b"link"), z.child(b"a")), (root, Some(z), None));
    assert_eq!((tree.entry_count(), tree.size()), (6, 7));
}

#[test]
fn contents_of_any_size_are_stored_once_and_read_only() {
    let (_folder, cache) = cache();
    for size in [0, 1 << 20, (2 << 20) + 1] {
        let bytes = vec![7; size];
        let [first, second] = [(); 2].map(|()| cache.store(&mut &bytes[..]).unwrap());
        assert_eq!([first, second], [Contents { digest: Digest::of(&bytes), size: size as u64 }; 2]);
        let path = cache.contents_path(first.digest);
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o500);
        assert!(std::fs::read(path).unwrap() == bytes);
    }
    assert_eq!(cache.size().unwrap(), (3 << 20) + 1);
}

#[test]
fn an_image_is_found_by_name_or_digest() {
    let (folder, cache) = cache();
    let image =
        cache.add_test_image("app:1", &TreeBuilder::new(&cache).finish().unwrap(), &json!({})).unwrap();
    for name in ["docker.io/library/app:1", &image.digest().to_string()] {
        assert_eq!(Image::find_in(folder.path(), name).unwrap(), image);
    }
    let absent = folder.path().join("absent");
    for folder in [folder.path(), &absent] {
        let error = Image::find_in(folder, "app").unwrap_err();
        assert!(error.is_missing() && error.to_string().contains("`faultrun pull app:latest`"), "{error}");
    }
    assert!(!absent.exists());
}
