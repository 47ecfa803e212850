//! The evidence of a failure in lines that a person can read.
//!
//! Invariant: only printed text changes. `known` patterns and `--json` have the evidence as the run gave it.
//! Breaking lines is only layout. Not here: what a report leaves out of stored evidence (`files/stored.rs`).

use crate::files::stored;

/// A longer sentence is broken into lines. Shorter ones stay whole, so that they can be searched for.
const LONGEST_SENTENCE: usize = 320;
/// The lines of a broken sentence have at most this length.
const WIDTH: usize = 200;
/// The executor lists up to forty tasks, the oldest first.
const MOST_LINES: usize = 8;

/// Like [`folded`]. After a broken rule, the harm has a first line of its own, which begins at `harm_start`.
pub(crate) fn folded_with_harm(evidence: &str, harm_start: Option<usize>) -> String {
    let parts = harm_start.and_then(|start| evidence.split_at_checked(start));
    let (first, harm) = parts.unwrap_or((evidence, ""));
    folded(first) + &folded(harm)
}

/// `evidence`, with its first line broken between clauses if it is long. The other lines are quotations, or have commands.
pub(crate) fn folded(evidence: &str) -> String {
    let evidence = stored::without_tasks_of_host(evidence, LONGEST_SENTENCE);
    let end = evidence.find('\n').unwrap_or(evidence.len());
    let (sentence, rest) = evidence.split_at(end);
    if sentence.chars().count() <= LONGEST_SENTENCE {
        return format!("{sentence}{rest}");
    }

    let mut lines = Vec::new();
    let mut left = sentence;
    while let Some((full, _)) = left.char_indices().nth(WIDTH) {
        let fitting = &left[..full];
        let after_clause = fitting.rfind("; ").max(fitting.rfind(". ")).map(|at| at + 1);
        let at = after_clause.or_else(|| fitting.rfind(' ')).filter(|at| *at > 0).unwrap_or(full);
        lines.push(left[..at].to_owned());
        left = left[at..].trim_start();
    }
    lines.push(left.to_owned());

    if lines.len() > MOST_LINES + 1 {
        let more = lines.split_off(MOST_LINES).len();
        lines.push(format!("({more} more lines, which `--json` has)"));
    }
    lines.join("\n") + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_long_first_line_is_broken() {
        let clause = "a task of n1 waits for a datagram";
        let short = [clause; 5].join("; ");
        assert_eq!(folded(&short), short);

        let long = [clause; 12].join("; ");
        let text = folded(&format!("{long}\n{long}"));
        let (sentence, quotation) = text.rsplit_once('\n').unwrap();
        assert_eq!(quotation, long);
        assert_eq!(sentence.replace('\n', " "), long);
        assert!(sentence.lines().all(|line| line.starts_with("a task") && line.len() <= WIDTH), "{text}");
    }

    #[test]
    fn the_harm_is_broken_only_where_a_rule_precedes_it() {
        let text = format!("a rule\nthen {}", "word ".repeat(80));
        assert_eq!(folded_with_harm(&text, None), text);
        assert_eq!(folded_with_harm(&text, Some("a rule\n".len())).lines().count(), 4);
    }

    #[test]
    fn an_endless_line_is_cut() {
        let text = folded(&"é".repeat(20 * WIDTH));
        assert_eq!(text.lines().count(), MOST_LINES + 1);
        assert!(text.ends_with("(12 more lines, which `--json` has)"), "{text}");
    }
}
