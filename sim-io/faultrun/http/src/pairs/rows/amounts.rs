//! Numbers that are worth something, such as a balance or a stock.
//!
//! Their steps are counted, and not their values, since a step can be a percentage or random.

use super::differences::has_more_rows;
use crate::plan::has_word;
use crate::writes::effect::{Effect, RowId, is_time, value_of};

/// A number that moves in steps of one is mostly a statistic, unless its column has one of these words.
const AMOUNTS: &str =
    "balance credit amount stock quantity qty inventory remaining left available seats points coins uses";
/// Numbers that mean nothing to a user, whatever their steps.
const TECHNICAL: &str = "id version revision position order sort lft rgt count size status state";
/// A larger number is probably a time.
const LARGEST_AMOUNT: f64 = 1e9;

pub(super) fn is_amount(column: &str, old: Option<&str>, new: Option<&str>) -> bool {
    let Some((old, new)) = number(old).zip(number(new)) else { return false };
    let is_technical = has_word(column, TECHNICAL) || is_time(column) || new.abs() > LARGEST_AMOUNT;
    has_word(column, AMOUNTS) || (!is_technical && (new - old).abs() > 1.0)
}

fn number(cell: Option<&str>) -> Option<f64> {
    cell?.parse().ok()
}

/// For each change of the cell, 1 if it has grown, and -1 if it has shrunk.
fn directions(effect: &Effect, row: &RowId, column: &str) -> Vec<isize> {
    let versions = effect.row(row).into_iter().flat_map(|row| [&row.base].into_iter().chain(&row.versions));
    let values = Vec::from_iter(versions.filter_map(|version| number(value_of(version.as_ref()?, column))));
    values.windows(2).map(|pair| pair[1].total_cmp(&pair[0]) as isize).filter(|step| *step != 0).collect()
}

/// How often the cell has moved. A step back cancels one.
pub(super) fn steps(effect: &Effect, row: &RowId, column: &str) -> usize {
    directions(effect, row, column).iter().sum::<isize>().unsigned_abs()
}

/// Whether two equal requests `at_once` have moved the cell less often than `in_series`, and the refusal of one cannot explain that.
pub(super) fn lacks_step([alone, in_series, at_once]: [&Effect; 3], row: &RowId, column: &str) -> bool {
    let [of_one, of_series, made] = [alone, in_series, at_once].map(|effect| steps(effect, row, column));
    let have_both_acted = has_more_rows(at_once, alone) && !has_more_rows(in_series, at_once);
    has_word(column, AMOUNTS) && made < of_series && (made < of_one || have_both_acted)
}
