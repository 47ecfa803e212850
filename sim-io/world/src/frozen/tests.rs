//! Random timelines and plans survive the way through the other form.

use sim_runner::scenario::Timeline;
use sim_runtime::NodeId;
use sim_runtime::condition::{Override, Set};
use sim_runtime::export::interned;
use sim_runtime::probe::{Moment, PREMISE_BROKEN, Role};
use sim_runtime::rng::Stream;

use super::{Plan, PlannedCustomFault, PlannedFault, When, custom_entries};
use crate::moments::{MomentAim, MomentKind};
use crate::plan::faults::{Kill, PowerOff};
use crate::plan::{
    Action, Custom, Edit, Entry, FaultName, FullPlan, MomentFault, PROBING, Target, Trigger, Values,
};

const SEEDS: u64 = 500;
const DEPLOY: u32 = 1_000_000_000;

fn target(stream: &mut Stream) -> Target {
    let targets =
        [Target::Hit, Target::AllServers, Target::Role(Role::new("leader")), Target::Nodes(vec![NodeId(2)])];
    stream.pick(&targets).clone()
}

fn node(stream: &mut Stream) -> Option<NodeId> {
    *stream.pick(&[None, Some(NodeId(1))])
}

/// A name that is an automatic moment, in any spelling, or nearly one.
fn moment(stream: &mut Stream) -> Moment {
    let parts: [&[&str]; 4] = [
        &["io: ", "io: ", "io: ", "io:", ""],
        &["write", "synced", "new class", "new class", "fsync"],
        &["", "#", "#0", "#1", "#2", "#2", "#02", "#+3", "#99999999999"],
        &["", "", " ", " /a b", " /log-#", " é"],
    ];
    let name = Moment::new(interned(&parts.map(|part| *stream.pick(part)).concat()));
    *stream.pick(&[name, name, name, PREMISE_BROKEN])
}

fn when(stream: &mut Stream) -> When {
    let after_ns = stream.below(u64::MAX);
    match stream.below(6) {
        0 => When::At { at_ns: after_ns },
        1 => When::Point { name: moment(stream), after_ns, delay_us: stream.below(3) },
        2 => When::Role { role: Role::new("leader"), after_ns },
        _ => When::Window {
            name: moment(stream),
            node: node(stream),
            after_ns,
            fraction_per_mille: *stream.pick(&[0, 0, 7]),
        },
    }
}

/// Also with faults that no simulation accepts.
fn timeline(stream: &mut Stream) -> Timeline<(), Plan> {
    let plan = Plan {
        servers: 3,
        clients: 2,
        take_turns: stream.chance(500_000),
        ..Plan::none(stream.below(1_000))
    };
    let condition = Override {
        condition: "custom fault rate".to_owned(),
        key: None,
        from_ns: 0,
        to_ns: 1,
        set: Set::Disabled,
    };
    let mut timeline = Timeline { seed: 1, config: (), plan, overrides: vec![condition] };
    for _ in 0..stream.below(12) {
        let id = *stream.pick(&[0, 7, DEPLOY - 1, DEPLOY, DEPLOY + 999_999, DEPLOY + 1_000_000]);
        let (when, target, lasts_us) = (when(stream), target(stream), stream.below(1_000));
        match stream.below(4) {
            0 => PlannedFault { id, when, what: Kill { target }.into(), lasts_us }.add_to(&mut timeline),
            1 => PlannedFault { id, when, what: PowerOff { target }.into(), lasts_us }.add_to(&mut timeline),
            _ => {
                let names =
                    ["moment: caller gone", "moment: slow sync", "moment: other", "probing", "cache miss"];
                let (name, mut values) = (FaultName::new(stream.pick::<&str>(&names)), Values::new());
                for _ in 0..stream.below(3) {
                    values.insert(stream.pick(&["caller", "caller", "size"]).to_string(), stream.below(10));
                }
                PlannedCustomFault { id, name, when, target, values, lasts_us }.add_to(&mut timeline);
            }
        }
    }
    timeline
}

fn entry(stream: &mut Stream) -> Entry {
    let (nth, node, target) = (stream.range(1, 3) as u32, node(stream), target(stream));
    let aim = MomentAim {
        kind: *stream.pick(&MomentKind::ALL),
        nth,
        object: stream.pick::<&str>(&["udp", "/a b#"]),
    };
    let triggers = [
        Trigger::Time,
        Trigger::Window { name: Moment::new("fsync"), node, fraction_per_mille: nth },
        Trigger::Point { name: Moment::new("io: write /a"), delay_us: 5 },
        Trigger::Premise { delay_us: 5 },
        Trigger::Role(Role::new("leader")),
        Trigger::Call { aim, node, spelling: None },
        Trigger::Class { nth, node, spelling: None },
    ];
    let values = Values::from([("size".to_owned(), 3)]);
    let (id, action) = match stream.below(6) {
        0 => (1, Action::built_in(Kill { target })),
        1 => (DEPLOY, Action::GracefulStop(target)),
        2 => (1, Action::AtMoment(*stream.pick(&MomentFault::ALL), target)),
        3 => (1, Action::AtMoment(MomentFault::CallerGone { nth: Some(stream.below(8)) }, target)),
        4 => (1, Action::Probing(target)),
        _ => (1, Action::Custom(Custom { name: FaultName::new("cache miss"), target, values })),
    };
    Entry {
        id,
        from_ns: stream.below(u64::MAX),
        trigger: *stream.pick(&triggers),
        action,
        lasts_us: stream.below(1_000),
    }
}

#[test]
fn a_timeline_is_unchanged_by_the_way_through_the_working_plan() {
    let mut triggers = Vec::new();
    for seed in 1..=SEEDS {
        let timeline = timeline(&mut Stream::derive(seed, "timeline"));
        let plan = FullPlan::of(&timeline);
        triggers.extend(plan.faults.iter().map(|fault| fault.trigger));
        assert_eq!(plan.put_in(&timeline), timeline, "seed {seed}");
    }
    let is_respelled = |trigger: &Trigger| matches!(trigger, Trigger::Call { spelling: Some(_), .. });
    assert!(triggers.iter().any(is_respelled));
    assert!(triggers.iter().any(|trigger| matches!(trigger, Trigger::Class { spelling: None, .. })));
    assert!(!triggers.iter().any(|trigger| {
        matches!(trigger, Trigger::Class { nth: 0, .. } | Trigger::Call { aim: MomentAim { nth: 0, .. }, .. })
    }));
}

#[test]
fn an_entry_is_unchanged_by_the_way_through_a_timeline_or_a_recipe() {
    for seed in 1..=SEEDS {
        let entry = entry(&mut Stream::derive(seed, "entry"));
        let plan = FullPlan { faults: vec![entry.clone()], ..FullPlan::default() };
        assert_eq!(FullPlan::of(&plan.clone().into_timeline(seed, ())), plan, "seed {seed}");
        let edit = Edit::Insert(entry);
        assert_eq!(Edit::of_json(&edit.clone().into_json()), Some(edit), "seed {seed}");
    }
}

#[test]
fn a_recipe_has_the_released_form() {
    let json = r#"{"insert": {"id": 0, "lasts_us": 9, "what": {"custom": {"name": "probing", "target": "hit", "values": {}}},
        "when": {"window": {"name": "io: write#2 /log", "node": 1, "after_ns": 5, "fraction_per_mille": 0}}}}"#;
    let json = serde_json::from_str(json).expect("it is JSON");
    let trigger = Trigger::call(MomentAim { kind: MomentKind::Write, nth: 2, object: "/log" }, NodeId(1));
    let edit =
        Edit::Insert(Entry { id: 0, from_ns: 5, trigger, action: Action::Probing(Target::Hit), lasts_us: 9 });
    assert_eq!(Edit::of_json(&json), Some(edit.clone()));
    assert_eq!(edit.into_json(), json);
}

#[test]
fn invalid_values_of_a_reserved_fault_are_named() {
    let refusal = |name: FaultName, parameter: &str, value| {
        let mut timeline = FullPlan::default().into_timeline(1, ());
        let fault = PlannedCustomFault::new(name, When::At { at_ns: 0 }, Target::Hit, Default::default());
        fault.with(parameter, value).add_to(&mut timeline);
        custom_entries(&timeline.overrides).find_map(Result::err)
    };
    let (gone, lost) = (MomentFault::CALLER_GONE.name(), MomentFault::Lost.name());
    assert_eq!(refusal(gone, "caller", 7), None);
    assert_eq!(
        refusal(gone, "caller", 8).as_deref(),
        Some("fault 1: parameter `caller` of `moment: caller gone` is 8: must be in 0..=7")
    );
    assert_eq!(
        refusal(lost, "caller", 0).as_deref(),
        Some("fault 1: `moment: message lost` has no parameter `caller`")
    );
    // A simulation without probes may define a fault with this name.
    assert_eq!(refusal(PROBING, "depth", 1), None);
}
