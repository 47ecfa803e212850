//! What the matrix of APIs and that of sites share. A cell is a whole campaign against a fake server in one style.
//!
//! | module | contents |
//! |---|---|
//! | `axes` | the choices that make up a style |
//! | `covering` | few styles that have all choices |

mod axes;
pub(crate) mod covering;

use std::collections::BTreeMap;
use std::fmt;

use crate::harness::Ended;
pub(crate) use axes::{Axes, Choice, axes};

/// A cell of a matrix.
pub(crate) trait Case: Copy + fmt::Display {
    type Style: Axes;

    /// Slashes divide its name into so many parts.
    const PARTS: usize;

    /// The reverse of its display.
    fn named(name: &str) -> Self;

    fn style(self) -> Self::Style;

    fn in_style(self, style: Self::Style) -> Self;

    /// Its row in the table of results.
    fn title(self) -> String;

    fn is_possible(self) -> bool;

    fn run(self) -> Ended;

    /// Whether the manual says that status 3 is the result for such a server.
    fn may_be_undecided(self) -> bool;

    /// What is wrong with the result of this cell.
    fn mistake(self, ended: &Ended) -> Option<&'static str>;
}

/// `LosesAll` becomes `loses-all`.
pub(crate) fn name_of(variant: impl fmt::Debug) -> String {
    faultrun_http::plan::words_of(&format!("{variant:?}")).join("-")
}

/// Removes each choice without which `cell` has the same `mistake`.
fn simplified<C: Case>(cell: C, mistake: &str) -> C {
    cell.style().choices().filter(|(_, index)| *index > 0).fold(cell, |cell, (axis, _)| {
        let simpler = cell.in_style(cell.style().with((axis, 0)));
        if simpler.is_possible() && simpler.mistake(&simpler.run()) == Some(mistake) { simpler } else { cell }
    })
}

/// No cell may have a wrong verdict. Returns the cells that are undecided without a known reason.
pub(crate) fn check(cells: &[impl Case]) -> Vec<String> {
    /// Simplifying a cell costs as much as twenty cells.
    const MOST_SIMPLIFIED: usize = 3;

    let mut counts = BTreeMap::<String, [usize; 4]>::new();
    let mut wrong = Vec::new();
    let mut undecided = Vec::new();
    for cell in cells {
        let ended = cell.run();
        if cells.len() == 1 {
            println!("{ended}");
        }
        let mistake = cell.mistake(&ended);
        println!("{} {cell} {}", ended.status, mistake.unwrap_or_default());

        counts.entry(cell.title()).or_default()[usize::from(ended.status)] += 1;
        wrong.extend(mistake.map(|mistake| (*cell, mistake)));
        if ended.status == 3 && !cell.may_be_undecided() {
            undecided.push(cell.to_string());
        }
    }

    println!("\n{:<18} status 0  status 1  status 3", format!("{} cells", cells.len()));
    for (title, [passed, failed, _, open]) in counts {
        println!("{title:<18}{passed:>9}{failed:>10}{open:>10}");
    }
    for (cell, mistake) in wrong.iter().take(MOST_SIMPLIFIED) {
        let cell = simplified(*cell, mistake);
        println!("\n{cell} {mistake}:\n{}", cell.run());
    }

    assert!(wrong.is_empty(), "{} cells have a wrong verdict", wrong.len());
    undecided
}

/// Checks the cells that the variable `CELLS` chooses. `all_cells` takes the seed of the styles.
#[expect(clippy::disallowed_methods, reason = "the variables choose cells, and no run reads them")]
pub(crate) fn check_chosen<C: Case>(all_cells: fn(u64) -> Vec<C>) {
    let wanted = std::env::var("CELLS").unwrap_or_default();
    let seed = std::env::var("STYLES").map_or(1, |seed| seed.parse().expect("STYLES is a number"));

    let all = || all_cells(seed).into_iter();
    let cells: Vec<_> = match Vec::from_iter(wanted.split('/').map(str::parse::<usize>))[..] {
        [Ok(part), Ok(parts)] => all().skip(part - 1).step_by(parts).collect(),
        ref parts if parts.len() == C::PARTS => vec![C::named(&wanted)],
        _ => all().filter(|cell| cell.to_string().contains(&wanted)).collect(),
    };
    assert!(!cells.is_empty(), "no cell is chosen by `{wanted}`");

    // Otherwise a client that never decides would be right.
    let undecided = check(&cells).len();
    assert!(undecided <= cells.len().div_ceil(10), "{undecided} of {} cells are undecided", cells.len());
}
