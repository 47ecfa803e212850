//! One small store of notes, in many correct styles and with many defects. A cell is a whole campaign with no settings.
//!
//! | cell | must exit with |
//! |---|---|
//! | a style, or an upgrade to a style | 0, or else 3 |
//! | a style with a defect that begins with a restart, or with an upgrade | 1, or else 3 |
//! | a style with a defect that needs no fault | 1 or 3 |
//! | a style with a defect that begins with a restart, but only in one run of five | 1, or else 3 |
//! | the check of a fix that switches the document off, and leaves the defect | 3 or 1 |
//!
//! `styles.txt` and `defects.txt` list the names, and `store.py` and `server.py` say what they mean.

use std::collections::BTreeMap;
use std::fmt;

use sim_runtime::rng::Stream;
use test_needs::needs;

use crate::project::{Ended, Project};

const OPERATIONS: [&str; 6] = ["create", "read", "list", "update", "delete", "page"];
const FIELDS: [&str; 4] = ["title", "text", "price", "city"];
const NO_DEFECT: &str = "none";

/// A cell costs about 2 to 5 CPU s. These are the sizes of the sample: correct cells, and broken ones.
const SAMPLE: (usize, usize) = (8, 14);
/// A defect that strikes now and then may escape the first seeds.
const SEEDS_OF_DEFECT: u64 = 8;
/// So many seeds all lack a defect of one run in five about once in 1,000 campaigns, as some have no restart.
const SEEDS_OF_RARE_DEFECT: u64 = 40;
/// The third seed sends two requests at once.
const SEEDS_OF_STYLE: u64 = 3;

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum When {
    Restart,
    Upgrade,
    Always,
    /// The plain style is upgraded to another.
    Restyle,
    /// After a restart, in one run of five.
    Rare,
    /// After a restart. An edit then removes the check.
    Unchecked,
}

#[derive(Clone)]
struct Cell {
    style: &'static str,
    defect: String,
    when: When,
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.style, self.defect, format!("{:?}", self.when).to_lowercase())
    }
}

fn rows(table: &'static str) -> impl Iterator<Item = Vec<&'static str>> {
    table.lines().filter(|line| !line.starts_with('#')).map(|line| line.split(' ').collect())
}

fn without_mark(name: &str) -> &str {
    name.trim_start_matches(['+', '*'])
}

/// Each operation, field and replica is damaged, always or sometimes. The named defects follow.
fn defects() -> Vec<String> {
    let mut all = Vec::from_iter(OPERATIONS.map(|operation| format!("{operation}-fails")));
    all.extend(["create", "update", "delete"].map(|write| format!("{write}-ignored")));
    all.extend(["read", "list"].map(|view| format!("{view}-misses")));
    for damage in ["erases", "garbles"] {
        all.extend(FIELDS.map(|field| format!("{damage}-{field}")));
    }
    for replica in [1, 2] {
        all.extend(
            ["misses", "write-fails", "undoes-updates"].map(|damage| format!("replica-{replica}-{damage}")),
        );
    }

    all.extend(all.clone().into_iter().map(|defect| defect + "-sometimes"));
    all.extend(rows(include_str!("defects.txt")).map(|row| without_mark(row[0]).to_owned()));
    all
}

fn cells() -> Vec<Cell> {
    let mut cells = Vec::new();
    for row in rows(include_str!("styles.txt")) {
        let style = without_mark(row[0]);
        let cell = |defect: &str, when| Cell { style, defect: defect.to_owned(), when };
        cells.push(cell(NO_DEFECT, When::Restart));
        cells.extend(row[0].starts_with('+').then(|| cell(NO_DEFECT, When::Restyle)));

        let is_possible = |defect: &String| row[1..].iter().all(|lacked| !defect.contains(lacked));
        for defect in defects().into_iter().filter(is_possible) {
            cells.extend([When::Restart, When::Upgrade, When::Always].map(|when| cell(&defect, when)));
        }
    }
    cells
}

/// These cost several campaigns each, so only the plain style has them.
fn costly_cells() -> impl Iterator<Item = Cell> {
    let of_data = defects().into_iter().filter(|it| !it.ends_with("-sometimes") && it != "page-fails");
    of_data.flat_map(|defect| {
        [When::Rare, When::Unchecked].map(|when| Cell { style: "plain", defect: defect.clone(), when })
    })
}

impl Cell {
    fn is_correct(&self) -> bool {
        self.defect == NO_DEFECT
    }

    fn usual_seeds(&self) -> u64 {
        match self.when {
            When::Restyle => 1,
            When::Rare => SEEDS_OF_RARE_DEFECT,
            _ if self.is_correct() => SEEDS_OF_STYLE,
            _ => SEEDS_OF_DEFECT,
        }
    }

    fn run(&self, seeds: u64) -> Ended {
        let Self { style, defect, when } = self;
        let own = match when {
            When::Always => format!("{style} {defect} always"),
            When::Rare => format!("{style} {defect} rarely"),
            _ => format!("{style} {defect} later"),
        };
        let versions = match when {
            When::Restart | When::Always | When::Rare | When::Unchecked => format!("--set 'OLD={own}'"),
            When::Upgrade => format!("-f upgrade.yaml --set 'OLD={style} none later' --set 'NEW={own}'"),
            When::Restyle => format!("-f upgrade.yaml --set 'OLD=plain none later' --set 'NEW={own}'"),
        };
        let replicas = if *style == "replicas" || defect.starts_with("replica") { 2 } else { 1 };

        let flags = format!("-f cluster.yaml {versions} --set REPLICAS={replicas}");
        let project = project();
        if *when == When::Unchecked {
            return check_without_document(project, &flags, seeds);
        }

        let campaign =
            |seeds: u64| project.run(&format!("campaign --jobs 1 --fail-fast {flags} --seeds {seeds}"));

        // A campaign begins with its seed of pairs, which costs most and has no restart. If seed 1 fails, so does the whole campaign.
        let needs_restart = *when == When::Restart && !self.is_correct();
        let first_seed = needs_restart.then(|| campaign(1));
        first_seed.filter(|ended| ended.status == 1).unwrap_or_else(|| campaign(seeds))
    }

    fn allows(&self, status: i32) -> bool {
        match status {
            0 => self.is_correct(),
            1 => !self.is_correct(),
            other => other == 3,
        }
    }
}

fn check_without_document(project: Project, flags: &str, seeds: u64) -> Ended {
    let campaign =
        |seeds| project.run(&format!("campaign --jobs 1 --fail-fast --corpus found {flags} --seeds {seeds}"));
    let found = Some(campaign(1)).filter(|ended| ended.status == 1).unwrap_or_else(|| campaign(seeds));
    if found.status != 1 {
        return found;
    }

    let saved = project.path("found").read_dir().unwrap().next().unwrap().unwrap().file_name();
    let project = project.with("server.py", &include_str!("server.py").replace("/openapi.json", "/hidden"));
    project.run(&format!("replay found/{} --nearby 2 --jobs 1", saved.display()))
}

pub(super) fn project() -> Project {
    Project::new(include_str!("cluster.yaml"))
        .with("upgrade.yaml", include_str!("upgrade.yaml"))
        .with("server.py", include_str!("server.py"))
        .with("store.py", include_str!("store.py"))
        .with("document.py", include_str!("document.py"))
        .with("forms.py", include_str!("forms.py"))
}

/// Runs the cell with this name, as in `gzip/loses-all/restart`.
pub(super) fn run(name: &str) -> Ended {
    let cell = named(name);
    cell.run(cell.usual_seeds())
}

pub(super) fn run_seeds(name: &str, seeds: u64) -> Ended {
    named(name).run(seeds)
}

fn named(name: &str) -> Cell {
    cells().into_iter().chain(costly_cells()).find(|cell| cell.to_string() == name).expect(name)
}

/// No cell may have a wrong verdict. Of the correct cells, and of those whose defect needs a fault, nine in ten must be decided.
fn check(cells: &[Cell]) {
    let mut wrong = String::new();
    let mut counts = BTreeMap::<(bool, When, i32), usize>::new();
    for cell in cells {
        let Ended { status, stdout, stderr } = cell.run(cell.usual_seeds());
        println!("{status} {cell}");
        *counts.entry((cell.is_correct(), cell.when, status)).or_default() += 1;
        if !cell.allows(status) {
            wrong += &format!("{cell} exits with {status}:\n{stdout}{stderr}\n");
        }
    }
    println!("cells by whether they are correct, by kind and by status: {counts:?}");
    assert!(wrong.is_empty(), "{wrong}");

    for of_correct in [true, false] {
        let group = counts.iter().filter(|((is_correct, when, _), _)| {
            *is_correct == of_correct && !matches!(when, When::Always | When::Unchecked)
        });
        let all: usize = group.clone().map(|(_, count)| count).sum();
        let undecided: usize = group.filter(|((.., status), _)| *status == 3).map(|(_, count)| count).sum();
        assert!(undecided <= all.div_ceil(10), "{undecided} of {all} cells are undecided");
    }
}

/// So many correct cells and broken ones, in an order that `seed` chooses.
fn sample(seed: u64, (correct, broken): (usize, usize)) -> Vec<Cell> {
    let mut all = cells();
    Stream::derive(seed, "cells").shuffle(&mut all);

    let (of_correct, of_broken): (Vec<_>, Vec<_>) = all.into_iter().partition(Cell::is_correct);
    of_correct.into_iter().take(correct).chain(of_broken.into_iter().take(broken)).collect()
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_sample_of_the_cells_is_right() {
    check(&sample(1, SAMPLE));
}

/// All cells take about 15 CPU hours. `CELLS=2/50` runs the second of 50 parts, and `CELLS=gzip/` the cells whose names contain that.
#[needs(python3)]
#[test]
#[ignore = "the long suite `styles`"]
fn all_cells_are_right() {
    let wanted = std::env::var("CELLS").unwrap_or_default();
    let part = wanted
        .split_once('/')
        .and_then(|(part, parts)| Some((part.parse::<usize>().ok()?, parts.parse().ok()?)));

    let all = sample(2, (usize::MAX, usize::MAX)).into_iter().chain(costly_cells());
    let chosen: Vec<_> = match part {
        Some((part, parts)) => all.skip(part - 1).step_by(parts).collect(),
        None => all.filter(|cell| cell.to_string().contains(&wanted)).collect(),
    };
    assert!(!chosen.is_empty(), "no cell is chosen by `{wanted}`");
    check(&chosen);
}
