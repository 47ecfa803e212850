//! The argument of a declaration.

use std::cell::RefCell;
use std::fmt::Debug;
use std::rc::Rc;
use std::sync::Arc;

use super::choice;
use super::operations::{Operation, Operations};
use super::shared::{Shared, check_name};
use crate::alarm::Alarm;
use crate::pipe::connection::Connection;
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
    pub(crate) pipes: Vec<Arc<Connection>>,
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
            pipes: Vec::new(),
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

        self.note_choice(name.into(), wanted, text);
        value
    }

    /// A choice that one seed in so many makes. The stories of the others have no line for it.
    pub(crate) fn choose_rarely<T: Debug + Copy>(
        &self,
        name: String,
        values: &[T],
        seeds: usize,
    ) -> Option<T> {
        let wanted = self.take_wanted(&name);
        let mut random = self.shared.random.borrow_mut();
        if wanted.is_none() && random.as_mut().is_none_or(|random| random.below(seeds) > 0) {
            return None;
        }
        let (value, text) = choice::choose(values, wanted.as_deref().unwrap_or_default(), random.as_mut());
        self.note_choice(name.into(), wanted, text);
        Some(*value)
    }

    fn take_wanted(&self, name: &str) -> Option<String> {
        if self.shared.checks_names {
            check_name(name, "=/");
        }
        let mut wanted = self.wanted.borrow_mut();
        let index = wanted.iter().position(|choice| choice.0 == name)?;
        Some(wanted.remove(index).1)
    }

    fn note_choice(&self, name: Name, wanted: Option<String>, value: String) {
        if let Some(wanted) = wanted.filter(|wanted| *wanted != value) {
            Alarm::invalid(format!("the choice `{name}` has no value `{wanted}`")).raise();
        }
        let step = Step::Choose { name, value };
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

    /// Fails a sequence unless each message that was sent and flushed arrives, once and in the order of its sender.
    ///
    /// A message is a [token](crate::Call::token), or a value of [`Call::bytes`](crate::Call::bytes) or `text`. It is *sent* if its call
    /// returns `Ok(..)`, `Some(..)`, `()` or `true`; `Ok(7)` sends the first 7 bytes of a value. A token *arrives* when another call
    /// returns it, and bytes when a call passes them to [`Call::received`](crate::Call::received). See also [`Operations::flushes`] and
    /// [`Operations::receives`].
    ///
    /// A message may get lost if its call fails or is cancelled, if a pipe fails, or if a receiver is dropped or closed.
    pub fn require_delivery(&mut self) {
        self.shared.contents.get_or_init(Default::default);
    }
}
