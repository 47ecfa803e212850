//! A request that changes the rows of the base.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::time::Duration;

use sim_io::time::Instant;

use super::effect::Effect;
use super::offer::Offer;
use super::paths::is_of_admin;
use crate::client::cookies::Cookies;
use crate::client::filling::has_scripted_value;
use crate::plan::request::Request;

pub(crate) struct Write {
    /// As in `POST /teams/{id}/delete`. It is unique in a run, and has no id or token, since timelines store it.
    pub(crate) name: String,
    /// What it has done when it was found, without bookkeeping.
    pub(crate) effect: Effect,
    /// The tables that hold its data, although their names suggest bookkeeping.
    pub(crate) data_tables: BTreeSet<String>,
    /// The time after its answer in which background jobs have still changed rows.
    pub(crate) lag: Duration,
    /// Of the answer that it gets alone.
    pub(super) status: Option<u16>,
    /// For the first and the second browser.
    pub(super) recipes: [RefCell<Recipe>; 2],
}

impl Write {
    /// Whether a script may give it other values each time, such as a key against repeats.
    pub(crate) fn has_scripted_value(&self) -> bool {
        self.recipes[0].borrow_mut().offer().is_some_and(|offer| has_scripted_value(&offer.form))
    }

    pub(crate) fn is_of_admin(&self) -> bool {
        is_of_admin(&self.name)
    }
}

/// How to get a valid request for a write.
#[derive(Clone)]
pub(super) struct Recipe {
    pub(super) source: Source,
    /// The cookies of the visitor who sends it. `None` if the user does.
    pub(super) visitor: Option<Cookies>,
    /// When its tokens were issued. `None` if they belong to another browser.
    pub(super) loaded: Option<Instant>,
    /// Its tokens work once, even if the rows are restored.
    pub(super) needs_new_tokens: bool,
    /// It ends a session that is kept outside the database.
    pub(super) ends_session: bool,
}

#[derive(Clone)]
pub(super) enum Source {
    Page(Box<Offer>),
    Document(Request),
}

impl Recipe {
    pub(super) fn new(source: Source, visitor: Option<Cookies>) -> Self {
        Self { source, visitor, loaded: Some(Instant::now()), needs_new_tokens: false, ends_session: false }
    }

    /// Without cookies and login.
    pub(super) fn request(&self) -> Request {
        match &self.source {
            Source::Page(offer) => offer.request(),
            Source::Document(request) => request.clone(),
        }
    }

    pub(super) fn offer(&mut self) -> Option<&mut Offer> {
        match &mut self.source {
            Source::Page(offer) => Some(offer),
            Source::Document(_) => None,
        }
    }
}
