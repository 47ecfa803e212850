//! [`Cause`]: what a program's own state says about its failure.

use sim_runtime::NodeId;

/// The cause of a failure, as the program under test knows it; see `Simulation::cause`.
///
/// An explanation begins with its sentence, and then shows the code that it points at.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Cause {
    pub(crate) sentence: String,
    pub(crate) records: Vec<u64>,
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) task: Option<&'static str>,
}

impl Cause {
    /// A whole sentence. It can cite a record by its number, as in `#7`.
    pub fn new(sentence: impl Into<String>) -> Self {
        Self { sentence: sentence.into(), records: Vec::new(), nodes: Vec::new(), task: None }
    }

    /// Names the records at which a wrong state was produced. Their code is shown in place of the code that has noticed it.
    #[must_use]
    pub fn produced_at(self, records: impl IntoIterator<Item = u64>) -> Self {
        Self { records: records.into_iter().collect(), ..self }
    }

    /// Names the nodes that are stuck in a stall. The code of all others is left out.
    #[must_use]
    pub fn stuck(self, nodes: impl IntoIterator<Item = NodeId>) -> Self {
        Self { nodes: nodes.into_iter().collect(), ..self }
    }

    /// Names the task of a stuck node that has work and does not do it. Its waits are shown, with the code that has woken it last, and the
    /// node's last changes of state.
    #[must_use]
    pub fn in_task(self, name: &'static str) -> Self {
        Self { task: Some(name), ..self }
    }
}
