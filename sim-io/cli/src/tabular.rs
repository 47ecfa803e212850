//! Tables of reports, without lines between the cells.

use comfy_table::{Cell, CellAlignment, ColumnConstraint, ContentArrangement, Table, presets};

use crate::out::{Out, escaped};

/// An empty table.
pub fn table(header: &[&str]) -> Table {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    table.set_header(header.iter().copied());
    table
}

/// Text.
pub fn left(text: &str) -> Cell {
    Cell::new(text)
}

/// A number.
pub fn right(text: String) -> Cell {
    Cell::new(text).set_alignment(CellAlignment::Right)
}

/// Prints a table. Columns that do not fit the terminal follow below, after the first column again.
pub fn print(mut table: Table, out: &mut Out) {
    let Some(columns) = out.columns() else { return lines(&table, out) };
    let widths: Vec<usize> =
        table.column_max_content_widths().iter().map(|width| width + 2).map(usize::from).collect();
    table.set_content_arrangement(ContentArrangement::Dynamic);
    table.set_width(u16::try_from(columns).unwrap_or(u16::MAX));
    for part in parts(&widths, columns) {
        for at in 1..widths.len() {
            let column = table.column_mut(at).expect("it has a width");
            if part.contains(&at) {
                column.remove_constraint();
            } else {
                column.set_constraint(ColumnConstraint::Hidden);
            }
        }
        lines(&table, out);
    }
}

/// The columns after the first, in as many parts as needed for each to fit beside the first.
fn parts(widths: &[usize], room: usize) -> Vec<std::ops::Range<usize>> {
    let first = widths.first().copied().unwrap_or(0);
    let (mut parts, mut begin, mut used) = (Vec::new(), 1, first);
    for (at, width) in widths.iter().enumerate().skip(1) {
        if used + width > room && at > begin {
            parts.push(begin..at);
            (begin, used) = (at, first);
        }
        used += width;
    }
    parts.push(begin..widths.len());
    parts
}

/// Without blanks at the ends.
fn lines(table: &Table, out: &mut Out) {
    for line in table.lines() {
        out.verbatim(escaped(line.trim_end()));
    }
}

#[cfg(test)]
mod tests {
    use super::parts;

    #[test]
    fn columns_that_do_not_fit_are_continued() {
        assert_eq!(parts(&[10, 5, 5], 20).len(), 1);
        assert_eq!(parts(&[10, 5, 5, 5], 20), [1..3, 3..4]);
        assert_eq!(parts(&[10, 50, 5], 20), [1..2, 2..3]);
    }
}
