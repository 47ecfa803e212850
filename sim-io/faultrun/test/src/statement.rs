//! Reads the statement at a line of the user's code.
//!
//! A signature has that text in place of the number of the line, which any edit above it would change.

use std::fs;
use std::path::{Component, Path, PathBuf};

use sim_runtime::status;

use crate::own_line::OwnLine;

/// A signature quotes so much of a statement, and of a message.
const MOST_CHARS: usize = 100;
const MOST_LINES: usize = 4;

pub(super) fn beginning(text: &str) -> String {
    text.chars().take(MOST_CHARS).collect::<String>().trim_end().to_owned()
}

#[derive(Default)]
pub(super) struct Statement {
    /// As one line.
    pub(super) text: String,
    /// The number of earlier ones in its function that a signature would quote alike.
    pub(super) twins: usize,
    /// The line with which its function begins.
    pub(super) function: String,
    /// Whether it follows the beginning of the tests in a file of Rust, or that file has no module for them.
    pub(super) is_beside_tests: bool,
}

/// `line` is from the output of a runner that has worked in `folder`.
pub(super) fn statement_at(line: OwnLine<'_>, folder: &Path) -> Option<Statement> {
    // The guard takes any file that a run reads for a file of its program.
    status::unwatched(|| read(line, folder))
}

/// The same for a line that `text` names. Without its source, the name of the file and the number stand for it.
pub(super) fn statement_or_number(line: OwnLine<'_>, text: &str, folder: &Path) -> Statement {
    const SOURCE_FOLDERS: [&str; 6] =
        ["src/test/java", "src/test/kotlin", "src/main/java", "src", "test", "."];

    // A frame of the JVM has only the package, as in `at com.example.PoolTest.gets(PoolTest.java:7)`.
    let of_jvm = || {
        let (before, _) = text.split_once(&format!("({line})"))?;
        let package = before.rsplit([' ', '/', '\n']).next()?.rsplitn(3, '.').nth(2).unwrap_or_default();
        let package = package.replace('.', "/");
        let files = SOURCE_FOLDERS.map(|sources| format!("{sources}/{package}/{}", line.file));
        files.iter().find_map(|file| statement_at(OwnLine { file, ..line }, folder))
    };
    statement_at(line, folder).or_else(of_jvm).unwrap_or_else(|| {
        let name = line.file.rsplit('/').next().unwrap_or_default();
        Statement { text: format!("{name}:{}", line.number), ..Statement::default() }
    })
}

pub(super) fn source_of(line: OwnLine<'_>, folder: &Path) -> Option<PathBuf> {
    // The output of the command chooses this file, so it must not lead out of the project.
    let file = Path::new(line.file);
    let file = file.strip_prefix(folder).unwrap_or(file);
    if !file.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
        return None;
    }

    // cargo's paths begin at the root of the workspace.
    let root = folder.ancestors().find(|above| above.join("Cargo.lock").is_file());
    root.into_iter().chain([folder]).map(|it| it.join(file)).find(|path| path.is_file())
}

fn read(line: OwnLine<'_>, folder: &Path) -> Option<Statement> {
    let source = fs::read_to_string(source_of(line, folder)?).ok()?;

    let lines = Vec::from_iter(source.lines().map(str::trim));
    let index = line.number.checked_sub(1).filter(|index| *index < lines.len())?;
    let text = text_at(&lines, index);

    let function = lines[..=index].iter().rposition(|line| begins_function(line)).unwrap_or(0);
    let twins =
        (function..index).filter(|other| beginning(&text_at(&lines, *other)) == beginning(&text)).count();
    let is_beside_tests = match lines.iter().position(|line| line.starts_with("#[cfg(test)]")) {
        Some(start) => start < index,
        None => lines.iter().any(|line| line.starts_with("#[") && line.contains("test")),
    };
    Some(Statement { text, twins, function: lines[function].to_owned(), is_beside_tests })
}

fn text_at(lines: &[&str], index: usize) -> String {
    // A line such as `.unwrap();` says nothing without the beginning of its chain.
    let first = lines[..=index].iter().rposition(|line| !line.starts_with('.')).unwrap_or(0);

    let mut text = lines[first..index].concat();
    for part in lines[index..].iter().take(MOST_LINES) {
        text += part;
        if !text.ends_with(['(', ',']) {
            break;
        }
    }
    text
}

fn begins_function(line: &str) -> bool {
    const KEYWORDS: [&str; 6] = ["fn", "def", "func", "fun", "function", "void"];

    let is_of_javascript = line.starts_with("it(") || line.starts_with("test(");
    is_of_javascript || line.split(' ').take(3).any(|word| KEYWORDS.contains(&word))
}
