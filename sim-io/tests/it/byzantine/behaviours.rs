//! Each behaviour, scripted for n1 from 50 ms to 150 ms. n1 sends one message to n2 and n3 at 10, 100 and 300 ms.

use std::cell::RefCell;
use std::io;

use sim_io::byzantine::{
    Adversary, Behaviour, Forger, Key, Lie, Signature, Signer, Socket, Traitors, Transcript,
};
use sim_io::fs::{self, Disks};
use sim_io::nemesis::faults::Kill;
use sim_io::nemesis::{PlannedCustomFault, PlannedFault, Target, When};
use sim_io::net::NetConfig;
use sim_io::probe::{self, Moment};
use sim_io::runtime::{Handle, node};
use sim_io::time::{Duration, sleep};
use sim_io::{Node, NodeId, Scenario, Simulation};

const N1: NodeId = NodeId(1);

/// What each node has noted.
type Notes = RefCell<Vec<(NodeId, String)>>;

fn note(me: &Node, text: impl Into<String>) {
    me.shared::<Notes>().borrow_mut().push((node::id(), text.into()));
}

/// Waits until that time; false if it has passed.
async fn reaches(ms: u64) -> bool {
    let Some(left_ns) = (ms * 1_000_000).checked_sub(Handle::current().now_ns()) else { return false };
    sleep(Duration::from_nanos(left_ns)).await;
    true
}

struct NamesTheLie;

impl Forger for NamesTheLie {
    fn forge(&self, lie: Lie, message: &[u8], _seen: &Transcript) -> Vec<Vec<u8>> {
        // Each endorsement is a new message.
        let subject = if lie == Lie::Endorsement { message } else { &[] };
        vec![[format!("{lie:?}").as_bytes(), subject].concat()]
    }
}

async fn talker(me: Node) -> io::Result<()> {
    let socket = Socket::bind(&me, 1).await?.with_forger(NamesTheLie);
    for (ms, text) in [(10, "a"), (100, if node::id() == me.id { "b" } else { "twin" }), (300, "c")] {
        if me.id == N1 && reaches(ms).await {
            socket.send(&[NodeId(2), NodeId(3)], text.as_bytes())?;
        }
    }
    loop {
        let (message, from) = socket.recv().await?;
        let sender = if from == N1 { String::new() } else { format!("{from}:") };
        note(&me, sender + &String::from_utf8_lossy(&message));
    }
}

fn on(node: u16, behaviour: Behaviour) -> PlannedCustomFault {
    let (when, target) = (When::At { at_ns: 50_000_000 }, Target::Nodes(vec![NodeId(node)]));
    PlannedCustomFault::new(behaviour.name(), when, target, Duration::from_millis(100))
}

/// The notes of three processes and a twin.
fn notes<F: Future<Output = io::Result<()>> + 'static>(
    program: fn(Node) -> F,
    behaviours: &[PlannedCustomFault],
    faults: &[PlannedFault],
) -> [String; 4] {
    let simulation = Simulation::new("scene")
        .processes(3, program)
        .network(NetConfig::reliable())
        .configure(|config| config.long_hold_per_million = 0)
        .duration(Duration::from_millis(400))
        .traitors(Traitors::up_to(1).only(&[]));
    let mut timeline = simulation.timeline(1);
    faults.iter().for_each(|fault| timeline.plan.add(fault.clone()));
    behaviours.iter().for_each(|fault| fault.clone().add_to(&mut timeline));
    simulation.record(&timeline, |recorded| {
        assert_eq!(recorded.report.findings.first(), None);
        let notes = recorded.run.shared::<Notes>().take();
        let of = |id| notes.iter().filter(move |(node, _)| node.0 == id).map(|(_, text)| text.as_str());
        [1, 2, 3, 4].map(|id| of(id).collect::<Vec<_>>().join(" "))
    })
}

fn heard(behaviour: PlannedCustomFault) -> [String; 2] {
    let [_, n2, n3, _] = notes(talker, &[behaviour], &[]);
    [n2, n3]
}

#[test]
fn silence_and_withholding_drop_or_delay_messages() {
    assert_eq!(heard(on(1, Behaviour::Silence)), ["a c", "a c"]);
    let withholding = on(1, Behaviour::Withholding).with("group", 0b010);
    assert_eq!(heard(withholding.clone()), ["a c", "a b c"]);
    assert_eq!(heard(withholding.with("late", 3)), ["a b c", "a b c"]);
}

#[test]
fn the_forger_is_asked_only_during_the_fault() {
    for (fault, lie) in [
        (on(1, Behaviour::OldCertificates).with("back", 2), Lie::OldCertificate { back: 2 }),
        (on(1, Behaviour::ChangedMessages).with("choice", 9), Lie::Changed { choice: 9 }),
        (on(1, Behaviour::FarViews).with("ahead_bits", 64), Lie::FarView { ahead: u64::MAX }),
    ] {
        assert_eq!(heard(fault), [format!("a {lie:?} c"), format!("a {lie:?} c")]);
    }
}

#[test]
fn an_endorsement_is_not_endorsed() {
    assert_eq!(heard(on(2, Behaviour::SigningEverything))[1].matches("n2:Endorsement").count(), 1);
}

#[test]
fn equivocation_tells_the_group_something_else() {
    let fault = on(1, Behaviour::Equivocation).with("group", 0b100);
    assert_eq!(heard(fault.clone()), ["a b c", "a Conflicting c"]);
    assert_eq!(heard(fault.with("both", 3)), ["a b Conflicting c", "a Conflicting b c"]);
}

#[test]
fn a_replay_repeats_the_messages_of_others_under_its_own_name() {
    let [_, n3] = heard(on(2, Behaviour::Replay));
    assert!(n3.starts_with("a n2:a") && n3.ends_with(" c"), "{n3}");
}

#[test]
fn a_twin_speaks_as_the_original() {
    let twins = on(1, Behaviour::Twins).with("group", 0b100);
    assert_eq!(heard(twins.clone().with("separation", 1)), ["a b c", "a twin c"]);
    assert!(heard(twins).iter().all(|heard| heard == "a b twin c" || heard == "a twin b c"));
}

#[test]
fn a_behaviour_beyond_the_number_of_traitors_has_no_effect() {
    let mut earlier = on(3, Behaviour::Silence);
    (earlier.when, earlier.lasts_us) = (When::At { at_ns: 1 }, 1);
    assert_eq!(notes(talker, &[earlier, on(1, Behaviour::Silence)], &[])[1], "a b c");
}

const TWIN_STARTED: Moment = Moment::new("twin started");

/// Notes its file at each start. Writes it at 10 ms and 100 ms, by another name.
async fn writer(me: Node) -> io::Result<()> {
    let _socket = Socket::bind(&me, 1).await?;
    if node::id() != me.id {
        probe::point(TWIN_STARTED);
        assert!(!Adversary::of(&me).is_honest(node::id()));
        assert_eq!(Key::own(&me).identity(), me.id);
    }
    if me.incarnation == 1 {
        fs::create_dir("data").await?;
        fs::write("data/file", "empty").await?;
        fs::hard_link("data/file", "link").await?;
    }
    let disks = Handle::current().device::<Disks>();
    let is_durable = disks.durable_image(node::id()) == disks.visible_image(node::id());
    note(&me, fs::read_to_string("data/file").await? + if is_durable { "(durable)" } else { "" });
    for (ms, text) in [(10, "old"), (100, "new")] {
        if reaches(ms).await {
            fs::write("link", text).await?;
            note(&me, fs::read_to_string("data/file").await?);
        }
    }
    std::future::pending().await
}

#[test]
fn an_old_disk_loses_the_writes_of_the_interval() {
    assert_eq!(notes(writer, &[on(1, Behaviour::OldDisk)], &[])[0], "empty old new old(durable)");
}

#[test]
fn a_twin_has_a_copy_of_the_disk_and_faults_that_aim_at_it_strike_the_original() {
    let when = When::Point { name: TWIN_STARTED, after_ns: 0, delay_us: 10 };
    let kill = PlannedFault { id: 1, when, what: Kill { target: Target::Hit }.into(), lasts_us: 200_000 };
    let [original, _, _, twin] = notes(writer, &[on(1, Behaviour::Twins)], &[kill]);
    assert_eq!([original, twin], ["empty old old", "old(durable) new"]);
}

#[test]
fn a_signature_holds_for_one_identity_and_one_statement() {
    async fn signer(mut me: Node) -> io::Result<()> {
        // This must not give it another key.
        me.id = N1;
        let key = Key::own(&me);
        let signature: Signature = serde_json::from_value(serde_json::to_value(key.sign(b"yes"))?)?;
        assert!(!key.verify(node::id(), b"no", &signature));
        let signers = me.processes().into_iter().filter(|node| key.verify(*node, b"yes", &signature));
        signers.for_each(|signer| note(&me, signer.to_string()));
        Ok(())
    }
    assert_eq!(notes(signer, &[], &[]), ["n1", "n2", "n3", ""]);
}
