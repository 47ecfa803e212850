//! The state that a declaration, its calls and the steps of a sequence all change.
//!
//! Invariant: no borrow of it lasts while the user's code runs.

use std::any::{Any, TypeId, type_name};
use std::cell::{OnceCell, RefCell};
use std::rc::Rc;

use super::contents::SharedContents;
use super::thread_operations::{Share, ThreadSlot};
use super::token::Ledger;
use crate::alarm::Alarm;
use crate::random::Random;
use crate::step::{CallId, HandleName, Origin};
use crate::story::Story;
use crate::text::excerpt;

/// The value of a handle. A call borrows it for as long as it is open, or takes it.
pub(crate) type Slot = Rc<RefCell<Option<Box<dyn Any>>>>;

pub(crate) struct Handle {
    pub(crate) name: HandleName,
    pub(crate) slot: Slot,
    /// Under `multi_thread`, it has the value, and `slot` is empty.
    pub(crate) thread_slot: Option<ThreadSlot>,
}

/// The handles of one name.
pub(crate) struct Kind {
    pub(crate) description: Description,
    pub(crate) handles: Vec<Handle>,
}

impl Kind {
    pub(crate) fn new(description: Description) -> Self {
        Self { description, handles: Vec::new() }
    }
}

/// A kind without its handles, which other threads can have too.
#[derive(Copy, Clone)]
pub(crate) struct Description {
    pub(crate) name: &'static str,
    type_id: TypeId,
    type_name: &'static str,
    is_declared: bool,
    /// Only after `on_threads`.
    pub(crate) share: Option<Share>,
}

pub(crate) struct Shared {
    pub(crate) kinds: RefCell<Vec<Kind>>,
    pub(crate) story: RefCell<Story>,
    /// `None` in a replay.
    pub(crate) random: RefCell<Option<Random>>,
    pub(crate) ledger: &'static Ledger,
    /// Only a replay needs valid names. Each search makes one before its seeds, which so save a tenth of their time.
    pub(crate) checks_names: bool,
    /// Only if the declaration requires delivery.
    pub(crate) contents: OnceCell<SharedContents>,
}

impl Shared {
    /// Returns the index of the kind, which is new unless it has been named before.
    pub(super) fn kind<T: 'static>(&self, name: &'static str) -> usize {
        let index = self.kind_of_type(name, TypeId::of::<T>(), type_name::<T>());
        self.kinds.borrow_mut()[index].description.is_declared = true;
        index
    }

    /// The same for a handle that a call keeps. Its kind needs no declaration, unless its name looks like a mistake.
    pub(super) fn kind_of_kept<T: 'static>(&self, name: &'static str) -> usize {
        let kinds = self.kinds.borrow();
        let descriptions = || kinds.iter().map(|kind| kind.description);
        let of_type = descriptions().find(|kind| kind.is_declared && kind.type_id == TypeId::of::<T>());
        if let Some(Description { name: declared, .. }) =
            of_type.filter(|_| descriptions().all(|kind| kind.name != name))
        {
            let name = excerpt(name, 100);
            Alarm::invalid(format!(
                "no kind of handle is called `{name}`: expected `{declared}`, or a kind of its own"
            ))
            .raise();
        }
        drop(kinds);
        self.kind_of_type(name, TypeId::of::<T>(), type_name::<T>())
    }

    fn kind_of_type(&self, name: &'static str, type_id: TypeId, type_name: &'static str) -> usize {
        let mut kinds = self.kinds.borrow_mut();
        let Some(index) = kinds.iter().position(|kind| kind.description.name == name) else {
            if self.checks_names {
                check_name(name, ".@(/");
            }
            kinds.push(Kind::new(Description { name, type_id, type_name, is_declared: false, share: None }));
            return kinds.len() - 1;
        };

        if kinds[index].description.type_id != type_id {
            let declared = kinds[index].description.type_name;
            Alarm::invalid(format!("a handle `{name}` has the type `{type_name}`: expected `{declared}`"))
                .raise();
        }
        index
    }

    /// `kept` has the handles that `call` has made so far, and gets this one.
    pub(super) fn add_handle(
        &self,
        kind: usize,
        value: Box<dyn Any>,
        call: CallId,
        kept: &mut Vec<HandleName>,
    ) {
        let kind = &mut self.kinds.borrow_mut()[kind];
        let earlier = kept.iter().filter(|handle| handle.kind == kind.description.name).count() as u32;
        let name = HandleName { kind: kind.description.name.into(), origin: Origin { call, earlier } };
        let slot = Rc::new(RefCell::new(Some(value)));
        kind.handles.push(Handle { name: name.clone(), slot, thread_slot: None });
        kept.push(name);
    }
}

/// Refuses a name that the text of a step could not hold.
pub(crate) fn check_name(name: &str, forbidden: &str) {
    let is_plain = |letter: char| !letter.is_control() && !forbidden.contains(letter);
    if name.is_empty() || name.trim() != name || !name.chars().all(is_plain) {
        let name = excerpt(name, 100);
        Alarm::invalid(format!(
            "invalid name `{name}`: expected words on one line, without any of `{forbidden}`"
        ))
        .raise();
    }
}
