//! The names of the safety properties.

/// A safety property of honest replicas and clients. A lack of progress has the verdict `stuck`.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Property {
    /// All commit the same block at each height.
    Agreement,
    /// None votes for two blocks in one view.
    OneVote,
    /// They accept certificates for at most one block in each view.
    OneCertificate,
    /// A committed block is from the leader of its view. An executed command is from its client, and is executed once.
    Validity,
    /// A proposal, vote or timeout is on the disk before it leaves.
    Durability,
    /// The results that clients accept fit one order of their commands.
    Linearizability,
}

impl Property {
    /// Its name in reports.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Agreement => "agreement",
            Self::OneVote => "one vote a view",
            Self::OneCertificate => "one certificate a view",
            Self::Validity => "validity",
            Self::Durability => "durable before sent",
            Self::Linearizability => "linearizability",
        }
    }
}
