//! A server with its database, to which the same writes can be sent again and again.
#![allow(unused_variables)]

use sim_runtime::check::Why;

use super::write::Write;
use crate::client::call::Call;
use crate::client::session::Session;
use crate::context::database::Database;
use crate::plan::request::Request;
use crate::plan::writes::Sources;

pub(crate) struct Bench<'a, 'b> {
    /// The first request of a pair goes to the first, and the second to a replica, if the server has one.
    pub(crate) sessions: [&'b Session<'a>; 2],
    pub(crate) database: Box<dyn Database>,
}

impl<'a, 'b> Bench<'a, 'b> {
    pub(crate) fn new(sessions: [&'b Session<'a>; 2], database: Box<dyn Database>) -> Self {
        Self { sessions, database }
    }

    /// Builds the base, and returns the writes that change it, the most promising first. It lists what it has not reached.
    ///
    /// Each `variant` explores a large site in another order. The search goes on for longer while it lacks one of the `wanted` names.
    pub(crate) async fn explore(
        &self,
        sources: &Sources,
        variant: u64,
        wanted: &[String],
    ) -> Result<Vec<Write>, Why> {
        Ok(Vec::new())
    }

    /// Restores the base, and returns a request that is valid now for each of the `writes`. A write always has the same values, apart
    /// from tokens. `None` if one of them is not offered any more.
    pub(crate) async fn prepare(&self, writes: &[&Write]) -> Result<Option<Vec<Request>>, Why> {
        Ok(None)
    }

    /// Sends a prepared `request` once, as the first or the second of a pair. Its answer changes no cookie, and causes no login.
    pub(crate) async fn send(&self, side: usize, request: &Request) -> Call {
        todo!()
    }

    /// The page to which the redirect of `call` leads, with the cookies that it has set. `None` without such a redirect.
    pub(crate) async fn landing(&self, side: usize, call: &Call) -> Option<Call> {
        None
    }
}
