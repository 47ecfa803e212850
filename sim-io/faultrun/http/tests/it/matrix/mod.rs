//! A fake store of notes, in generated styles and with many defects. A cell is a whole campaign with no settings.
//!
//! | module | contents |
//! |---|---|
//! | `style` | the choices of a correct API |
//! | `defect` | the defects, and the styles that can show each |
//! | `store`, `bodies`, `document`, `answers`, `accounts`, `notes`, `routes` | the server |
//! | `cell` | one campaign, and the rule for its result |
//!
//! `tests/README.md` at the root of the repository says how to run parts of the matrix.

mod style;
mod defect;
mod store;
mod bodies;
mod document;
mod answers;
mod accounts;
mod notes;
mod routes;
mod cell;

use std::collections::BTreeSet;

use sim_runtime::rng::Stream;

use crate::cells::{Axes, Case, check, check_chosen, covering};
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
fn each_verdict_has_its_own_words() {
    for line in include_str!("evidence.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        let [name, status, parts @ ..] = &Vec::from_iter(line.split(" | "))[..] else { panic!("{line}") };
        println!("{name}");
        Cell::named(name).run().expect(status.parse().unwrap(), parts);
    }
}

#[test]
fn no_style_or_schema_hides_a_total_loss() {
    let styles =
        "forced-deflate capitals slash-id list-only+https-next limit-403 token-400 pattern undocumented";
    for style in styles.split(' ') {
        println!("{style}");
        Cell::named(&format!("{style}/loses-all/restart"))
            .run()
            .expect(1, &["POST /notes: a created item is lost"]);
    }
}

#[test]
fn a_report_has_neither_the_password_nor_the_token_of_a_sign_up() {
    let ended = Cell::named("sign-up/loses-all/restart").run();
    ended.expect(1, &["a created item is lost", "Authorization: ***"]).lacks(&["Only-for"]);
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
fn all_cells_are_right() {
    check_chosen(all_cells);
}

#[test]
fn the_generated_styles_have_each_coherent_pair_of_choices() {
    let styles = covering::each_pair::<Style>(&mut Stream::derive(1, "styles"));
    assert!(styles.iter().all(|style| style.is_coherent() && Style::named(&style.name()) == *style));

    for one in Style::all_choices() {
        let with_one = styles.iter().filter(|style| style.with(one) == **style);
        let met = BTreeSet::from_iter(with_one.flat_map(|style| style.choices()));
        for other in Style::all_choices().filter(|other| other.0 != one.0) {
            let pair = Style::default().with(one).with(other);
            assert_eq!(met.contains(&other), pair.is_coherent(), "{}", pair.name());
        }
    }
}
