//! A fake site of teams with HTML forms and a database, in generated styles and with races. A cell is a campaign with no settings.
//!
//! | module | contents |
//! |---|---|
//! | `style` | the choices of a correct site |
//! | `site` | its forms and defects |
//! | `visit`, `pages`, `accounts`, `writes`, `extras`, `routes` | the server |
//! | `cell` | one campaign, and the rule for its result |
//!
//! `tests/README.md` at the root of the repository says how to run parts of the matrix.

mod style;
mod site;
mod visit;
mod pages;
mod accounts;
mod writes;
mod extras;
mod routes;
mod cell;

use sim_runtime::rng::Stream;

use crate::cells::{Axes, Case, check, check_chosen, covering, name_of};
use cell::{Cell, TRIES, omission};
use site::{Defect, Evasion, Site};
use style::Style;

/// The plain style, each pair of choices, and each defect with each choice.
fn all_cells(seed: u64) -> Vec<Cell> {
    let correct =
        [Style::default()].into_iter().chain(covering::each_pair(&mut Stream::derive(seed, "styles")));
    let mut cells = Vec::from_iter(correct.map(|style| Cell { style, defect: None }));

    for defect in Defect::ALL {
        let styles = covering::each_choice(|_| true, &mut Stream::derive(seed, &name_of(defect)));
        cells.extend(
            [Style::default()].into_iter().chain(styles).map(|style| Cell { style, defect: Some(defect) }),
        );
    }
    cells
}

fn assert_are_decided(cells: impl IntoIterator<Item = Cell>) {
    let undecided = check(&Vec::from_iter(cells));
    assert!(undecided.is_empty(), "{undecided:?}");
}

#[test]
fn each_choice_passes() {
    let styles = covering::in_groups(usize::MAX);
    assert_are_decided(styles.into_iter().map(|style| Cell { style, defect: None }));
}

#[test]
fn each_defect_has_one_finding() {
    assert_are_decided(Defect::ALL.map(|defect| Cell { style: Style::default(), defect: Some(defect) }));
}

#[test]
fn hard_combinations_are_decided() {
    assert_are_decided(include_str!("hard.txt").lines().map(Cell::named));
}

#[test]
fn either_write_of_a_pair_is_overtaken_in_two_attempts() {
    for style in ["plain", "own-pages"].map(Style::named) {
        let site = Site { style, defect: Some(Defect::LosesColumn), ..Site::default() };
        site.campaign().pairs(2).run().expect(1, &["table `teams`: a sent value is lost"]);
    }
}

#[test]
fn a_site_with_one_worker_passes() {
    let site = Site { defect: Some(Defect::RevivesDeleted), has_one_worker: true, ..Site::default() };
    assert_eq!(omission(site, site.campaign().pairs(TRIES).run().expect(0, &[])), None);
}

/// The unchanged site fails again, the one with a guard passes, and no edit passes that only hides the `defect`.
fn check_fixes(defect: Defect) {
    let site = Site { defect: Some(defect), ..Site::default() };
    let broken = site.campaign().pairs(TRIES).run();
    site.campaign().check_fix_of(&broken).expect(1, &[&broken.failures[0].shape]);
    Site::default().campaign().check_fix_of(&broken).expect(0, &[]);

    let pair = &broken.narrowed[0].failed.as_ref().unwrap().name;
    let form = *defect.forms().iter().find(|form| pair.contains(form.word())).expect(pair);
    let no_check = form.refuses_repeats().then_some(Evasion::Unchecked);
    for evasion in no_check.into_iter().chain([Evasion::Ineffective, Evasion::Removed]) {
        let ended = Site { evasion: Some((form, evasion)), ..site }.campaign().check_fix_of(&broken);
        assert_eq!(ended.status, 3, "{defect:?}, {evasion:?}: {ended}");
    }
}

#[test]
fn only_a_guard_fixes_a_duplicate() {
    check_fixes(Defect::CreatesTwice);
}

#[test]
#[ignore = "the long suite `sites`"]
fn only_a_guard_fixes_any_defect() {
    Defect::ALL.into_iter().filter(|defect| !defect.is_harmless()).for_each(check_fixes);
}

#[test]
#[ignore = "the long suite `sites`"]
fn all_cells_are_right() {
    check_chosen(all_cells);
}
