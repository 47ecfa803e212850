//! Random timelines and entries survive being written and read.

use serde::Serialize;
use serde::de::DeserializeOwned;
use sim_runner::scenario::Timeline;
use sim_runtime::NodeId;
use sim_runtime::condition::{Override, Set};
use sim_runtime::export::interned;
use sim_runtime::probe::{Moment, PREMISE_BROKEN, Role};
use sim_runtime::rng::Stream;

use super::{PlannedCustomFault, PlannedFault, When, move_faults_to_plan};
use crate::draw::PlanEdit;
use crate::moments::{MomentAim, MomentKind};
use crate::plan::faults::{Kill, PowerOff};
use crate::plan::{
    Action, Custom, CustomKind, Entry, FaultName, MomentFault, PROBING, Plan, Table, Target, Trigger, Values,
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
        heal_at_ns: stream.below(1_000),
        ..Plan::default()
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
        Trigger::Call { aim, node },
        Trigger::Class { nth, node },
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

fn through_json<T: Serialize + DeserializeOwned>(value: &T) -> T {
    serde_json::from_str(&serde_json::to_string(value).expect("plain data")).expect("it was written so")
}

/// As a timeline file has them: in a list of their own.
fn with_custom_faults_apart(timeline: &Timeline<(), Plan>) -> Timeline<(), Plan> {
    let mut written = timeline.clone();
    let custom = PlannedCustomFault::take_from(&mut written);
    let mut read = through_json(&written);
    through_json(&custom).into_iter().for_each(|fault| fault.add_to(&mut read));
    read
}

#[test]
fn a_timeline_is_unchanged_by_being_written_and_read() {
    let mut triggers = Vec::new();
    for seed in 1..=SEEDS {
        let timeline = timeline(&mut Stream::derive(seed, "timeline"));
        triggers.extend(timeline.plan.faults.iter().map(|fault| fault.trigger));
        assert_eq!(through_json(&timeline), timeline, "seed {seed}");
        assert_eq!(with_custom_faults_apart(&timeline), timeline, "seed {seed}");
    }
    assert!(triggers.iter().any(|trigger| matches!(trigger, Trigger::Call { .. })));
    assert!(triggers.iter().any(|trigger| matches!(trigger, Trigger::Class { .. })));
    assert!(!triggers.iter().any(|trigger| {
        matches!(trigger, Trigger::Class { nth: 0, .. } | Trigger::Call { aim: MomentAim { nth: 0, .. }, .. })
    }));
}

#[test]
fn an_entry_is_unchanged_by_the_way_through_a_timeline_or_a_recipe() {
    for seed in 1..=SEEDS {
        let entry = entry(&mut Stream::derive(seed, "entry"));
        let plan = Plan { faults: vec![entry.clone()], ..Plan::default() };
        let timeline = Timeline { seed, config: (), plan, overrides: Vec::new() };
        assert_eq!(with_custom_faults_apart(&timeline), timeline, "seed {seed}");
        let edit = PlanEdit::Insert(entry);
        assert_eq!(through_json(&edit), edit, "seed {seed}");
    }
}

#[test]
fn custom_faults_among_the_overrides_move_to_the_plan() {
    let as_override = |json: &str| {
        let condition = format!("custom fault {json}");
        Override { condition, key: None, from_ns: 0, to_ns: u64::MAX, set: Set::Bits(0) }
    };
    for seed in 1..=SEEDS {
        let timeline = timeline(&mut Stream::derive(seed, "timeline"));
        let mut old = timeline.clone();
        let custom = PlannedCustomFault::take_from(&mut old);
        let texts = custom.iter().map(|fault| serde_json::to_string(fault).expect("plain data"));
        old.overrides.splice(..0, texts.map(|json| as_override(&json)));

        move_faults_to_plan(&mut old).expect("they are valid");
        assert_eq!(old, timeline, "seed {seed}");

        old.overrides.push(as_override("{}"));
        assert!(move_faults_to_plan(&mut old).is_err(), "a damaged fault is never dropped");
    }
}

#[test]
fn a_mistake_in_a_fault_is_named() {
    let refusal = |what: &str| {
        let json = format!(r#"{{"id": 1, "when": {{"at": {{"at_ns": 0}}}}, "what": {what}, "lasts_us": 1}}"#);
        serde_json::from_str::<Entry>(&json).expect_err("it is invalid").to_string()
    };
    assert!(refusal(r#"{"kil": {"target": "hit"}}"#).contains("unknown variant `kil`"));
    assert!(refusal(r#"{"custom": {"target": "hit"}}"#).contains("missing field `name`"));
}

#[test]
fn a_recipe_has_the_released_form() {
    let json = r#"{"insert": {"id": 0, "lasts_us": 9, "what": {"custom": {"name": "probing", "target": "hit", "values": {}}},
        "when": {"window": {"name": "io: write#2 /log", "node": 1, "after_ns": 5, "fraction_per_mille": 0}}}}"#;
    let json: serde_json::Value = serde_json::from_str(json).expect("it is JSON");
    let trigger = Trigger::call(MomentAim { kind: MomentKind::Write, nth: 2, object: "/log" }, NodeId(1));
    let edit = PlanEdit::Insert(Entry {
        id: 0,
        from_ns: 5,
        trigger,
        action: Action::Probing(Target::Hit),
        lasts_us: 9,
    });
    assert_eq!(serde_json::json!(edit), json);
    assert_eq!(serde_json::from_value::<PlanEdit>(json).expect("it is an edit"), edit);
}

#[test]
fn invalid_values_of_a_reserved_fault_are_named() {
    let refusal = |name: FaultName, parameter: &str, value| {
        let mut table = Table::default();
        let mut own = CustomKind::new(PROBING);
        own.parameters.insert("depth".to_owned(), 0..=1);
        table.add(own);

        let fault = PlannedCustomFault::new(name, When::At { at_ns: 0 }, Target::Hit, Default::default());
        table.check(&Entry::from(fault.with(parameter, value)).action).err()
    };
    let (gone, lost) = (MomentFault::CALLER_GONE.name(), MomentFault::Lost.name());
    assert_eq!(refusal(gone, "caller", 7), None);
    assert_eq!(
        refusal(gone, "caller", 8).as_deref(),
        Some("parameter `caller` of `moment: caller gone` is 8: must be in 0..=7")
    );
    assert_eq!(
        refusal(lost, "caller", 0).as_deref(),
        Some("`moment: message lost` has no parameter `caller`")
    );
    // A simulation without probes may define a fault with this name.
    assert_eq!(refusal(PROBING, "depth", 1), None);
}
