//! Finds the innermost frame of the last trace that a program has printed.

use super::{AT_ONCE_NS, Line, without_colours};

/// Frames with these parts are in a runtime or a library, and are chosen only if the trace has no others.
const FOREIGN: [&str; 9] = [
    "node:",
    "/node_modules/",
    "/lib/python",
    "<frozen ",
    "<anonymous>)",
    "at java.",
    "/src/runtime/",
    "/vendor/",
    "/gems/",
];
/// Between two frames of one trace, there may be a line of source and its marks, or the name of a function.
const LINES_PER_FRAME: usize = 3;

/// The frame as it was printed. Standard output counts only if standard error is silent, since it also has the traces of handled errors.
pub(crate) fn of_exit<'a>(lines: impl Iterator<Item = &'a Line>) -> Option<String> {
    let (stderr, stdout): (Vec<_>, Vec<_>) = lines.partition(|line| line.is_stderr);
    let last_output_ns = stderr.iter().chain(&stdout).map(|line| line.time_ns).max()?;

    let has_stderr = stderr.last().is_some_and(|line| line.time_ns + AT_ONCE_NS >= last_output_ns);
    innermost(if has_stderr { &stderr } else { &stdout }, last_output_ns)
}

/// `lines` are those of one stream. A trace long before `last_output_ns` is of another error.
fn innermost(lines: &[&Line], last_output_ns: u64) -> Option<String> {
    let recent = lines.iter().filter(|line| line.time_ns + AT_ONCE_NS >= last_output_ns);
    let mut trace = Vec::new();
    let mut since_frame = 0;
    let mut has_ended = false;

    for text in recent.map(|line| without_colours(&line.text)) {
        // Go prints the goroutine that has failed first.
        if text.starts_with("goroutine ") && !text.contains("[running") && !trace.is_empty() {
            break;
        }
        if !is_frame(&text) {
            since_frame += 1;
            has_ended |= !text.starts_with(char::is_whitespace);
            continue;
        }

        let is_new_trace = if is_of_go(&text) { since_frame >= LINES_PER_FRAME } else { has_ended };
        if is_new_trace {
            trace.clear();
        }
        // Python prints the innermost frame last.
        let place = if is_of_python(&text) { 0 } else { trace.len() };
        trace.insert(place, text.trim().to_owned());
        since_frame = 0;
        has_ended = false;
    }

    let is_own = |frame: &&String| !FOREIGN.iter().any(|part| frame.contains(part));
    trace.iter().find(is_own).or(trace.first()).cloned()
}

fn is_of_python(text: &str) -> bool {
    text.trim_start().starts_with("File \"") && text.contains("\", line ")
}

fn is_of_go(text: &str) -> bool {
    text.starts_with('\t') && text.contains(".go:")
}

fn is_frame(text: &str) -> bool {
    let is_of_java_or_node = text.starts_with(char::is_whitespace) && text.trim_start().starts_with("at ");
    is_of_java_or_node || is_of_python(text) || is_of_go(text) || super::traces::php_frame(text).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_frame_is_the_innermost_of_the_programs_own_in_the_last_trace() {
        for (output, expected) in [
            (
                "Error: old\n  at a (a.js:1)\nError: new\n  at x (node:fs:1)\n  at b (b.js:2)\n  at c (c.js:3)",
                Some("at b (b.js:2)"),
            ),
            ("Error\n  at a (/node_modules/a.js:1)\n  at x (node:fs:1)", Some("at a (/node_modules/a.js:1)")),
            (
                "  File \"a.py\", line 1\n    b()\n  File \"b.py\", line 2\n    c[0]\nKeyError: 0",
                Some("File \"b.py\", line 2"),
            ),
            (
                "goroutine 1 [running]:\nmain.a()\n\t/a.go:1\nmain.b()\n\t/b.go:2\ngoroutine 2 [sleep]:\nc()\n\t/c.go:3",
                Some("/a.go:1"),
            ),
            ("at noon, the disk was full", None),
        ] {
            let line = |text: &str| Line { text: text.to_owned(), time_ns: 0, number: 0, is_stderr: true };
            let lines = Vec::from_iter(output.lines().map(line));
            assert_eq!(innermost(&Vec::from_iter(&lines), 0).as_deref(), expected, "{output}");
            assert_eq!(innermost(&Vec::from_iter(&lines), 2 * AT_ONCE_NS), None);
        }
    }
}
