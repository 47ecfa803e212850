//! Random names of files in the classes of a sweep. Each would be a class of its own, and as the rarest take the whole budget.
//!
//! Not here: the patterns that timelines store (`sim_world::moments::path_pattern`), which this is applied to.

/// With fewer small letters after `tmp`, a name may be a word.
const RANDOM_LETTERS: usize = 6;

/// `pattern` with `#` for each UUID, and for the random letters after `tmp`.
pub(super) fn folded(pattern: &str) -> String {
    let names: Vec<_> = pattern.split('/').map(|name| without_random_suffix(&without_uuids(name))).collect();
    names.join("/")
}

/// The first and last group of a UUID are `#` already.
fn without_uuids(name: &str) -> String {
    let is_hexadecimal = |group: &str| group.chars().all(|c| c == '#' || c.is_ascii_hexdigit());
    let mut groups: Vec<_> = name.split('-').map(str::to_owned).collect();
    let mut at = 0;
    while let Some([first, middle @ .., last]) = groups.get(at..at + 5) {
        if first.ends_with('#') && middle.iter().all(|group| is_hexadecimal(group)) && last.starts_with('#') {
            groups[at] = format!("{first}{}", &last[1..]);
            groups.drain(at + 1..at + 5);
        } else {
            at += 1;
        }
    }
    groups.join("-")
}

fn without_random_suffix(name: &str) -> String {
    let Some((_, after)) = name.split_once("tmp") else { return name.to_owned() };
    let suffix = after.strip_prefix(['.', '-']).unwrap_or(after);
    let rest = suffix.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || "#_".contains(c));
    let word = &suffix[..suffix.len() - rest.len()];
    if word.len() >= RANDOM_LETTERS || word.contains(|c: char| c == '#' || c.is_ascii_uppercase()) {
        format!("{}#{rest}", &name[..name.len() - suffix.len()])
    } else {
        name.to_owned()
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use sim_world::moments::path_pattern;

    use super::folded;

    #[test]
    fn only_random_names_are_folded() {
        for (path, class) in [
            ("/d/.tmpanhMVO/data.mdb", "/d/.tmp#/data.mdb"),
            ("/d/state.tmp.a12Bcd", "/d/state.tmp.#"),
            ("/tmp/tmpk_qzvwme.json", "/tmp/tmp#.json"),
            ("/d/3f2b8c1e-9f4a-4beb-a1ff-0c2d4e6f8a9b", "/d/#"),
            ("/d/seg-3f2b8c1e-abcd-4000-8000-0c2d4e6f8a9b.idx", "/d/seg-#.idx"),
            ("/etc/tmpfiles.d/é.tmp", "/etc/tmpfiles.d/é.tmp"),
            ("/d/1-to-be-or-2", "/d/#-to-be-or-#"),
        ] {
            assert_eq!(folded(&path_pattern(Path::new(path))), class);
        }
    }
}
