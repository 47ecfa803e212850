//! A replica: one task that handles one message at a time.
//!
//! Invariants: the safety state is durable before a proposal, vote or timeout leaves. A voter stores the block first, so
//! every certified block can be fetched from an honest replica. Only certificates change the view.

use std::collections::BTreeMap;
use std::io;

use sim_io::byzantine::Socket;
use sim_io::probe::{self, Moment};
use sim_io::runtime::trace::emit;
use sim_io::time::{Duration, timeout, wall_now};
use sim_io::{NodeId, assert_sometimes};

use crate::block::{BLOCK_REQUESTS, Block, BlockId, Request, View, digest, encode};
use crate::certificate::{Certificate, Justification, Timeout, TimeoutCertificate, Vote};
use crate::chain::{Chain, Missing};
use crate::committee::Committee;
use crate::journal::Journal;
use crate::message::{Message, Proposal};
use crate::mutant::{Mutant, Planted};
use crate::pacemaker::Pacemaker;
use crate::records::{Certified, Committed, Executed, Proposed, TimedOut, Voted};
use crate::safety::SafetyState;
use crate::store::Store;

pub const VOTE_SENT: Moment = Moment::new("vote sent");
pub const CERTIFICATE_FORMED: Moment = Moment::new("certificate formed");

/// The largest number of blocks in the answer to a fetch. Full blocks with signatures of 64 bytes fit one datagram.
const FETCHED_BLOCKS: usize = 32;

/// Votes may overtake their proposal. Those further ahead of the current view are dropped.
const VOTES_AHEAD: View = 8;

struct Replica {
    committee: Committee,
    planted: Planted,
    socket: Socket,
    journal: Journal,
    state: SafetyState,
    pacemaker: Pacemaker,
    chain: Chain,
    store: Store,
    /// The unanswered request of each client.
    pending: BTreeMap<NodeId, Request>,
    /// The block that is being fetched.
    wanted: Option<BlockId>,
    /// The highest certificate before the present one. Only [`Mutant::StaleLeader`] reads it.
    previous_high: Certificate,
}

/// Recovers from the journal, and runs until the disk or the socket fails.
pub async fn run(committee: Committee, socket: Socket, view_timeout: Duration) -> io::Result<()> {
    let mut replica = Replica::recover(committee, socket, view_timeout).await?;
    loop {
        replica.propose().await?;
        let time_left = replica.pacemaker.time_left();
        // The timer comes first, so that a flood of messages cannot hold it up.
        if time_left.is_zero() {
            replica.time_out().await?;
            replica.fetch()?;
        } else if let Ok(received) = timeout(time_left, replica.socket.recv()).await {
            let (bytes, from) = received?;
            replica.receive(&bytes, from).await?;
        }
    }
}

impl Replica {
    async fn recover(committee: Committee, socket: Socket, view_timeout: Duration) -> io::Result<Self> {
        let (journal, mut state, blocks) = Journal::open().await?;
        assert_sometimes!(state.voted == state.view(), "a replica restarts in a view in which it has voted");
        let planted = committee.planted;
        if planted.has(Mutant::ForgottenCertificate) {
            state.justification.high = Certificate::default();
        }
        if planted.has(Mutant::ForgottenVote) {
            state.voted = 0;
        }
        let mut replica = Self {
            pacemaker: Pacemaker::new(committee.quorum(), view_timeout),
            chain: Chain::new(blocks),
            store: Store::default(),
            pending: BTreeMap::new(),
            wanted: None,
            previous_high: Certificate::default(),
            committee,
            planted,
            socket,
            journal,
            state,
        };
        replica.commit()?;
        Ok(replica)
    }

    async fn receive(&mut self, bytes: &[u8], from: NodeId) -> io::Result<()> {
        match Message::decode(bytes) {
            Some(Message::Request(request)) => self.on_request(request),
            Some(Message::Proposal(proposal)) => self.on_proposal(proposal).await,
            Some(Message::Vote(vote)) => self.on_vote(vote),
            Some(Message::Timeout(timeout, justification)) => self.on_timeout(timeout, &justification).await,
            Some(Message::Fetch { block, above }) => self.on_fetch(block, above, from),
            Some(Message::Blocks(blocks)) => self.on_blocks(blocks),
            Some(Message::Reply(_)) | None => Ok(()),
        }
    }

    fn send(&self, to: NodeId, message: &Message) -> io::Result<()> {
        self.socket.send(&[to], &encode(message))
    }

    /// Sends to all replicas, this one included.
    fn broadcast(&self, message: &Message) -> io::Result<()> {
        self.socket.send(&self.committee.replicas, &encode(message))
    }
}

/// The steady state.
impl Replica {
    /// The leader proposes one block, which extends its highest certificate.
    async fn propose(&mut self) -> io::Result<()> {
        let (view, author) = (self.state.view(), self.committee.me());
        if self.committee.leader(view) != author || self.state.proposed >= view {
            return Ok(());
        }
        let mut justification = self.state.justification.clone();
        if self.planted.has(Mutant::StaleLeader) && justification.timeouts.is_some() {
            justification.high = self.previous_high.clone();
        }
        let Certificate { block: parent, view: parent_view, .. } = justification.high;
        let in_parent = self.chain.get(parent).map_or(&[][..], |parent| &parent.requests);
        let requests = self.pending.values().filter(|request| !in_parent.contains(request));
        let requests = requests.take(BLOCK_REQUESTS).cloned().collect();
        let block =
            Block { view, author, parent, parent_view, time_us: wall_now().as_micros() as u64, requests };

        self.state.proposed = view;
        self.journal.save(&self.state).await?;
        emit(Proposed { view });
        self.broadcast(&Message::Proposal(self.committee.proposal(block, justification)))
    }

    /// A replica votes if the voting rule allows it. The vote goes to the next leader.
    async fn on_proposal(&mut self, proposal: Proposal) -> io::Result<()> {
        let (block, Block { view, parent_view, .. }) = (proposal.block.id(), &proposal.block);
        let (view, parent_view) = (*view, *parent_view);
        let is_valid = self.committee.is_valid_proposal(&proposal, block);
        assert_sometimes!(!is_valid, "an invalid proposal is refused");
        if !is_valid {
            return Ok(());
        }
        self.catch_up(&proposal.justification)?;
        if !self.state.may_vote(&proposal, self.planted) {
            return Ok(());
        }
        assert_sometimes!(proposal.justification.timeouts.is_some(), "a vote follows a timeout certificate");
        self.keep(block, proposal.block);
        self.state.voted = view;
        if !self.planted.has(Mutant::UnsavedVote) {
            self.journal.save(&self.state).await?;
        }
        emit(Voted { view, block, parent_view });
        let next_leader = self.committee.leader(view.saturating_add(1));
        self.send(next_leader, &Message::Vote(self.committee.vote(view, block)))?;
        probe::point(VOTE_SENT);
        Ok(())
    }

    fn on_vote(&mut self, vote: Vote) -> io::Result<()> {
        if vote.view > self.state.high_view()
            && vote.view.saturating_sub(VOTES_AHEAD) <= self.state.view()
            && self.committee.is_valid_vote(&vote)
            && let Some(certificate) = self.pacemaker.add_vote(vote)
        {
            self.on_certificate(&certificate)?;
            probe::point(CERTIFICATE_FORMED);
        }
        Ok(())
    }

    /// A certificate ends its view, and may commit blocks.
    fn on_certificate(&mut self, certificate: &Certificate) -> io::Result<()> {
        if certificate.view <= self.state.high_view() {
            return Ok(());
        }
        emit(Certified::of(certificate));
        self.previous_high = std::mem::replace(&mut self.state.justification.high, certificate.clone());
        self.end_view(certificate.view, None);
        self.commit()
    }
}

/// The change of views.
impl Replica {
    /// Gives up the current view. The timeout is repeated until the view ends.
    async fn time_out(&mut self) -> io::Result<()> {
        let view = self.state.view();
        if self.state.timed_out < view {
            self.state.timed_out = view;
            self.journal.save(&self.state).await?;
        }
        self.pacemaker.repeat_later();
        emit(TimedOut { view });
        let timeout = self.committee.timeout(view, self.state.high_view());
        self.broadcast(&Message::Timeout(timeout, self.state.justification.clone()))
    }

    async fn on_timeout(&mut self, timeout: Timeout, justification: &Justification) -> io::Result<()> {
        // A high view without its certificate would demand a parent that no leader has.
        if timeout.view < self.state.view()
            || timeout.high_view != justification.high.view
            || !self.committee.is_valid_timeout(&timeout)
            || *justification != self.state.justification
                && !self.committee.is_valid_justification(justification)
        {
            return Ok(());
        }
        self.catch_up(justification)?;
        if timeout.view != self.state.view() {
            return Ok(());
        }
        if let Some(timeouts) = self.pacemaker.add_timeout(timeout) {
            self.end_view(timeouts.view, Some(&timeouts));
        } else if self.pacemaker.timed_out() > self.committee.faulty()
            && self.state.timed_out < self.state.view()
        {
            // An honest replica has given up.
            self.time_out().await?;
        }
        Ok(())
    }

    fn catch_up(&mut self, Justification { high, timeouts }: &Justification) -> io::Result<()> {
        self.on_certificate(high)?;
        // Without the highest certificate that they name, this replica could not lead the next view.
        if let Some(timeouts) = timeouts
            && timeouts.high_view() <= self.state.high_view()
        {
            self.end_view(timeouts.view, Some(timeouts));
        }
        Ok(())
    }

    fn end_view(&mut self, view: View, timeouts: Option<&TimeoutCertificate>) {
        if view > self.state.ended {
            self.state.ended = view;
            self.state.justification.timeouts = timeouts.cloned();
            self.pacemaker.enter(&self.state);
        }
    }
}

/// Execution.
impl Replica {
    fn on_request(&mut self, request: Request) -> io::Result<()> {
        let command = request.command;
        let is_latest =
            self.pending.get(&command.client).is_none_or(|old| old.command.number < command.number);
        if is_latest && self.committee.is_valid_request(&request) {
            self.pending.insert(command.client, request);
        }
        self.answer()
    }

    /// Executes the blocks that the highest certificate commits, or fetches a block that is missing for that.
    fn commit(&mut self) -> io::Result<()> {
        let committed = match self.chain.commit(self.state.justification.high.block, self.planted) {
            Ok(committed) => committed,
            Err(Missing(block)) => {
                self.wanted = Some(block);
                return self.fetch();
            }
        };
        self.wanted = None;
        for (height, id) in committed {
            let block = self.chain.get(id).expect("a committed block is known");
            emit(Committed { height, block: id, view: block.view, author: block.author });
            for Request { command, .. } in &block.requests {
                if self.store.is_new(command) || self.planted.has(Mutant::RepeatedCommand) {
                    emit(Executed {
                        client: command.client,
                        number: command.number,
                        digest: digest(command),
                    });
                    self.store.execute(*command);
                }
            }
        }
        self.answer()
    }

    /// Replies to the pending requests that have been executed.
    fn answer(&mut self) -> io::Result<()> {
        for Request { command, .. } in self.pending.values() {
            if let Some(result) = self.store.result(command) {
                self.send(command.client, &Message::Reply(self.committee.reply(*command, result)))?;
            }
        }
        self.pending.retain(|_, request| self.store.is_new(&request.command));
        Ok(())
    }
}

/// Missing blocks.
impl Replica {
    fn fetch(&self) -> io::Result<()> {
        let Some(block) = self.wanted else { return Ok(()) };
        self.broadcast(&Message::Fetch { block, above: self.chain.committed_view() })
    }

    fn on_fetch(&self, id: BlockId, above: View, from: NodeId) -> io::Result<()> {
        let mut ancestry = self.chain.ancestry(id).take(FETCHED_BLOCKS);
        let Some(block) = ancestry.next() else { return Ok(()) };
        let blocks = [block].into_iter().chain(ancestry.take_while(|block| block.view > above));
        self.send(from, &Message::Blocks(blocks.cloned().collect()))
    }

    fn on_blocks(&mut self, blocks: Vec<Block>) -> io::Result<()> {
        let Some(wanted) = self.wanted else { return Ok(()) };
        let mut next = wanted;
        for block in blocks {
            if block.id() != next {
                break;
            }
            self.keep(std::mem::replace(&mut next, block.parent), block);
        }
        assert_sometimes!(next != wanted, "a missing block is fetched");
        if next == wanted { Ok(()) } else { self.commit() }
    }

    fn keep(&mut self, id: BlockId, block: Block) {
        if self.chain.get(id).is_none() {
            self.journal.add(&block);
            self.chain.insert(id, block);
        }
    }
}
