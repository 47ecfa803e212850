//! A fake store of notes, in generated styles and with many defects. A cell is a whole campaign with no settings.
//!
//! | module | contents |
//! |---|---|
//! | `style`, `covering` | the choices of a correct API, and their combinations |
//! | `defect` | the defects, and the styles that can show each |
//! | `store`, `bodies`, `document`, `answers`, `accounts`, `notes`, `routes` | the server |
//! | `cell` | one campaign, and the rule for its result |
//!
//! `tests/README.md` at the root of the repository says how to run parts of the matrix.

mod style;
mod covering;
mod defect;
mod store;
mod bodies;
mod document;
mod answers;
mod accounts;
mod notes;
mod routes;
mod cell;

use std::collections::BTreeMap;

use sim_runtime::rng::Stream;

use cell::{Cell, Kind};
use defect::Defect;
use style::Style;

/// So many generated styles have three quarters of the choices. Another seed gives a defect other ones.
const STYLES_OF_DEFECT: usize = 5;

fn cells_of(kind: Kind, styles: impl IntoIterator<Item = Style>) -> impl Iterator<Item = Cell> {
    styles.into_iter().map(move |style| Cell { style, kind }).filter(|cell| cell.is_possible())
}

/// The cells of `defect` in `style`, one for each time at which it can show.
fn broken_cells(style: Style, defect: Defect) -> Vec<Cell> {
    let cells = defect.times().iter().map(|when| Cell { style, kind: Kind::Broken(defect, *when) });
    cells.filter(|cell| cell.is_possible()).collect()
}

/// Each choice alone, each pair of choices, each defect at each time, and each defect in generated styles.
fn all_cells(seed: u64) -> Vec<Cell> {
    let mut stream = Stream::derive(seed, "styles");
    let mut cells = Vec::new();
    cells.extend(cells_of(Kind::Correct, covering::single_choices().chain(covering::each_pair(&mut stream))));
    cells.extend(cells_of(
        Kind::Restyled,
        covering::single_choices().chain(covering::each_choice(|_| true, &mut stream)),
    ));

    for defect in Defect::all() {
        let mut stream = Stream::derive(seed, &defect.to_string());
        let styles = covering::each_choice(|style| !broken_cells(style, defect).is_empty(), &mut stream);
        cells.extend(broken_cells(Style::default(), defect));
        cells.extend(
            styles.into_iter().take(STYLES_OF_DEFECT).map(|style| *stream.pick(&broken_cells(style, defect))),
        );
    }
    cells
}

/// Removes each choice without which `cell` has the same `mistake`.
fn simplified(cell: Cell, mistake: &str) -> Cell {
    cell.style.choices().filter(|(_, index)| *index > 0).fold(cell, |cell, (axis, _)| {
        let simpler = Cell { style: cell.style.with((axis, 0)), ..cell };
        if simpler.is_possible() && simpler.mistake(&simpler.run()) == Some(mistake) { simpler } else { cell }
    })
}

/// No cell may have a wrong verdict. Returns the cells that are undecided without a known reason.
fn check(cells: &[Cell]) -> Vec<String> {
    /// Simplifying a cell costs as much as twenty cells.
    const MOST_SIMPLIFIED: usize = 3;

    let mut counts = BTreeMap::<String, [usize; 4]>::new();
    let mut wrong = Vec::new();
    let mut undecided = Vec::new();
    for cell in cells {
        let ended = cell.run();
        let mistake = cell.mistake(&ended);
        println!("{} {cell} {}", ended.status, mistake.unwrap_or_default());

        counts.entry(cell.kind.title()).or_default()[usize::from(ended.status)] += 1;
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

#[test]
fn each_choice_passes() {
    // Three choices in each style cost a third of the time, and seldom make a combination that is undecided.
    let styles = covering::in_groups(3);
    let undecided = check(&Vec::from_iter(cells_of(Kind::Correct, styles)));
    assert!(undecided.is_empty(), "{undecided:?}");
}

#[test]
fn each_defect_is_found() {
    let in_turn = |(turn, defect)| broken_cells(Style::default(), defect).into_iter().cycle().nth(turn);
    let cells = Vec::from_iter(Defect::all().into_iter().enumerate().map(|it| in_turn(it).unwrap()));

    let undecided = check(&cells);
    assert!(undecided.is_empty(), "{undecided:?}");
}

/// The client has once been wrong about each of these.
#[test]
fn hard_combinations_are_decided() {
    let names = include_str!("hard.txt").lines();
    let undecided = check(&Vec::from_iter(names.map(Cell::named)));
    assert!(undecided.is_empty(), "{undecided:?}");
}

#[test]
fn the_witnessed_cells_have_their_statuses() {
    for line in include_str!("witnessed.txt").lines().filter(|line| !line.starts_with('#')) {
        let (name, status) = line.split_once(' ').unwrap();
        let ended = Cell::named(name).run();
        assert_eq!(ended.status.to_string(), status, "{name}: {ended}");
    }
}

#[test]
#[ignore = "the long suite `styles`"]
#[expect(clippy::disallowed_methods, reason = "the variables choose cells, and no run reads them")]
fn all_cells_are_right() {
    let wanted = std::env::var("CELLS").unwrap_or_default();
    let seed = std::env::var("STYLES").map_or(1, |seed| seed.parse().expect("STYLES is a number"));

    let all = all_cells(seed).into_iter();
    let cells: Vec<_> = match Vec::from_iter(wanted.split('/').map(str::parse::<usize>))[..] {
        [Ok(part), Ok(parts)] => all.skip(part - 1).step_by(parts).collect(),
        [_, _, _] => {
            let cell = Cell::named(&wanted);
            println!("{}", cell.run());
            vec![cell]
        }
        _ => all.filter(|cell| cell.to_string().contains(&wanted)).collect(),
    };
    assert!(!cells.is_empty(), "no cell is chosen by `{wanted}`");

    // Otherwise a client that never decides would be right.
    let undecided = check(&cells).len();
    assert!(undecided <= cells.len().div_ceil(10), "{undecided} of {} cells are undecided", cells.len());
}
