//! Removes the folders that differ between machines from paths. A source keeps the folder of its crate, so that two crates stay apart.

use std::env;
use std::sync::LazyLock;

use sim_runtime::frames::with_slashes;

/// The folders of the package and of the user, each with a slash at its end.
#[expect(clippy::disallowed_methods, reason = "they change a pattern, and no run")]
static FOLDERS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let working = env::current_dir().ok().map(|folder| folder.to_string_lossy().into_owned());
    let all = [env::var("CARGO_MANIFEST_DIR").ok().or(working), env::var("HOME").ok()].into_iter().flatten();
    let folders = all.map(|folder| format!("{}/", with_slashes(&folder).trim_end_matches('/')));
    // Nodes have folders such as `/tmp` too.
    folders.filter(|folder| folder.matches('/').count() > 2).collect()
});

/// Reads the environment now. Within a run, that would count as a call of the program.
pub(super) fn find_folders() {
    LazyLock::force(&FOLDERS);
}

/// For the place of a panic, as in `/libs/pool/src/lib.rs:3:5`.
pub(crate) fn portable_place(place: &str) -> String {
    let is_absolute = place.starts_with('/') || place.get(1..3) == Some(":/");
    if is_absolute { portable_source(place) } else { place.to_owned() }
}

/// For a message, which may have paths anywhere.
pub(super) fn portable_text(text: &str) -> String {
    let is_border = |letter: char| letter.is_whitespace() || "\"'`()[]{}<>,=".contains(letter);
    let portable = |word: &str| match word.starts_with('/') {
        true if word.contains(".rs:") => portable_source(word),
        true => without_folders(word).to_owned(),
        false => word.to_owned(),
    };
    text.split_inclusive(is_border).map(portable).collect()
}

fn portable_source(path: &str) -> String {
    let after = |marker| path.rsplit_once(marker).and_then(|(_, rest): (_, &str)| rest.split_once('/'));
    if let Some((_index, rest)) = after("/registry/src/") {
        return rest.to_owned();
    }
    if let Some((checkout, rest)) = after("/git/checkouts/")
        && let Some((repository, _hash)) = checkout.rsplit_once('-')
        && let Some((_revision, rest)) = rest.split_once('/')
    {
        return format!("{repository}/{rest}");
    }

    let parts = Vec::from_iter(without_folders(path).split('/').filter(|part| !part.is_empty()));
    let within_crate = parts.iter().rposition(|part| *part == "src").unwrap_or(parts.len().saturating_sub(1));
    parts[within_crate.saturating_sub(1)..].join("/")
}

/// Any user's home counts, since a path of a node must get the same form on each machine.
fn without_folders(path: &str) -> &str {
    let in_home = |homes| Some(path.strip_prefix(homes)?.split_once('/')?.1);
    let known = FOLDERS.iter().find_map(|folder| path.strip_prefix(folder));
    known.or_else(|| path.strip_prefix("/root/").or(in_home("/home/")).or(in_home("/Users/"))).unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn a_place_keeps_only_its_crate() {
        for (place, expected) in [
            ("src/lib.rs", "src/lib.rs"),
            ("/opt/cargo/registry/src/index.crates.io-1949/fnv-1.0.7/lib.rs", "fnv-1.0.7/lib.rs"),
            ("C:/Users/A B/.cargo/registry/src/index-19/redb-3.0.0/src/db.rs", "redb-3.0.0/src/db.rs"),
            ("/root/.cargo/git/checkouts/my-pool-8c1f/a1b2c3d/core/src/lib.rs", "my-pool/core/src/lib.rs"),
            ("/rustc/4a4ef493e/library/core/src/option.rs", "core/src/option.rs"),
            ("/opt/rust/lib/rustlib/src/rust/library/core/src/option.rs", "core/src/option.rs"),
            ("/srv/src/my libs/pool/src/idle/mod.rs", "pool/src/idle/mod.rs"),
            ("/home/ann/src/lib.rs", "src/lib.rs"),
            ("/build/debug/build/pool/0123456789abcdef/out/wire.rs", "out/wire.rs"),
        ] {
            assert_eq!(portable_place(&format!("{place}:3:5")), format!("{expected}:3:5"));
        }
    }

    #[test]
    fn a_message_keeps_the_paths_of_nodes() {
        let text =
            concat!("/data/log, \"", env!("CARGO_MANIFEST_DIR"), "/keys/a\" at /libs/pool/src/lib.rs:3");
        assert_eq!(portable_text(text), "/data/log, \"keys/a\" at pool/src/lib.rs:3");
    }

    #[test]
    fn no_path_grows() {
        const PARTS: [&str; 10] =
            ["/", "src", "/registry/src/", "/git/checkouts/", "-", "é", ".rs:", " ", "/home/", ":"];
        let mut random = Stream::derive(1, "paths");
        for _ in 0..5_000 {
            let text = String::from_iter((0..random.below(8)).map(|_| PARTS[random.below(10) as usize]));
            assert!(portable_text(&text).len().max(portable_place(&text).len()) <= text.len(), "{text}");
        }
    }
}
