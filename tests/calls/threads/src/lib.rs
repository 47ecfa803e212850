//! Stands in for `sim-calls`, so that the declarations of the other packages run on threads as they are.
//!
//! It has the same names. Each kind of handle gets `on_threads()`, and the compiler checks that it may.
//!
//! | variable | effect |
//! |---|---|
//! | `WITHOUT='drain,tx.close'` | leaves out these operations and checks |
//! | `KNOWN='never ends: get,no rest'` | accepts these failures |
//! | `SEQUENCES=50` | sets the sequences of each seed |

mod declare;

use std::cell::Cell;
use std::env;

pub use calls::{Oracle, Token};

pub use self::declare::{Call, Object, Operations};

thread_local! {
    static WANTED: Cell<Option<calls::Search>> = const { Cell::new(None) };
}

pub struct Search(calls::Search);

impl Search {
    #[track_caller]
    pub fn new(declaration: impl AsyncFn(&mut Object) + Send + Sync + 'static) -> Self {
        Self(calls::Search::new(async move |object: &mut calls::Object| {
            declaration(Object::of(object)).await
        }))
    }

    /// Does nothing: that count is meant for one thread.
    pub fn sequences(self, _: u64) -> Self {
        self
    }

    pub fn without(self, oracle: Oracle) -> Self {
        Self(self.0.without(oracle))
    }

    pub fn known_failure(self, pattern: &str) -> Self {
        Self(self.0.known_failure(pattern))
    }

    /// Leaves the search to [`search_of`].
    pub fn run(self) {
        WANTED.set(Some(self.0));
    }
}

/// Returns the search that `test` runs.
pub fn search_of(test: fn()) -> calls::Search {
    test();
    let mut search = WANTED.take().expect("the test runs a search");
    if let Ok(count) = env::var("SEQUENCES") {
        search = search.sequences(count.parse().expect("SEQUENCES is a number"));
    }
    list("KNOWN").iter().fold(search, |search, pattern| search.known_failure(pattern))
}

fn list(variable: &str) -> Vec<String> {
    env::var(variable).unwrap_or_default().split_terminator(',').map(str::to_owned).collect()
}
