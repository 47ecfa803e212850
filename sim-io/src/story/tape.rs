//! Tape: everything that a story is made of.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use sim_ordered::OrderedMap;
use sim_runtime::event::Event;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::trace::{Kind, Record};
use sim_runtime::verdict::Findings;
use sim_runtime::{NodeId, World};
use sim_world::nemesis::CustomFaults;
use sim_world::net::Contents;
use sim_world::records::FaultDetails;

use crate::fs::Disks;
use crate::nemesis::Entry;
use crate::net::Net;
use crate::plan;
use crate::records::{FaultBegan, FaultEnded};

/// What a run left.
#[derive(Clone, Debug, Default)]
pub struct Tape {
    /// All records: their places are their ordinals.
    pub records: Vec<Record>,
    /// All `tracing` events.
    pub events: Vec<Event>,
    /// All that was sent.
    pub contents: Contents,
    /// The last parts of paths, by the hash of the path.
    pub(crate) file_names: BTreeMap<u64, String>,
    /// The faults as they took effect: when, and which nodes.
    pub faults: Vec<Entry>,
}

impl Tape {
    /// The event that was captured with this record, if it is the record of one.
    pub fn event(&self, record: u64) -> Option<&Event> {
        let at = self.events.binary_search_by_key(&record, |event| event.record);
        at.ok().map(|at| &self.events[at])
    }

    /// A sentence for each fault, by its id.
    pub(super) fn fault_sentences(&self, name: impl Fn(NodeId) -> String) -> BTreeMap<u64, String> {
        let lasted_us = self.fault_durations_us();
        // The end of all faults cuts some short.
        let at_most =
            |id: u64, planned_us: u64| lasted_us.get(&id).map_or(planned_us, |us| planned_us.min(*us));
        let built_in = self.faults.iter().filter_map(|fault| {
            let fault = Entry { lasts_us: at_most(fault.id.into(), fault.lasts_us), ..fault.clone() };
            Some((fault.id.into(), plan::describe(&fault, &name)?))
        });
        let custom = self.contents.custom_faults.iter().map(|fault| {
            let fault = FaultDetails { lasts_us: at_most(fault.id, fault.lasts_us), ..fault.clone() };
            (fault.id, plan::describe_custom(&fault, &name))
        });
        built_in.chain(custom).collect()
    }

    /// How long each fault that has ended lasted, by its id.
    fn fault_durations_us(&self) -> OrderedMap<u64, u64> {
        let (mut began_ns, mut lasted_us) = (OrderedMap::new(), OrderedMap::new());
        for record in &self.records {
            if let Some(FaultBegan { id, .. }) = record.get() {
                began_ns.insert(id, record.time_ns);
            } else if let Some(FaultEnded { id, .. }) = record.get()
                && let Some(began_ns) = began_ns.get(&id)
            {
                lasted_us.insert(id, (record.time_ns - began_ns).div_ceil(1_000));
            }
        }
        lasted_us
    }
}

/// Records a run. The world must keep its trace (`Options::keep_trace`).
#[derive(Clone, Debug, Default)]
pub struct Recording(Rc<RefCell<Tape>>);

impl Recording {
    /// Records `world`, which has not run yet.
    pub fn start(world: &mut World) -> Self {
        let recording = Self::default();
        world.handle().device::<Net>().keep_contents();
        world.handle().device::<Disks>().keep_names();
        world.handle().device::<Disks>().keep_details();
        world.attach(recording.clone());
        recording
    }

    /// The tape, once the run is over; with the faults as they struck, which [`sim_world::nemesis::run`] returns.
    pub(crate) fn into_tape(self, faults: Vec<Entry>) -> Tape {
        Tape { faults, ..self.0.take() }
    }
}

impl Invariant for Recording {
    fn name(&self) -> &'static str {
        "story"
    }

    fn concerns(&self, _kind: Kind) -> bool {
        false
    }

    fn observe(&mut self, _view: &View<'_>, _found: &mut Findings) {}

    fn finish(&mut self, view: &View<'_>, _found: &mut Findings) {
        let (first, records) = view.held();
        assert_eq!(first, 0, "a run whose story is told keeps its trace");

        let secrets = sim_runtime::secrets::current();
        let mut events = view.events(&mut Cursor::default()).to_vec();
        events.iter_mut().for_each(|event| event.mask(&secrets));

        let mut contents = view.device::<Net>().take_contents();
        contents.custom_faults = view.device::<CustomFaults>().begun();
        contents.disks = view.device::<Disks>().take_details();
        let threads = &view.device::<CustomFaults>().thread_log;
        (contents.census, contents.steps) = (threads.census.take(), threads.steps.take());
        contents.mask_secrets();
        let file_names = view.device::<Disks>().take_names();
        self.0.replace(Tape { records: records.to_vec(), events, contents, file_names, faults: Vec::new() });
    }
}
