//! Recognizes the HTML pages of runs, sweeps and histories, so that a new page replaces no other file.

/// Whether `text` is a page that any release has written. Pages have no mark, but a style sheet of their own.
pub fn is_page(text: &str) -> bool {
    const STYLES: [&str; 2] = ["; --bad-area: #", "\n.op.culprit rect {"];
    text.starts_with("<!doctype html>\n<html lang=\"en\">\n")
        && STYLES.iter().any(|style| text.contains(style))
}
