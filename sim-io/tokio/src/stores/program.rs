//! The program of a store's node: it opens the store, reads it, makes its calls, reads it again, and closes it.
//!
//! Invariant: a note that a step begins comes before the step, and a note that it is done comes after it. So a crash between a note and
//! its step never makes a promise that the store has not made.

use std::error::Error;
use std::iter::successors;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_calls::parts::{Draws, Rule, Step, catch, new_call};
use sim_io::runtime::words::shortened;

use super::Result;
use super::contents::Contents;
use super::declaration::{Declaration, Opened};
use super::raft::{Driver, Event};

/// The folder of the store. It exists durably.
pub(super) const FOLDER: &str = "/data";

/// The time that the tasks and threads of a dropped store get to end their work.
const LINGER: Duration = Duration::from_millis(50);

const LONGEST_ERROR: usize = 400;

/// What one incarnation does.
#[derive(Clone, Debug)]
pub(super) struct Plan {
    /// Calls, waits and errors of the disk.
    pub(super) steps: Vec<Step>,
    pub(super) draws: Option<Draws>,
    /// Of its run.
    pub(super) seed: u64,
    /// A reference reads the store after each call, and has no crash points. Other runs do not read there, since a read may flush.
    pub(super) is_reference: bool,
    /// Whether the store is read after its steps. That read may flush too, and so hide a close that does not.
    pub(super) has_last_read: bool,
}

/// A part of an incarnation. They are ordered by time.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
pub(super) enum Stage {
    /// With the first read.
    #[default]
    Open,
    /// With its index in the plan.
    Step(usize),
    Read,
    Close,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Note {
    Begins(Stage),
    /// All arguments of the current call so far.
    Chose(String),
    Raft(Event),
    Read(Contents),
    Done,
    Fails(Problem),
    /// The last note.
    Ends,
}

pub(super) type Notes = Rc<dyn Fn(Note)>;

/// Why a stage has not ended.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Problem {
    Error(String),
    /// The text has the place too.
    Panic {
        place: String,
        text: String,
    },
    /// The process has ended.
    Death(String),
    Hang,
    /// The declaration is wrong.
    Invalid(String),
}

pub(super) async fn run(declaration: &Declaration, plan: &Plan, notes: Notes) {
    // A task node makes its usual folders at its first use of a path. That is no work of the store.
    let folder = Path::new(FOLDER);
    assert!(folder.is_dir(), "no crash takes the folder");

    notes(Note::Begins(Stage::Open));
    if let Some(store) = attempt(&notes, (declaration.open)(folder)).await {
        let mut opened = Opened { store, driver: Driver::default(), notes: notes.clone() };
        let has_worked = work(declaration, plan, &mut opened).await.is_some();

        notes(Note::Begins(Stage::Close));
        let close = async {
            match declaration.close.as_ref().filter(|_| has_worked) {
                Some((_, close)) => close(opened.store).await?,
                None => drop(opened.store),
            }
            tokio::time::sleep(LINGER).await;
            Ok(())
        };
        if attempt(&notes, close).await.is_some() && has_worked {
            notes(Note::Done);
        }
    }
    notes(Note::Ends);
}

async fn work(declaration: &Declaration, plan: &Plan, opened: &mut Opened) -> Option<()> {
    let notes = opened.notes.clone();
    read(declaration, opened).await?;
    notes(Note::Done);

    for (index, step) in plan.steps.iter().enumerate() {
        notes(Note::Begins(Stage::Step(index)));
        match step {
            Step::Call(step) => {
                let operation =
                    declaration.operation(&step.operation).expect("a plan has only known operations");
                let of_call = notes.clone();
                let call =
                    new_call(step, plan.draws, move |arguments| of_call(Note::Chose(arguments.to_owned())));
                attempt(&notes, (operation.start)(opened, call)).await?;
            }
            Step::Wait(time) => tokio::time::sleep(*time).await,
            // The recorder acts on the others.
            _ => {}
        }
        notes(Note::Done);

        if plan.is_reference && index + 1 < plan.steps.len() {
            read(declaration, opened).await?;
        }
    }

    if plan.has_last_read && !plan.steps.is_empty() {
        notes(Note::Begins(Stage::Read));
        read(declaration, opened).await?;
    }
    Some(())
}

async fn read(declaration: &Declaration, opened: &mut Opened) -> Option<()> {
    let notes = opened.notes.clone();
    let contents = attempt(&notes, (declaration.read)(opened)).await?;
    notes(Note::Read(contents));
    Some(())
}

/// Notes the error or the panic of the user's code.
async fn attempt<T>(notes: &Notes, work: impl Future<Output = Result<T>>) -> Option<T> {
    let mut result = None;
    let caught = catch(Box::pin(async {
        result = Some(work.await);
        Ok(())
    }));

    let problem = match (caught.await, result) {
        (Ok(()), result) => match result.expect("the work has ended") {
            Ok(value) => return Some(value),
            Err(error) => Problem::Error(with_sources(&*error)),
        },
        (Err(alarm), _) if alarm.rule == Rule::Invalid => Problem::Invalid(alarm.evidence),
        (Err(alarm), _) => Problem::Panic { place: alarm.subject, text: alarm.evidence },
    };
    notes(Note::Fails(problem));
    None
}

fn with_sources(error: &dyn Error) -> String {
    let mut text = error.to_string();
    for source in successors(error.source(), |&error| error.source()).map(ToString::to_string) {
        if !text.contains(&source) {
            text = format!("{text}: {source}");
        }
    }
    shortened(&Vec::from_iter(text.split_whitespace()).join(" "), LONGEST_ERROR)
}
