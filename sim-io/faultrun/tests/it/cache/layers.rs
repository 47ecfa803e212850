//! The files that result from layers.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;
use std::time::Duration;

use sim_images::{Kind, Metadata};

use super::User;
use super::sample::Sample;
use super::tar::Tar;

fn loaded(sample: &Sample) -> User {
    let user = User::new().with("app.tar", sample.saved(&["app"]));
    user.run("load app.tar").expect(0, &["loaded app:latest"]);
    user
}

#[test]
fn a_layer_changes_those_below_it() {
    for (layers, expected) in [
        (&[][..], ""),
        (&["./ ./a/ ./a/b=1 /c/d=2", "a/ a/e=3"], "a/ a/b=1 a/e=3 c/ c/d=2"),
        (&["a/b=1 c=2 d=3", ".wh.a .wh.c .wh.unknown"], "d=3"),
        (&["a/b=1 c=2", "a=3 c/"], "a=3 c/"),
        // A whiteout spares its own layer, wherever it stands.
        (&["a/old=1 a/sub/old=2", "a/sub/new=3 a/.wh..wh..opq a/z=4"], "a/ a/sub/ a/sub/new=3 a/z=4"),
        (&["a/old=1", "a/new=2 .wh.a"], "a/ a/new=2"),
        (&["a=1", ".wh..wh..opq .wh..wh.plnk/1 b=2"], "b=2"),
        (&["a=1", ".wh.a", "a=1"], "a=1"),
        // Files follow a link to a folder, unless their layer replaces it. Whiteouts never do.
        (&["usr/lib/ lib->usr/lib", "lib/a=1"], "lib->usr/lib usr/ usr/lib/ usr/lib/a=1"),
        (&["to/sub/a=1 l->to", "l/ l/sub/ l/sub/.wh..wh..opq"], "l/ l/sub/ to/ to/sub/ to/sub/a=1"),
        (&["a=1 b=>a", "c=>./b a=2"], "a=2 b=1 c=1"),
    ] {
        assert_eq!(loaded(&Sample::of(layers)).files("app"), expected, "{layers:?}");
    }
}

#[test]
fn pax_records_and_special_files_are_kept() {
    let attribute = ("SCHILY.xattr.security.capability", "\x01\n\n=");
    let records =
        [attribute, ("gid", "4000000000"), ("mtime", "7.25"), ("path", "two\nlines"), ("uid", "999")];
    let layer = Tar::default().entry(b'g', "global", "", b"").pax(&records).and("cut=1 plain=2 link=>plain");
    let layer = layer.entry(b'6', "fifo", "", b"").entry(b'3', "null", "", b"");
    let image = loaded(&Sample::of_layers(vec![layer.0])).image("app").unwrap();
    let entry = |path| image.tree().get(path).expect(path);

    let xattrs = vec![(b"security.capability".to_vec(), attribute.1.into())];
    let modified = Duration::from_millis(7_250);
    assert_eq!(
        entry("two\nlines").metadata(),
        Metadata { mode: 0o755, uid: 999, gid: 4_000_000_000, modified, xattrs }
    );
    assert_eq!(entry("plain").metadata(), Metadata::new(0o755));
    assert_eq!((entry("link"), entry("link").link_count()), (entry("plain"), 2));
    assert_eq!((entry("fifo").kind(), entry("null").kind()), (Kind::Fifo, Kind::CharDevice));
}

#[test]
fn the_formats_of_gnu_tar_give_the_same_files() {
    // Only ustar limits owners and targets. The others need extensions for these.
    for (format, owner, target) in [("ustar", 70, 90), ("gnu", 3_000_000, 200), ("pax", 3_000_000, 200)] {
        let (folder, name, target) = ("f".repeat(90), "n".repeat(90), "t".repeat(target));
        let source = User::new().with(&format!("{folder}/{name}"), "text");
        symlink(&target, source.0.path("link")).unwrap();
        let flags = format!("-c --format={format} --owner=:{owner} --group=:5 --mode=4750 --mtime=@1000 .");
        let layer =
            Command::new("tar").args(flags.split(' ')).current_dir(source.0.path("")).output().unwrap();
        assert!(layer.status.success(), "{layer:?}");

        let user = loaded(&Sample::of_layers(vec![layer.stdout]));
        assert_eq!(user.files("app"), format!("{folder}/ {folder}/{name}=text link->{target}"));
        let file = user.image("app").unwrap().tree().get(format!("{folder}/{name}")).unwrap();
        assert_eq!(
            (file.uid(), file.gid(), file.mode(), file.modified().as_secs()),
            (owner, 5, 0o4750, 1_000)
        );
    }
}

#[test]
fn paths_and_links_stay_within_the_image() {
    let outside = User::new().with("kept", "real");
    let folder = outside.0.path("").display().to_string();
    let up = "../".repeat(12);
    let first = format!(
        "{folder}a=1 {up}{folder}b=2 absolute->{folder} relative->{up}{folder} absolute/c=3 relative/kept=4"
    );
    let user = loaded(&Sample::of(&[&first, &format!("absolute/.wh.kept {folder}.wh.a")]));

    let inside = user.image("app").unwrap().tree().get(&folder).unwrap();
    assert_eq!(inside.children().map(|(name, _)| name).collect::<Vec<_>>(), [&b"b"[..], b"c", b"kept"]);
    assert_eq!((fs::read_dir(&folder).unwrap().count(), outside.0.read("kept").as_str()), (1, "real"));
    let user = user.with("link.tar", Sample::of(&[&format!("copy=>{folder}kept")]).saved(&["link"]));
    user.run("load link.tar").expect(2, &["the target of the hard link does not exist"]);
}

#[test]
fn invalid_layers_are_refused_with_the_cause() {
    let claiming = |key, value| Tar::default().pax(&[(key, value)]).and("file=1").0;
    let endless = (0..3_000).fold(Tar::default(), |tar, _| tar.pax(&[]));
    for (layer, cause) in [
        (Tar::of("a=1 a/b=2").0, "invalid entry `a/b`: a parent is not a folder"),
        (Tar::of("a->b b->a a/c=1").0, "too many levels of symbolic links"),
        (Tar::of("a/ a/loop=>a").0, "a folder cannot have a hard link"),
        (Tar::of("..=1").0, "the root must be a folder"),
        (Tar::of("a/.wh...").0, "invalid whiteout `a/.wh...`"),
        (Tar::default().entry(b'Z', "\x1b[2J", "", b"").0, r"`\x1b[2J` has an unknown file type"),
        (claiming("path", &"n".repeat(256)), "a name can have at most 255 bytes"),
        (claiming("uid", "4294967296"), "above 32 bits"),
        (claiming("size", "600"), "the tar archive is truncated"),
        (claiming("size", "99999999999"), "it is larger than 16.0 GiB"),
        (claiming("GNU.sparse.major", "1"), "sparse file"),
        (endless.0, "exceed 1 MiB"),
        (b"BZh91AY".to_vec(), "bzip2 is not supported"),
        (b"text".to_vec(), "expected a tar header"),
    ] {
        let user = User::new().with("app.tar", Sample::of_layers(vec![layer]).saved(&["app"]));
        user.run("load app.tar")
            .expect(2, &["error: cannot load app.tar: app:latest: layer 1 of 1: ", cause]);
        assert!(user.image("app").unwrap_err().is_missing());
    }
}
