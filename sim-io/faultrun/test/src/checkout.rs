//! Fits a recording to the checkout in which its timeline lies, and to the tools of the user who replays it.
//!
//! Invariant: in the checkout and with the home folder of the recording, nothing changes, so the run repeats exactly.

use std::path::{Path, PathBuf};

use super::recording::{Recording, SAVED};
use super::variables;

/// The top folder of the repository that contains `folder`.
pub(super) fn root_of(folder: &Path) -> Option<&Path> {
    folder.ancestors().find(|above| above.join(".git").exists())
}

/// Changes `recording` and the other `texts` of the timeline in `file`. Returns false if they fit as they are.
pub(super) fn relocate(recording: &mut Recording, texts: &mut [&mut String], file: &Path) -> bool {
    let old_root =
        recording.root.as_deref().or(root_of(&recording.folder)).unwrap_or(&recording.folder).to_owned();
    let new_root = find_root(recording, &old_root, file).unwrap_or_else(|| old_root.clone());
    let old = old_root.to_string_lossy();
    let new = new_root.to_string_lossy();

    let shell = variables::of_shell();
    let is_other_user = recording.variables.value("HOME").is_some_and(|home| !Path::new(home).is_dir());
    if old == new && !is_other_user {
        return false;
    }

    for path in [&mut recording.folder].into_iter().chain(&mut recording.go_build).chain(&mut recording.root)
    {
        *path = moved(&path.to_string_lossy(), &old, &new).into();
    }
    let first_checkout = recording.first_checkout.take().unwrap_or_else(|| old_root.clone());
    recording.first_checkout = Some(first_checkout).filter(|first| *first != new_root);
    recording.first_on_path.take_if(|folder| !Path::new(folder).is_dir());

    recording.variables.change_values(|value| moved(value, &old, &new));
    recording.variables.take_tools_from(&shell, &new_root);
    for text in texts {
        **text = moved(text, &old, &new);
    }
    true
}

/// The nearest folder above `file` that looks like `old_root`. If that is gone, it can also be one above the current folder.
fn find_root(recording: &Recording, old_root: &Path, file: &Path) -> Option<PathBuf> {
    let within = recording.folder.strip_prefix(old_root).ok()?;
    let is_repository = recording.root.is_some();
    let file = file.canonicalize().ok();
    let looks_alike = |root: &&Path| {
        let folder = root.join(within);
        if recording.names.is_empty() {
            return file.as_ref().is_some_and(|file| file.starts_with(folder.join(SAVED)));
        }

        let present = recording.names.iter().filter(|name| folder.join(name).exists()).count();
        // A fresh clone lacks the folders of builds and caches, which can be most of the names.
        let least = if is_repository && root.join(".git").exists() { 3 } else { 2 };
        least * present > recording.names.len()
    };

    let starts = [file.clone(), std::env::current_dir().ok().filter(|_| !old_root.is_dir())];
    starts.iter().flatten().flat_map(|start| start.ancestors()).find(looks_alike).map(Path::to_owned)
}

/// `text` with `new` in place of each path `old`. `/work/shop` is no part of `/work/shop2` or `/net/work/shop`.
pub(super) fn moved(text: &str, old: &str, new: &str) -> String {
    let is_of_name = |letter: char| letter.is_alphanumeric() || "._-".contains(letter);
    let mut result = String::new();
    let mut copied = 0;

    for (at, _) in text.match_indices(old).filter(|_| old.len() > 1) {
        let end = at + old.len();
        let is_after_option =
            text[..at].rsplit(' ').next().is_some_and(|word| word.len() == 2 && word.starts_with('-'));
        if (is_after_option || !text[..at].ends_with(is_of_name)) && !text[end..].starts_with(is_of_name) {
            result.extend([&text[copied..at], new]);
            copied = end;
        }
    }
    result + &text[copied..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_paths_are_moved() {
        let text = "/a/shop /a/shop/x:/a/shop2:/b/a/shop -I/a/shop '/a/shop'";
        assert_eq!(moved(text, "/a/shop", "/c"), "/c /c/x:/a/shop2:/b/a/shop -I/c '/c'");
        assert_eq!(moved(text, "/", "/c"), text);
    }
}
