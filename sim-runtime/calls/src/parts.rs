//! What the crash tests of `sim-tokio` share with generated calls: steps, stories, shrinking and reports. Its attribute also takes
//! the totals of searches. It is not a stable interface.

use std::cell::{OnceCell, RefCell};
use std::rc::Rc;
use std::sync::OnceLock;

pub use crate::alarm::{Alarm, Rule};
use crate::declare::call::{Call, CallState};
use crate::declare::shared::{Shared, check_name};
use crate::declare::token::Ledger;
pub use crate::declare::value::{SIZES_BYTES, text as value};
pub use crate::panics::catch;
pub use crate::random::Random;
pub use crate::search::of_store::{Coverage, StoreSearch};
pub use crate::search::runner::Sequences;
pub use crate::search::totals::Totals;
pub use crate::sequence::Attempt;
pub use crate::step::{CallId, CallStep, HandleName, Origin, Step, Stop};
pub use crate::story::Line;
use crate::story::Story;

/// Called before a search in a node. The attribute switches fail points off with it: a story has no step for a firing, and would not replay.
pub static BEFORE_SEARCH: OnceLock<fn()> = OnceLock::new();

/// How a call gets the arguments that its step does not name. A replay has none, and takes the first values.
#[derive(Copy, Clone, PartialEq, Eq, Hash, Debug)]
pub struct Draws {
    /// Of the generator of its choices.
    pub seed: u64,
    /// The size of all values.
    pub size_bytes: Option<usize>,
}

/// The argument of the call that `step` starts. `on_choice` gets all its arguments after each choice.
pub fn new_call(step: &CallStep, draws: Option<Draws>, on_choice: impl Fn(&str) + 'static) -> Call {
    let mut story = Story::default();
    let started = Step::Call(CallStep { arguments: String::new(), ..step.clone() });
    let line = story.add(Line { step: Some(started), ..Line::default() });

    let shared = Shared {
        kinds: RefCell::default(),
        story: story.into(),
        random: draws.map(|draws| Random::new(draws.seed ^ u64::from(step.id.0) << 32)).into(),
        ledger: Ledger::for_new_object(),
        checks_names: true,
        contents: OnceCell::new(),
    };
    let state = CallState::new(Rc::new(shared), step.id, line, step.arguments.clone());
    state.size_bytes.set(draws.and_then(|draws| draws.size_bytes));
    state.on_choice.get_or_init(|| Box::new(on_choice));
    Call(state)
}

/// Refuses the name of an operation that the text of a step could not hold.
pub fn check_operation(name: &str) -> Result<(), Alarm> {
    std::panic::catch_unwind(|| check_name(name, "(/"))
        .map_err(|raised| *raised.downcast().expect("it is an alarm"))
}
