//! Makes a command ready for its runs: builds its code, and finds the files that it may see.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use sim_io::Scenario;
use sim_io::fs::Side;

use super::builds::{self, Products, Step, may_compile, without_cached_results};
use super::file_times;
use super::recording::{Recording, find_program};
use super::seeds::{Seeds, UNDISTURBED};
use super::simulation::TestCommand;
use super::view::View;
use crate::file::secrets_of;
use crate::model::cluster::Words;

/// The products of the commands that this process has run, by their folder and their words.
static COMPILED: Mutex<BTreeMap<(PathBuf, Words), Products>> = Mutex::new(BTreeMap::new());

/// `typed` is the command as the user has given it, and `reads` are the further paths that it may read.
pub(super) fn prepare(
    typed: &Step,
    recording: &Recording,
    reads: &[PathBuf],
    has_holds: bool,
) -> Result<TestCommand, String> {
    let program = find_program(&recording.real_program(&typed.words[0])?, &typed.folder, &typed.environment)?;
    let mut view = View::new(recording, &program, typed, reads)?;
    let command = |steps: Vec<Step>, view, seeds| TestCommand {
        is_built: steps[0].words != typed.words,
        steps,
        view,
        seeds,
        secrets: secrets_of(&typed.environment),
        focus: recording.focus,
    };

    // A timeline of an earlier release has no date, and runs as it did then.
    let Some(date) = recording.date.map(Duration::from_secs) else {
        return Ok(command(vec![typed.clone()], view, Seeds::OnlyHolds { has_holds }));
    };
    view.add_files(without_cached_results(&typed.environment));

    let built = builds::build(typed, recording)?;
    let steps = built.as_ref().map_or_else(|| vec![typed.clone()], |built| built.steps(typed));
    steps.iter().for_each(|step| view.add_step(step));
    view.go_build = built.as_ref().and_then(|built| built.go_build.clone()).or(view.go_build);

    let is_compiled = built.is_some() && typed.words[0] != "uv";
    if !is_compiled && may_compile(&program) {
        let mut compiled = COMPILED.lock().unwrap_or_else(PoisonError::into_inner);
        let products = compiled.entry((typed.folder.clone(), typed.words.clone())).or_insert_with(|| {
            let mut first = typed.clone();
            // The caches stay in memory.
            first.environment.remove("PYTHONDONTWRITEBYTECODE");
            products_of(command(vec![first], view.clone(), Seeds::Build { date }), date)
        });
        view.add_files(products.0.iter().cloned());
    }
    Ok(command(steps, view, Seeds::Varied { date, has_holds }))
}

/// Makes one run. If that fails, so will the others, and they report it.
fn products_of(command: TestCommand, date: Duration) -> Products {
    let simulation = command.simulation();
    let snapshot = simulation.snapshot(&simulation.timeline(UNDISTURBED), None, Side::Visible);
    let later = file_times::latest().saturating_sub(date);
    snapshot.disks.first().map(|(_, disk)| Products::on(disk, later)).unwrap_or_default()
}
