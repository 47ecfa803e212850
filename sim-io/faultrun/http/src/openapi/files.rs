//! Finds the documents in the folder of a project.

use std::path::Path;

use super::text::{MAX_BYTES, resembles_document};
use crate::plan::{ProjectDocument, has_word};

/// A document is looked for in so many levels of folders.
const LEVELS: usize = 4;
const FOREIGN_FOLDERS: [&str; 5] = ["node_modules", "vendor", "target", "venv", "site-packages"];
/// Each command that reads a cluster file makes this search, and that file may stand in a home folder.
const MOST_FOLDERS: usize = 1_000;
const MOST_DOCUMENTS: usize = 4;

/// Returns up to four files in or below `folder` that look like OpenAPI documents, the outermost first.
///
/// The files are not parsed, so they may be invalid. Hidden folders, folders of dependencies and unreadable files are skipped.
pub fn in_project(folder: &Path) -> Vec<ProjectDocument> {
    let mut found = Vec::new();
    let mut level = vec![folder.to_owned()];
    let mut folders_left = MOST_FOLDERS;

    for _ in 0..LEVELS {
        level.truncate(folders_left);
        folders_left -= level.len();
        let mut entries = Vec::from_iter(level.drain(..).flat_map(std::fs::read_dir).flatten().flatten());
        entries.sort_by_cached_key(|entry| entry.path());

        for entry in entries {
            let name = entry.file_name().to_string_lossy().into_owned();
            let Ok(kind) = entry.file_type() else { continue };

            if kind.is_dir() && !name.starts_with('.') && !FOREIGN_FOLDERS.contains(&name.as_str()) {
                level.push(entry.path());
            } else if kind.is_file() && found.len() < MOST_DOCUMENTS && may_be_document(&name) {
                found.extend(read(folder, &entry.path()));
            }
        }
    }
    found
}

fn may_be_document(name: &str) -> bool {
    let has_type = [".json", ".yaml", ".yml"].iter().any(|ending| name.ends_with(ending));
    has_type && has_word(name, "openapi swagger api schema")
}

fn read(folder: &Path, file: &Path) -> Option<ProjectDocument> {
    if file.metadata().ok()?.len() > MAX_BYTES as u64 {
        return None;
    }
    let text = sim_cli::internal::files::read_text(file).ok().filter(|text| resembles_document(text))?;

    Some(ProjectDocument { name: file.strip_prefix(folder).ok()?.to_str()?.to_owned(), text })
}
