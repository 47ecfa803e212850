//! Names of nodes, moments and roles.
//!
//! Moments and roles are typed constants, so that a typo does not compile. In files, hashes and reports they are their text.

use std::fmt;

#[cfg(feature = "serde")]
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Names a node of a simulation. Its processes count from 1. Node 0 is the host, which runs the scenario and is never faulted.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(Serialize, Deserialize), serde(transparent))]
pub struct NodeId(pub u16);

impl NodeId {
    /// The harness's own node.
    pub const HOST: Self = Self(0);

    /// As an index.
    #[inline]
    pub fn index(self) -> usize {
        usize::from(self.0)
    }
}

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if *self == Self::HOST { f.write_str("host") } else { write!(f, "n{}", self.0) }
    }
}

impl fmt::Debug for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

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

        #[cfg(feature = "serde")]
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                self.0.serialize(serializer)
            }
        }

        #[cfg(feature = "serde")]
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
    /// use sim_hooks::probe::{self, Moment};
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

/// Keeps a name from a file for the rest of the process. There are few.
#[cfg(feature = "serde")]
fn kept(name: String) -> &'static str {
    use std::sync::{Mutex, PoisonError};

    static NAMES: Mutex<Vec<&'static str>> = Mutex::new(Vec::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = names.iter().find(|known| **known == name) {
        return known;
    }
    let name: &'static str = name.leak();
    names.push(name);
    name
}
