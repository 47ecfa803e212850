//! The hooks for a judge of the facts that a program reports (`oracles::facts`). Facts without a judge are no pass.

use std::future::Future;
use std::sync::Arc;

use futures::FutureExt;
use sim_runtime::Handle;
use sim_runtime::check::{Reason, Why};

use super::{Core, Parameters, Run, Simulation};

#[doc(hidden)]
impl<P: Parameters> Simulation<P> {
    /// Declares that an observer judges the facts. After the processes have settled, a run goes on until `last_check` returns.
    #[must_use]
    pub fn judging_facts<F>(mut self, last_check: impl Fn(Run<P>) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output = ()> + 'static,
    {
        self.core.last_check_of_facts = Some(Arc::new(move |run| last_check(run.typed()).boxed_local()));
        self
    }
}

impl Core {
    pub(super) fn note_unjudged_facts(&self, world: &Handle) {
        if self.last_check_of_facts.is_none() && world.has_facts() {
            let text = "the servers call `oracles::facts`, but nothing checks what they report";
            let help = "add `.raft_oracles()` to the simulation";
            world.check("Raft facts").undecided(Reason::Incomplete, Why::with_help(text, help));
        }
    }
}
