//! Planted defects. A site reads `right || planted.has(Mutant::Wrong)`; without the feature `mutants` that compiles to
//! nothing.

macro_rules! mutants {
    ($($mutant:ident $name:literal $description:literal)*) => {
        /// A defect that can be planted in every replica and client.
        #[derive(Copy, Clone, PartialEq, Eq, Debug)]
        #[non_exhaustive]
        pub enum Mutant {
            $(#[doc = $description] $mutant,)*
        }

        impl Mutant {
            /// All defects.
            pub const ALL: &[Self] = &[$(Self::$mutant),*];

            /// Its name on the command line.
            pub const fn name(self) -> &'static str {
                match self {
                    $(Self::$mutant => $name,)*
                }
            }

            /// The defect in a sentence.
            pub const fn description(self) -> &'static str {
                match self {
                    $(Self::$mutant => $description,)*
                }
            }
        }
    };
}

mutants! {
    EarlyCommit "early_commit" "A block is committed with its own certificate."
    DoubleVote "double_vote" "A replica votes again in the view of its last vote."
    SmallQuorum "small_quorum" "A quorum is f + 1."
    IgnoredLock "ignored_lock" "The parent is not compared with the certificates that the timeouts name."
    NoVotingRule "no_voting_rule" "A replica votes for a block on any certified parent."
    UncheckedCertificate "unchecked_certificate" "The signatures of a certificate are not verified."
    UnsignedView "unsigned_view" "The signature of a vote does not cover its view."
    GenesisAnywhere "genesis_anywhere" "The genesis certificate is accepted with any view."
    DuplicateSigner "duplicate_signer" "A signer counts as often as it appears in a certificate."
    ForgottenCertificate "forgotten_certificate" "A restart loses the highest certificate."
    StaleLeader "stale_leader" "After a timeout, the leader extends the certificate before its highest."
    ForgottenVote "forgotten_vote" "A restart loses the view of the last vote."
    // Its harm is rare. Three certificates in a row must stay hidden from a quorum: for a block A, for a later rival B, and for a child
    // of A, which commits A. A leader then extends B, and that branch commits.
    CommitOverGap "commit_over_gap" "A certified block commits its parent, whatever their views."
    UncertifiedParent "uncertified_parent" "The parent of a block may differ from the block of its certificate."
    UncheckedTimeouts "unchecked_timeouts" "The signatures of a timeout certificate are not verified."
    // The late vote is frequent, but its harm is rare. Late votes must complete a certificate for a view that has a timeout certificate,
    // and their signers must have timed out before they knew the parent's certificate.
    VoteAfterTimeout "vote_after_timeout" "A replica votes in a view that it has given up."
    AnyProposer "any_proposer" "A proposal is accepted from any replica."
    UnsavedVote "unsaved_vote" "A vote leaves before it is durable."
    UncheckedRequest "unchecked_request" "The signature of a client is not verified."
    RepeatedCommand "repeated_command" "A command is executed once for each block that contains it."
    FirstReply "first_reply" "A client accepts the first reply."
}

#[derive(Copy, Clone, Debug, Default)]
pub struct Planted(pub Option<Mutant>);

impl Planted {
    #[inline]
    pub fn has(self, mutant: Mutant) -> bool {
        cfg!(feature = "mutants") && self.0 == Some(mutant)
    }
}
