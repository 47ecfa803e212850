//! A fault: a server is killed, and some of its files are gone when it starts again, as after a cleanup or a partial restore.
//!
//! It strikes only servers that can also lose their whole disks. These are a minority, and may halt.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::time::Duration;

use raft_async::disk::hard_state::FILE_BYTES;
use raft_async::disk::image::HARD_STATE_FILE;
use raft_async::disk::wal::segment_number;
use raft_async::moments;
use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::simulation::{Draws, Run};
use sim_io::{ActiveFault, CustomFault, FaultName, fs};
use sim_runtime::probe::is_window_open;
use sim_runtime::{Handle, NodeId};

use super::model::Model;
use super::parameters::{Node, Parameters, RaftTimeline};

const LOST_FILES: FaultName = FaultName::new("lost files");

/// The parameter: a position in [`Loss::ALL`].
const WHICH: &str = "which";

#[derive(Copy, Clone)]
enum Loss {
    LastSegment,
    AllSegments,
    AllButHardState,
    /// The file is still there, and full of zeros.
    ContentsOfHardState,
}

impl Loss {
    const ALL: [Self; 4] =
        [Self::LastSegment, Self::AllSegments, Self::AllButHardState, Self::ContentsOfHardState];

    fn of(fault: &ActiveFault) -> Self {
        Self::ALL[fault.value(WHICH) as usize]
    }
}

/// The servers that have not started since they were struck.
#[derive(Default)]
struct Struck(RefCell<BTreeMap<NodeId, Loss>>);

pub(super) fn definition() -> CustomFault<Parameters> {
    CustomFault::new(LOST_FILES)
        .weight(0)
        .parameter(WHICH, 0..=Loss::ALL.len() as u64 - 1)
        .only_on(may_strike)
        .on_begin(|run: &Run<Parameters>, fault| {
            Handle::current().kill(fault.node, fault.id);
            run.shared::<Struck>().0.borrow_mut().insert(fault.node, Loss::of(fault));
        })
        .on_end(|run, fault| {
            let world = Handle::current();
            if !world.is_up(fault.node) && run.shared::<Struck>().0.borrow().contains_key(&fault.node) {
                world.boot(fault.node);
            }
        })
        .describe(|fault| {
            let files = match Loss::of(fault) {
                Loss::LastSegment => "the last file of its log",
                Loss::AllSegments => "the files of its log",
                Loss::AllButHardState => "all files but that of term and vote",
                Loss::ContentsOfHardState => "the contents of its file of term and vote",
            };
            format!("loses {files}, and is down")
        })
}

/// No server can tell the loss of a file that it was just creating from a crash before that.
fn may_strike(run: &Run<Parameters>, node: NodeId) -> bool {
    let (world, model) = (Handle::current(), run.shared::<Model>());
    let cluster = model.cluster();
    let runs = cluster
        .place(node)
        .map(|at| cluster.server(at))
        .is_some_and(|server| server.up && !server.recovering());
    let creates_file = [moments::SEGMENT_CREATED, moments::SNAPSHOT_WRITTEN, moments::LOG_CUT];
    run.config().bad_disks.get(&node).is_some_and(|disk| disk.lost_with_power)
        && runs
        && !creates_file.into_iter().any(|window| is_window_open(&world, node, window))
}

pub(super) fn draw(draws: &Draws, timeline: &mut RaftTimeline) {
    let config = timeline.config.clone();
    for (node, _) in config.bad_disks.iter().filter(|(_, disk)| disk.lost_with_power) {
        let mut stream = draws.stream(&format!("lost files of {node}"));
        if stream.chance(600_000) {
            let when = When::At { at_ns: stream.below(timeline.plan.heal_at_ns.max(1)) };
            let lasts = Duration::from_millis(stream.range(1, 4 * config.timeout_ms));
            PlannedCustomFault::new(LOST_FILES, when, Target::Nodes(vec![*node]), lasts)
                .with(WHICH, stream.below(Loss::ALL.len() as u64))
                .add_to(timeline);
        }
    }
}

/// Removes the files that this server has lost while it was down.
pub(super) async fn remove(me: &Node) -> io::Result<()> {
    let Some(loss) = me.shared::<Struck>().0.borrow_mut().remove(&me.id) else { return Ok(()) };
    let dir = &me.parameters().raft.dir;
    let mut files = fs::read_dir(dir).await?;
    let number = |file: &fs::DirEntry| segment_number(&file.file_name().to_string_lossy());
    let last = files.iter().filter_map(number).max();
    files.retain(|file| match loss {
        Loss::LastSegment => last.is_some() && number(file) == last,
        Loss::AllSegments => number(file).is_some(),
        Loss::AllButHardState => file.file_name() != HARD_STATE_FILE,
        Loss::ContentsOfHardState => file.file_name() == HARD_STATE_FILE,
    });
    for file in files {
        if matches!(loss, Loss::ContentsOfHardState) {
            let file = fs::OpenOptions::new().write(true).open(file.path()).await?;
            file.write_all_at(&[0; FILE_BYTES as usize], 0).await?;
            file.sync_data().await?;
        } else {
            fs::remove_file(file.path()).await?;
        }
    }
    fs::sync_dir(dir).await
}
