//! The argument of an operation.

use std::cell::{Cell, OnceCell, RefCell};
use std::fmt::Debug;
use std::future::poll_fn;
use std::rc::Rc;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::Poll;

use super::choice::{self, SEPARATOR};
use super::shared::Shared;
use super::token::Token;
use super::value::{self, SIZES_BYTES, Size};
use crate::step::{CallId, HandleName, Origin, Step};

/// One call of an operation. It gives the call its arguments, and takes its new handles and its guards.
pub struct Call(pub(crate) Rc<CallState>);

/// The arguments that a call has chosen so far. Another thread can read them also if the call's poll never returns.
#[derive(Clone, Default)]
pub(crate) struct Chosen(Arc<Mutex<String>>);

impl Chosen {
    pub(crate) fn text(&self) -> String {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set(&self, text: &str) {
        text.clone_into(&mut self.0.lock().unwrap_or_else(PoisonError::into_inner));
    }
}

pub(crate) struct CallState {
    shared: Rc<Shared>,
    pub(crate) id: CallId,
    /// The line of the story that starts it.
    pub(crate) line: usize,
    /// The arguments of a replay that it has not yet chosen.
    wanted: RefCell<String>,
    /// The tokens and values that it has made.
    tokens: Cell<u32>,
    pub(crate) kept: RefCell<Vec<HandleName>>,
    /// While it holds a guard.
    pub(crate) held_units: Cell<Option<usize>>,
    /// Only under `multi_thread`.
    pub(crate) chosen: OnceCell<Chosen>,
    /// Only for a store, whose call may end its process.
    pub(crate) on_choice: OnceCell<OnChoice>,
    /// The size of its values, if the seed has one for all.
    pub(crate) size_bytes: Cell<Option<usize>>,
}

/// Gets all arguments so far.
pub(crate) type OnChoice = Box<dyn Fn(&str)>;

impl CallState {
    pub(crate) fn new(shared: Rc<Shared>, id: CallId, line: usize, arguments: String) -> Rc<Self> {
        Rc::new(Self {
            shared,
            id,
            line,
            wanted: RefCell::new(arguments),
            tokens: Cell::new(0),
            kept: RefCell::default(),
            held_units: Cell::new(None),
            chosen: OnceCell::new(),
            on_choice: OnceCell::new(),
            size_bytes: Cell::new(None),
        })
    }

    fn note_argument(&self, wanted: &str, text: &str) {
        let rest = wanted.strip_prefix(text).and_then(|rest| rest.strip_prefix(SEPARATOR));
        self.wanted.replace(rest.unwrap_or_default().to_owned());

        self.shared.story.borrow_mut().edit(self.line, |line| {
            let Some(Step::Call(call)) = &mut line.step else { unreachable!("that line starts the call") };
            if !call.arguments.is_empty() {
                call.arguments.push_str(SEPARATOR);
            }
            call.arguments.push_str(text);
            if let Some(chosen) = self.chosen.get() {
                chosen.set(&call.arguments);
            }
            self.on_choice.get().inspect(|tell| tell(&call.arguments));
        });
    }
}

impl Call {
    /// Returns a new [`Token`], to be sent or stored.
    pub fn token(&self) -> Token {
        let earlier = self.0.tokens.replace(self.0.tokens.get() + 1);
        self.0.shared.ledger.new_token(Origin { call: self.0.id, earlier })
    }

    /// Returns one of at most 1,000 `values`. Stories show it as an argument of the call. Put the simplest value first.
    pub fn choose<T: Debug>(&self, values: impl IntoIterator<Item = T>) -> T {
        let wanted = self.0.wanted.take();
        let mut random = self.0.shared.random.take();
        let (value, text) = choice::choose(values, &wanted, random.as_mut());
        self.0.shared.random.replace(random);

        self.0.note_argument(&wanted, &text);
        value
    }

    /// Returns a new value of 20 to 5,000 letters, which begins with the number of the call. Stories show its size as an argument.
    ///
    /// In most seeds of a store, all values have one size. A new record then ends where a lost one did. With
    /// [`Object::require_delivery`](crate::Object::require_delivery), a value is a message, and begins with a letter or digit of its own.
    pub fn text(&self) -> String {
        let sizes =
            SIZES_BYTES.into_iter().filter(|size| self.0.size_bytes.get().is_none_or(|only| only == *size));
        let Size(size) = self.choose(sizes.map(Size));
        let earlier = self.0.tokens.replace(self.0.tokens.get() + 1);
        let origin = Origin { call: self.0.id, earlier };
        match self.0.shared.contents.get() {
            Some(contents) => contents.lock().new_value(origin, size),
            None => value::text(&format!("value{origin}"), size),
        }
    }

    /// The same as [`text`](Self::text), as bytes.
    pub fn bytes(&self) -> Vec<u8> {
        self.text().into_bytes()
    }

    /// Tells the [oracle of delivery](crate::Object::require_delivery) that this call has received these `bytes`. Returns their number.
    pub fn received(&self, bytes: impl AsRef<[u8]>) -> usize {
        let bytes = bytes.as_ref();
        if let Some(contents) = self.0.shared.contents.get() {
            contents.lock().received.push((self.0.id, bytes.to_vec()));
        }
        bytes.len()
    }

    /// Makes `value` a new handle of the kind `name`. Later steps call the operations of that kind on it, and may drop it.
    pub fn keep<T: 'static>(&self, name: &'static str, value: T) {
        let CallState { shared, id, kept, .. } = &*self.0;
        shared.add_handle(shared.kind_of_kept::<T>(name), Box::new(value), *id, &mut kept.borrow_mut());
    }

    /// Holds `guard`, such as that of a lock, until a later step releases the call. Then it drops the guard, and returns.
    ///
    /// The call counts as ended meanwhile, and as one unit for [`Object::limit_holders`](crate::Object::limit_holders). To use the
    /// guard afterwards, as for an upgrade, pass a reference to it.
    pub async fn hold<G>(&self, guard: G) {
        self.hold_units(guard, 1).await;
    }

    /// The same as [`hold`](Self::hold), for a guard that counts as so many `units`: several permits, or all of them for a writer.
    pub async fn hold_units<G>(&self, guard: G, units: usize) {
        let held_units = &self.0.held_units;
        held_units.set(Some(units));
        // The step that releases it also polls it, so it needs no waker.
        poll_fn(|_| if held_units.get().is_some() { Poll::Pending } else { Poll::Ready(()) }).await;
        drop(guard);
    }
}
