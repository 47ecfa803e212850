//! The line of the program that has called a library, or std, in which a run has panicked.
//!
//! A seed repeats, so the stack is taken in a further run, and only for a report.

use sim_runtime::frames::{Frames, Owner, owner_of};
use sim_runtime::observer::RunContext;
use sim_runtime::verdict::{Category, FAILED_TEST, Failure, RunReport};
use sim_runtime::waits::passive::{Stand, StandKind, Wanted};
use sim_runtime::waits::{Examination, Plan};

use super::{Shown, of_program};
use crate::isolation::{as_repeat, isolated};
use crate::known::portable_place;

/// The places outside the program of the panics that `failure` names.
pub fn panics_in_libraries(failure: &Failure) -> Vec<String> {
    let mut places = match &failure.details().panic {
        Some(panic) => Vec::from_iter([&panic.place].into_iter().chain(&panic.earlier_place).cloned()),
        // A program without our code has only the words of Rust's own hook.
        None if failure.category == Category::Crash || failure.property == FAILED_TEST => {
            let after = failure.evidence.split("panicked at ").skip(1);
            let words = after.filter_map(|rest| rest.split_whitespace().next());
            words.map(|word| word.trim_end_matches(':').to_owned()).collect()
        }
        None => Vec::new(),
    };
    places.retain(|place| owner_of(place) != Owner::Program);
    places.dedup();
    places
}

/// A sentence for each such panic of the failure in `report` whose caller is found. `run` repeats that run.
pub fn of_panics(run: &(dyn Fn(&RunContext) -> RunReport + Sync), report: &RunReport) -> Vec<String> {
    let Some(failure) = report.findings.first() else { return Vec::new() };
    let places = panics_in_libraries(failure);
    let can_see = failure.details().panic.is_some() || !report.findings.hosts.rust_programs.is_empty();
    if places.is_empty() || !can_see {
        return Vec::new();
    }

    let plan = Plan { passive: Some(Wanted::Panics(places.clone())), ..Plan::default() };
    let repeat = move |context: RunContext| run(&context.with_examination(Examination::new(plan)));
    let mut stands = as_repeat(|| isolated(repeat)).findings.hosts.stands;
    stands.retain(|stand| {
        let is_of_other_test =
            failure.property == FAILED_TEST && stand.test.as_ref().is_some_and(|test| *test != failure.shape);
        !is_of_other_test && stand.since_ns <= Some(failure.time_ns)
    });

    let sentence = |place: &String| {
        let callers = Shown::default().frames(&of_program(&stack_at(place, &stands)?));
        let place = portable_place(place);
        (!callers.is_empty()).then(|| format!("the panic at {place} is within a call {}", callers.join(", ")))
    };
    places.iter().filter_map(sentence).collect()
}

/// The stack of the latest panic at `place`.
fn stack_at(place: &str, stands: &[Stand]) -> Option<Frames> {
    let with_place = |wanted: Option<&str>| {
        let has_it =
            |stand: &&Stand| matches!(&stand.kind, StandKind::Panic(its) if its.as_deref() == wanted);
        Vec::from_iter(stands.iter().filter(has_it))
    };
    if let Some(stand) = with_place(Some(place)).pop() {
        return stand.frames();
    }

    let place = portable_place(place);
    let mut parts = place.rsplitn(3, ':');
    let (_column, line, file) = (parts.next()?, parts.next()?.parse().ok()?, parts.next()?);

    let mut stacks = Vec::from_iter(with_place(None).into_iter().filter_map(Stand::frames));
    if let Some(at) = stacks.iter().rposition(|frames| lines_in(file, frames).contains(&line)) {
        return Some(stacks.swap_remove(at));
    }
    // A panic within a macro names the line that uses the macro, and its frame a line of the macro. A library may also have no lines.
    // A guess between several panics could name a wrong caller.
    stacks.retain(|frames| !lines_in(file, frames).is_empty() || is_within_code_without_lines(frames));
    stacks.dedup();
    (stacks.len() == 1).then(|| stacks.remove(0))
}

/// The lines of the frames in this `file` of a library. Their paths can begin differently.
fn lines_in(file: &str, frames: &Frames) -> Vec<u32> {
    let sources = frames.calls_above("").into_iter().filter_map(|call| call.source);
    let in_file = sources.filter(|(owner, path, _)| *owner != Owner::Program && path.ends_with(file));
    in_file.map(|(_, _, line)| line).collect()
}

fn is_within_code_without_lines(frames: &Frames) -> bool {
    let calls = frames.calls_above("");
    let mut of_rust = calls.iter().filter(|call| call.function.contains("::"));
    let innermost = of_rust.find(|call| !matches!(call.source, Some((Owner::Std, ..))));
    innermost.is_some_and(|call| call.source.is_none())
}
