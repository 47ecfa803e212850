//! Two overlapping requests in two columns, for a terminal and for a page.
//!
//! Not here: finding the requests and their steps (`overlap` in crate `sim-diagnosis`).

use linearizability::html::escaped;

use super::columns::wrap;
use super::devices::millis;

const TIME_WIDTH: usize = 11;
const NARROWEST_COLUMN: usize = 30;
const TITLES: [&str; 2] = ["first request", "second request"];

/// The steps of two requests, in the order of the run.
#[derive(Clone, Debug)]
pub struct SideBySide {
    /// Says how the steps were assigned to the requests.
    pub heading: String,
    /// One for each step.
    pub rows: Vec<Row>,
    /// Whether the failure has named these requests. The rest of the run then explains nothing.
    pub is_whole_story: bool,
}

/// A step of one of the requests.
#[derive(Clone, Debug)]
pub struct Row {
    /// From the arrival of the first request.
    pub after_ns: u64,
    /// 0 for the first request, and 1 for the second.
    pub side: usize,
    /// The step in words.
    pub text: String,
}

impl SideBySide {
    pub(super) fn lines(&self, width: usize) -> Vec<String> {
        let column = (width.saturating_sub(TIME_WIDTH + 6) / 2).max(NARROWEST_COLUMN);
        let line = |time: &str, [left, right]: [&str; 2]| {
            format!("{time:>TIME_WIDTH$} │ {left:<column$} │ {right}").trim_end().to_owned()
        };

        let mut lines = wrap(&self.heading, width);
        lines.push(line("", TITLES));
        for row in &self.rows {
            let mut time = millis(row.after_ns);
            for part in wrap(&row.text, column) {
                lines.push(line(&std::mem::take(&mut time), row.cells(&part)));
            }
        }
        lines
    }

    pub(super) fn html(&self) -> String {
        let row = |row: &Row| {
            let text = escaped(&row.text);
            let [left, right] = row.cells(&text);
            format!("<tr><td>{}</td><td>{left}</td><td>{right}</td></tr>", millis(row.after_ns))
        };
        let [first, second] = TITLES;

        format!(
            "<h2>The two requests</h2><p>{}</p><table class=\"overlap\"><tr><th></th><th>{first}</th><th>{second}</th></tr>{}</table>",
            escaped(&self.heading),
            String::from_iter(self.rows.iter().map(row)),
        )
    }
}

impl Row {
    fn cells<'a>(&self, text: &'a str) -> [&'a str; 2] {
        if self.side == 0 { [text, ""] } else { ["", text] }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_stays_text_in_its_column() {
        let rows = vec![Row { after_ns: 1_500_000, side: 1, text: "select '<b>\u{1b}'".to_owned() }];
        let table = SideBySide { heading: String::new(), rows, is_whole_story: true };

        assert!(table.html().contains("<td></td><td>select "), "{}", table.html());
        assert!(!table.html().contains("<b>"));
        let last = table.lines(100).pop().unwrap();
        assert!(
            last.starts_with("   1.500 ms │  ") && last.contains("│ select '<b>") && !last.contains('\u{1b}')
        );
    }
}
