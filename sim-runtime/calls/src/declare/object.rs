//! The argument of a declaration.

use std::cell::RefCell;
use std::fmt::Debug;
use std::rc::Rc;

use super::choice;
use super::operations::{Operation, Operations};
use super::shared::{Shared, check_name};
use crate::alarm::Alarm;
use crate::step::{CallId, HandleName, Step};
use crate::story::Line;
use crate::text::Name;

/// The object under test: its handles, their operations, and what it promises.
///
/// A *declaration* is an async function that makes a new object, and describes it here. It runs at the start of each sequence.
pub struct Object {
    pub(crate) shared: Rc<Shared>,
    pub(crate) operations: Vec<Operation>,
    pub(crate) most_units: Option<usize>,
    pub(crate) is_sequential: bool,
    /// The choices of a replay that the declaration has not yet made.
    pub(crate) wanted: RefCell<Vec<(Name, String)>>,
    handles: Vec<HandleName>,
}

impl Object {
    pub(crate) fn new(shared: Rc<Shared>, wanted: Vec<(Name, String)>) -> Self {
        Self {
            shared,
            operations: Vec::new(),
            most_units: None,
            is_sequential: false,
            wanted: RefCell::new(wanted),
            handles: Vec::new(),
        }
    }

    /// Returns one of at most 1,000 `values`, such as a capacity. Each sequence draws its own, and its story shows it under `name`.
    ///
    /// Put the simplest value first, and keep sizes small: a bug needs few steps only if few steps fill the object.
    pub fn choose<T: Debug>(&self, name: &'static str, values: impl IntoIterator<Item = T>) -> T {
        let wanted = self.take_wanted(name);
        let mut random = self.shared.random.take();
        let (value, text) = choice::choose(values, wanted.as_deref().unwrap_or_default(), random.as_mut());
        self.shared.random.replace(random);

        self.note_choice(name, wanted, text);
        value
    }

    fn take_wanted(&self, name: &str) -> Option<String> {
        if self.shared.checks_names {
            check_name(name, "=/");
        }
        let mut wanted = self.wanted.borrow_mut();
        let index = wanted.iter().position(|choice| choice.0 == name)?;
        Some(wanted.remove(index).1)
    }

    fn note_choice(&self, name: &'static str, wanted: Option<String>, value: String) {
        if let Some(wanted) = wanted.filter(|wanted| *wanted != value) {
            Alarm::invalid(format!("the choice `{name}` has no value `{wanted}`")).raise();
        }
        let step = Step::Choose { name: name.into(), value };
        self.shared.story.borrow_mut().add(Line { step: Some(step), ..Line::default() });
    }

    /// Adds `value` as a handle, such as the sender of a channel. Steps call its operations, and may drop it.
    ///
    /// Handles with one `name` are of one *kind*: they have the same type and the same operations.
    pub fn handle<T: 'static>(&mut self, name: &'static str, value: T) -> Operations<'_, T> {
        let kind = self.shared.kind::<T>(name);
        self.shared.add_handle(kind, Box::new(value), CallId::DECLARATION, &mut self.handles);
        Operations::new(self, kind, name)
    }

    /// Declares a kind of handle that only calls make, with [`Call::keep`](crate::Call::keep).
    pub fn kind<T: 'static>(&mut self, name: &'static str) -> Operations<'_, T> {
        let kind = self.shared.kind::<T>(name);
        Operations::new(self, kind, name)
    }

    /// Fails a sequence in which calls [hold](crate::Call::hold) more than so many `units` at once.
    pub fn limit_holders(&mut self, units: usize) {
        self.most_units = Some(units);
    }

    /// Fails a sequence whose results no new object gives when the same calls run one after the other, in any order that their
    /// starts and ends allow. A cancelled call may take effect or not.
    ///
    /// This suits locks and semaphores. Use it only if each operation is atomic, and prints the same result on each new object.
    pub fn require_sequential_order(&mut self) {
        self.is_sequential = true;
    }
}
