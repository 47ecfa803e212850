//! A value that counts its copies.
//!
//! Invariant: a token owns no memory, so to drop it twice is harmless, and is seen.

use std::cell::OnceCell;
use std::cmp::Ordering;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::step::Origin;

/// A message, key or other value for the object under test, from [`Call::token`](crate::Call::token).
///
/// A sequence fails if a token is dropped twice, is leaked, or is destroyed by the cancellation of another call than its own. An
/// object may drop it otherwise, unless you [require delivery](crate::Object::require_delivery). A token
/// equals only its clones. Stories show the token of call 3 as `token@3`.
pub struct Token {
    ledger: &'static Ledger,
    generation: u64,
    index: usize,
    origin: Origin,
}

/// The tokens of the current object.
#[derive(Default)]
pub(crate) struct Ledger(Mutex<Accounts>);

#[derive(Default)]
pub(crate) struct Accounts {
    /// Counts the objects. A token of an earlier one changes nothing.
    generation: u64,
    tokens: Vec<Account>,
    pub(crate) dropped_twice: Option<Origin>,
    /// The tokens whose only drop has been that of their last copy, in the order of those drops.
    pub(crate) destroyed: Vec<Origin>,
}

struct Account {
    origin: Origin,
    copies: u64,
    has_dropped_copy: bool,
}

impl Ledger {
    /// An empty one. A token may be anywhere at any time, so a thread's ledger is never freed.
    pub(crate) fn for_new_object() -> &'static Self {
        thread_local!(static LEDGER: OnceCell<&'static Ledger> = const { OnceCell::new() });

        let ledger = LEDGER.with(|ledger| *ledger.get_or_init(|| Box::leak(Box::default())));
        let mut accounts = ledger.accounts();
        *accounts = Accounts { generation: accounts.generation + 1, ..Accounts::default() };
        ledger
    }

    pub(crate) fn accounts(&self) -> MutexGuard<'_, Accounts> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn new_token(&'static self, origin: Origin) -> Token {
        let mut accounts = self.accounts();
        accounts.tokens.push(Account { origin, copies: 1, has_dropped_copy: false });
        Token { ledger: self, generation: accounts.generation, index: accounts.tokens.len() - 1, origin }
    }
}

impl Accounts {
    pub(crate) fn has_tokens(&self) -> bool {
        !self.tokens.is_empty()
    }

    pub(crate) fn origins(&self) -> Vec<Origin> {
        self.tokens.iter().map(|account| account.origin).collect()
    }

    pub(crate) fn living_token(&self) -> Option<Origin> {
        self.tokens.iter().find(|account| account.copies > 0).map(|account| account.origin)
    }

    fn of(&mut self, token: &Token) -> Option<&mut Account> {
        if token.generation == self.generation { self.tokens.get_mut(token.index) } else { None }
    }
}

impl Clone for Token {
    fn clone(&self) -> Self {
        if let Some(account) = self.ledger.accounts().of(self) {
            account.copies += 1;
        }
        Self { ..*self }
    }
}

impl Drop for Token {
    fn drop(&mut self) {
        let mut accounts = self.ledger.accounts();
        let Some(account) = accounts.of(self) else { return };
        if account.copies == 0 {
            accounts.dropped_twice = Some(self.origin);
            return;
        }

        account.copies -= 1;
        // A copy that was dropped earlier may have reached its receiver.
        let is_destroyed = account.copies == 0 && !account.has_dropped_copy;
        account.has_dropped_copy = true;
        if is_destroyed {
            accounts.destroyed.push(self.origin);
        }
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "token{}", self.origin)
    }
}

impl PartialEq for Token {
    fn eq(&self, other: &Self) -> bool {
        self.origin == other.origin
    }
}

impl Eq for Token {}

impl PartialOrd for Token {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Token {
    fn cmp(&self, other: &Self) -> Ordering {
        self.origin.cmp(&other.origin)
    }
}

impl Hash for Token {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.origin.call.0, self.origin.earlier).hash(state);
    }
}
