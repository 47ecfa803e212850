//! The judge's model of the servers, for checks and faults that run between steps.
//!
//! Not here: the model itself (`oracles::cluster`).

use std::cell::{Cell, OnceCell, Ref, RefCell};
use std::rc::Rc;

use oracles::internal::{Cluster, Judge};
use raft_async::trace::{
    AppendReplySent, AppendSent, Became, CommitAdvanced, LogTruncated, Recovered, SnapshotReceived,
    SnapshotStored, WriteRefused,
};
use raft_async::types::RoleKind;
use sim_io::simulation::Run;
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::trace::{Kind, Payload, Record};
use sim_runtime::verdict::Findings;
use sim_runtime::{NodeId, World};
use sim_world::records::{DirSynced, FsyncDone, NameChanged};

use super::cluster_stats::ClusterStats;
use super::parameters::Parameters;
use super::renames::Renames;

/// A shared value of a run.
#[derive(Default)]
pub(super) struct Model {
    judge: OnceCell<RefCell<Judge<ClusterStats>>>,
    /// By node.
    activities: RefCell<Vec<Activity>>,
    commit: Cell<(u64, u64)>,
    new_chunks: Cell<u64>,
}

/// What a server does without changing its log or its commit index.
#[derive(Copy, Clone, Default)]
pub(super) struct Activity {
    /// Its syncs, the parts of snapshots that it has received, and the steps of leaders back through its log.
    pub(super) steps: u64,
    pub(super) writes_refused: u64,
    /// The latest term that it has led.
    pub(super) led_term: u64,
    /// The last entry in its latest snapshot.
    pub(super) snapshot: u64,
    /// The entries that it had acknowledged when it stored that snapshot; 0 if it has since restarted, led, or cut its log.
    pub(super) acknowledged_at_snapshot: u64,
    acknowledged: u64,
    /// The latest term in which it was sent entries, and the lowest index that they followed.
    probed: (u64, u64),
    /// The furthest that a transfer has come: incarnation, last entry of the snapshot, and bytes.
    received: (u32, u64, u64),
}

impl Activity {
    fn forget_acknowledgements(&mut self) {
        (self.acknowledged, self.acknowledged_at_snapshot) = (0, 0);
    }
}

impl Model {
    /// Makes `judge` an invariant of the run.
    pub(super) fn install(run: &Run<Parameters>, world: &mut World, judge: Judge<ClusterStats>) {
        judge.declare_checks(&world.handle());
        let model = run.shared::<Self>();
        assert!(model.judge.set(RefCell::new(judge)).is_ok(), "a run has one judge");
        model.activities.replace(vec![Activity::default(); usize::from(run.config().processes) + 1]);
        world.attach(SharedJudge(model, Renames(run.clone())));
    }

    pub(super) fn cluster(&self) -> Ref<'_, Cluster> {
        Ref::map(self.judge().borrow(), Judge::cluster)
    }

    pub(super) fn activity(&self, server: NodeId) -> Activity {
        self.activities.borrow()[server.index()]
    }

    /// Index and term of the last entry that any server has ever committed.
    pub(super) fn commit(&self) -> (u64, u64) {
        self.commit.get()
    }

    /// The parts of snapshots that servers have received. A transfer that keeps starting again adds none.
    pub(super) fn new_chunks(&self) -> u64 {
        self.new_chunks.get()
    }

    fn judge(&self) -> &RefCell<Judge<ClusterStats>> {
        self.judge.get().expect("it is installed before the run")
    }

    /// Returns the server that has changed a name after a restart, if one has.
    fn note_activities(&self, records: &[Record]) -> Option<NodeId> {
        let (mut activities, mut renames) = (self.activities.borrow_mut(), None);
        for record in records {
            let kind = record.kind;
            if kind == FsyncDone::KIND || kind == DirSynced::KIND {
                activities[record.node.index()].steps += 1;
            } else if let Some(SnapshotReceived { index, len }) = record.get() {
                let (server, now) = (&mut activities[record.node.index()], (record.incarnation, index, len));
                self.new_chunks.update(|count| count + u64::from(now > server.received));
                (server.steps, server.received) = (server.steps + 1, server.received.max(now));
            } else if kind == NameChanged::KIND {
                renames = (record.incarnation > 1).then_some(record.node);
            } else if kind == WriteRefused::KIND {
                activities[record.node.index()].writes_refused += 1;
            } else if kind == Recovered::KIND || kind == LogTruncated::KIND {
                activities[record.node.index()].forget_acknowledgements();
            } else if let Some(Became { role: RoleKind::Leader, term, .. }) = record.get() {
                activities[record.node.index()].led_term = term;
                activities[record.node.index()].forget_acknowledgements();
            } else if let Some(AppendReplySent { match_index, .. }) = record.get() {
                activities[record.node.index()].acknowledged = match_index;
            } else if let Some(SnapshotStored { index, .. }) = record.get() {
                let server = &mut activities[record.node.index()];
                (server.snapshot, server.acknowledged_at_snapshot) = (index, server.acknowledged);
            } else if let Some(CommitAdvanced { index, entry_term, .. }) = record.get() {
                self.commit.set(self.commit.get().max((index, entry_term)));
            } else if let Some(AppendSent { term, to, prev_index, commit_count, .. }) = record.get() {
                let (Activity { steps, probed, .. }, has_entries) =
                    (&mut activities[to as usize], commit_count as u16 > 0);
                if has_entries && (term > probed.0 || term == probed.0 && prev_index < probed.1) {
                    (*steps, *probed) = (*steps + 1, (term, prev_index));
                }
            }
        }
        renames
    }
}

struct SharedJudge(Rc<Model>, Renames);

impl Invariant for SharedJudge {
    fn name(&self) -> &'static str {
        self.0.judge().borrow().name()
    }

    fn concerns(&self, kind: Kind) -> bool {
        kind == SnapshotReceived::KIND || kind == WriteRefused::KIND || self.0.judge().borrow().concerns(kind)
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        self.0.judge().borrow_mut().observe(view, found);
        if let Some(node) = self.0.note_activities(view.fresh())
            && self.0.cluster().servers().iter().any(|server| server.node() == node && server.recovering())
        {
            self.1.check(node, &view.device(), found);
        }
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        self.0.judge().borrow_mut().finish(view, found);
    }
}
