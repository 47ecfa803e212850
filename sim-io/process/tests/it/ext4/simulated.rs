//! What a power loss leaves of a simulated disk. The calls go to its inodes, which is far quicker than a node process.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::io;

use sim_io::fs::{DiskConfig, Disks};
use sim_runtime::{NodeId, Options, Owner, World, time};
use sim_world::fs::inodes::{Inode, Medium, SyncScope};

use super::calls::Call::{self, *};
use super::calls::{Name, PAGE};
use super::state::State;

/// The kinds of disk.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Kind {
    Ext4,
    Posix,
}

fn find(path: &str) -> Inode {
    let names = path.split_terminator('/');
    names.fold(Inode::root(Medium::Disk), |folder, name| folder.child(name.as_ref()).expect("it exists"))
}

fn place(path: Name) -> (Inode, &'static OsStr) {
    let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
    (find(folder), name.as_ref())
}

async fn call(call: Call) -> io::Result<()> {
    match call {
        Create(path) | MakeFolder(path) => {
            let (folder, name) = place(path);
            folder.create(name, call == MakeFolder(path))?;
        }
        Rename(from, to) => {
            let ((folder, name), (target, new_name)) = (place(from), place(to));
            folder.rename(name, &target, new_name)?;
        }
        Link(from, to) => place(to).0.link(place(to).1, &find(from))?,
        Remove(path) => place(path).0.remove(place(path).1)?,
        Chmod(path) => find(path).note_changed(),
        Close(path) => find(path).note_closed(),
        Write(path, at, len, byte) => _ = find(path).write_at(&vec![byte; len as usize], at)?,
        SetLen(path, len) => find(path).set_len(len)?,
        Reserve(path, end, keeps_len) => {
            find(path).reserve(0..end)?;
            if !keeps_len {
                find(path).set_len(end)?;
            }
        }
        WriteBack(path, first, end) => {
            find(path).write_back(&(first * PAGE..end * PAGE), false);
            find(path).wait_for_write_back();
        }
        Wait(path) => find(path).wait_for_write_back(),
        Fsync(path) | Fdatasync(path) => find(path).sync(SyncScope::Inode, call == Fsync(path)).await?,
        SyncAll => find("").sync(SyncScope::FileSystem, true).await?,
        Sleep(duration) => time::sleep(duration).await,
    }
    Ok(())
}

fn after(kind: Kind, calls: Vec<Call>, seed: u64) -> State {
    const NODE: NodeId = NodeId(1);
    let mut world =
        World::new(seed, Options { hold_per_million: 0, long_hold_per_million: 0, ..Options::default() });
    let handle = world.handle();
    handle.add_node("n1", std::future::pending::<()>);
    handle.boot(NODE);
    let disks = handle.device::<Disks>();
    let journalled = kind == Kind::Ext4;
    disks.configure(DiskConfig {
        journalled,
        fsync_min_us: 400,
        fsync_max_us: 1_200,
        ..DiskConfig::default()
    });
    let program = async move {
        for each in calls {
            call(each).await.unwrap_or_else(|error| panic!("{each:?}: {error}"));
        }
    };
    let state = world.run(async move {
        let owner = Owner { node: NODE, incarnation: handle.incarnation(NODE) };
        handle.spawn_on(owner, "calls", 0, program).await.expect("the node is up");
        handle.power_off(&[NODE], 1);
        State::from(disks.visible_image(NODE))
    });
    state.unwrap_or_else(|| panic!("seed {seed}: {:?}", world.report().findings.failures))
}

/// The states that a disk leaves after some calls, as far as seeds have been run.
pub struct Sampled {
    kind: Kind,
    calls: Vec<Call>,
    seeds: u64,
    pub states: BTreeSet<State>,
}

impl Sampled {
    pub fn new(kind: Kind, calls: &[Call], seeds: u64) -> Self {
        let mut sampled = Self { kind, calls: calls.to_vec(), seeds: 0, states: BTreeSet::new() };
        sampled.finds(seeds, |_| false);
        sampled
    }

    /// Whether one of the first `seeds` seeds leaves a `wanted` state.
    pub fn finds(&mut self, seeds: u64, wanted: impl Fn(&State) -> bool) -> bool {
        let mut is_found = self.states.iter().any(&wanted);
        while !is_found && self.seeds < seeds {
            self.seeds += 1;
            let state = after(self.kind, self.calls.clone(), self.seeds);
            is_found = wanted(&state);
            self.states.insert(state);
        }
        is_found
    }
}
