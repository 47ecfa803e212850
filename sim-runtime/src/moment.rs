//! Names of moments and roles that faults can aim at, as typed constants: a typo does not compile.
//!
//! ```text
//!   pub const VOTE_GRANTED: Moment ──► probe::point(VOTE_GRANTED) in the program
//!                                  └─► aims of fault plans
//! ```
//!
//! In files, hashes and reports they are their text.
//! Not here: what happens at a moment (`probe.rs`).

use std::fmt;
use std::sync::{Mutex, MutexGuard, PoisonError};

use serde::{Deserialize, Deserializer, Serialize, Serializer};
use sim_ordered::OrderedSet;

use crate::rng::hash_name;

macro_rules! names {
    ($( $(#[$doc:meta])* $name:ident )*) => { $(
        $(#[$doc])*
        #[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
        pub struct $name(&'static str);

        impl $name {
            /// Declares a name, once for a program.
            pub const fn new(name: &'static str) -> Self {
                Self(name)
            }

            /// Its text.
            #[inline]
            pub const fn name(self) -> &'static str {
                self.0
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                self.0.serialize(serializer)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                String::deserialize(deserializer).map(|name| Self(kept(name)))
            }
        }
    )* };
}

names! {
    /// A moment at which a fault may do harm: a point in time, or a window that is open for a while.
    ///
    /// ```
    /// use sim_runtime::probe::{self, Moment};
    ///
    /// /// A request is on disk and not answered yet.
    /// pub const REQUEST_STORED: Moment = Moment::new("request stored");
    ///
    /// async fn serve() {
    ///     // ..
    ///     probe::point(REQUEST_STORED);
    ///     // ..
    /// }
    /// ```
    Moment

    /// A role that a node plays, such as leader.
    Role
}

impl Role {
    /// No role.
    pub const NONE: Self = Self("");
}

impl Moment {
    /// The moment whose name has this hash, if a run of this process has reached it. For reports only.
    pub fn of_hash(hash: u64) -> Option<Self> {
        names().iter().find(|name| hash_name(name) == hash).map(|name| Self(name))
    }

    pub(crate) fn note_use(self) {
        names().insert(self.0);
    }
}

/// Names that were used or read from files. There are few.
fn names() -> MutexGuard<'static, OrderedSet<&'static str>> {
    static NAMES: Mutex<OrderedSet<&'static str>> = Mutex::new(OrderedSet::new());
    NAMES.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(crate) fn kept(name: String) -> &'static str {
    let mut names = names();
    if let Some(known) = names.get(name.as_str()) {
        return known;
    }
    let name: &'static str = name.leak();
    names.insert(name);
    name
}
