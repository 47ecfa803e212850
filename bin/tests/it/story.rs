//! Stories of Raft: one to the letter, and what holds of all.

use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use raft_async::Planted;
use raft_async::mutant::Mutant;
use raft_simulation::{Profile, Raft, RaftTimeline};
use sim_io::nemesis::faults::Kill;
use sim_io::nemesis::{PlannedFault, Target, When};
use sim_io::story::{Limit, Story, Style};
use sim_runner::scenario::Scenario;
use sim_runtime::NodeId;
use sim_runtime::verdict::RunReport;

/// Three servers that keep their votes in memory only and are killed once; a client that does nothing.
fn forgetful() -> RaftTimeline {
    let mutant = Mutant::all().find(|mutant| mutant.name() == "unpersisted_vote").expect("it is planted");
    let raft = Raft {
        planted: Planted::one(mutant),
        servers: Some(3),
        clients: Some(1),
        duration_ms: Some(600),
        ..Raft::of(Profile::Reference)
    };
    let mut timeline = raft.simulation().timeline(1);
    timeline.config.operations = 0;
    timeline.plan.faults.retain(|fault| !fault.action.is_built_in());
    timeline.plan.add(PlannedFault {
        id: 1,
        when: When::At { at_ns: 500_000_000 },
        what: Kill { target: Target::Nodes((1..=3).map(NodeId).collect()) }.into(),
        lasts_us: 2_000,
    });
    timeline
}

fn tell(timeline: &RaftTimeline) -> (RunReport, Story) {
    Raft::default().simulation().tell(timeline)
}

const SNAPSHOT: &str = include_str!("story.txt");

#[cfg(feature = "mutants")]
#[test]
fn a_story_to_the_letter() {
    // The stacks move with each edit of the Raft.
    let story = tell(&forgetful()).1.to_string();
    let text =
        Vec::from_iter(story.split("\n\n").filter(|part| !part.starts_with("The code behind"))).join("\n\n");
    assert_eq!(text, SNAPSHOT, "the story is now:\n{text}");
}

/// A seed of the reference profile with every kind of message, crashes and an unlucky client.
fn busy() -> (RunReport, Story) {
    tell(&Raft::of(Profile::Reference).simulation().timeline(4))
}

#[test]
fn everything_is_a_line_a_record_and_fits_the_screen() {
    let (report, story) = busy();
    let brief = story.lines(Limit::default(), Style::default());
    let all = story.lines(Limit { all: true, ..Limit::default() }, Style::default());
    assert!(brief.len() <= 60 && all.len() as u64 > report.records, "{} and {}", brief.len(), all.len());
    let too_wide = |line: &&String| line.chars().count() > 100 || line.contains('\x1b');
    assert_eq!(all.iter().chain(&brief).find(too_wide), None);
    assert_eq!(story.plain_lines().len() as u64, report.records);
    for what in [
        "RequestVote t",
        "AppendEntries t",
        "AppendReply t",
        "redirected to n",
        "becomes LEADER",
        "recovers term",
    ] {
        assert!(all.iter().any(|line| line.contains(what)), "{what}");
    }
}

#[test]
fn no_server_has_heard_a_leader_before_the_first_election() {
    let mut timeline =
        Raft { duration_ms: Some(600), ..Raft::of(Profile::Reference) }.simulation().timeline(4);
    let raft = &mut timeline.config.parameters.raft;
    (raft.protect_leader, raft.pre_vote) = (true, true);

    let lines = tell(&timeline).1.plain_lines().join("\n");
    let (before, after) = lines.split_once("becomes LEADER").expect("there is an election");
    assert!(before.contains("a pre-vote, ") && before.contains("ms after its start"), "{before}");
    assert!(!before.contains("a leader") && after.contains("takes a leader to be alive"), "{before}");
}

/// Over streams, messages are found in the bytes as they are in datagrams.
#[test]
fn messages_of_streams_have_meanings() {
    let raft = Raft { transport: Some(raft_async::Transport::Tcp), ..Raft::of(Profile::Reference) };
    let lines = tell(&raft.simulation().timeline(4)).1.plain_lines();
    let count = |what: &str| lines.iter().filter(|line| line.contains(what)).count();
    assert!(count("heartbeat t") > 100 && count("AppendReply t") > 100 && count("vote granted, t") > 0);
    assert_eq!(count("malformed"), 0);
}

/// A correct leader serves a read only after replies that it has asked for since. Others may arrive meanwhile.
#[test]
fn a_read_shows_when_each_reply_was_asked_for() {
    for transport in [raft_async::Transport::Udp, raft_async::Transport::Tcp] {
        let raft =
            Raft { transport: Some(transport), duration_ms: Some(1_500), ..Raft::of(Profile::Reference) };
        let lines = tell(&raft.simulation().timeline(4)).1.plain_lines();
        let reads: Vec<_> = lines.iter().filter(|line| line.contains("serves a read")).collect();
        let is_confirmed = |read: &&&String| read.matches("(asked after the request, at ").count() >= 2;
        assert_eq!(reads.iter().find(|read| !is_confirmed(read)), None, "{transport:?}");
        assert!(
            reads.iter().any(|read| read.contains("(asked before the request, at ")),
            "{transport:?}: {reads:?}"
        );
    }
}

#[test]
fn a_read_by_lease_shows_when_a_quorum_was_asked() {
    let mut timeline =
        Raft { duration_ms: Some(1_500), ..Raft::of(Profile::Reference) }.simulation().timeline(4);
    let raft = &mut timeline.config.parameters.raft;
    (raft.protect_leader, raft.lease_drift_percent) = (true, Some(10));
    let lines = tell(&timeline).1.plain_lines();
    let reads: Vec<_> = lines.iter().filter(|line| line.contains("because of its lease")).collect();
    assert!(!reads.is_empty());
    for read in reads {
        let times = |after| -> Vec<f64> {
            read.split(after).skip(1).filter_map(|rest| rest.split([',', ')']).next()?.parse().ok()).collect()
        };
        let (asked, arrived) = (times("asked at "), times("arrived at "));
        assert!(asked.len() >= 2 && asked.len() == arrived.len(), "{read}");
        assert!(asked.iter().zip(&arrived).all(|(asked, arrived)| asked < arrived), "{read}");
    }
}

/// What a server says of its votes and what arrives, over a run of every record: a vote that is counted was granted.
#[test]
fn causes_lie_before_what_follows_from_them() {
    let lines = busy().1.json_lines(Limit { all: true, ..Limit::default() });
    let (mut votes, mut with_cause) = (0, 0);
    for line in &lines[..lines.len() - 1] {
        let entry: serde_json::Value = serde_json::from_str(line).expect("an object");
        let record = entry["record"].as_u64().expect("a number");
        let causes = entry["causes"].as_array().expect("a list");
        assert!(causes.iter().all(|cause| cause.as_u64().expect("a number") < record), "{line}");
        if entry["text"].as_str().is_some_and(|text| text.contains("counts a vote of")) {
            votes += 1;
            let is_grant = |cause: &serde_json::Value| {
                let at = cause.as_u64().expect("a number") as usize;
                lines[at].contains("vote granted, t")
            };
            with_cause += u32::from(causes.iter().any(is_grant));
        }
    }
    assert!(votes > 0 && votes == with_cause, "{votes} votes, {with_cause} with a cause");
}

fn bin(args: &[&str]) -> Output {
    Command::new(env!("CARGO_BIN_EXE_raft-sim")).args(args).stdin(Stdio::null()).output().expect("it starts")
}

#[test]
fn the_command_line_tells_writes_and_stops() {
    let text = |output: &Output| String::from_utf8_lossy(&output.stdout).into_owned();
    let told = text(&bin(&["replay", "1", "--profile", "reference", "--mutant", "canary", "--trace"]));
    assert!(told.contains("ELECTION SAFETY: in term 1, "), "{told}");
    assert!(!told.contains('\x1b'), "no colours where nobody sees them");

    let file = std::env::temp_dir().join(format!("story-{}.json", std::process::id()));
    let name = file.to_str().expect("UTF-8");
    let output =
        bin(&["replay", "1", "--duration-ms", "300", "--trace", "--format", "json", "--perfetto", name]);
    let objects = text(&output);
    assert!(objects.lines().all(|line| serde_json::from_str::<serde_json::Value>(line).is_ok()), "{objects}");
    let written = std::fs::read_to_string(PathBuf::from(name)).expect("it was written");
    std::fs::remove_file(&file).expect("it can be removed");
    let document: serde_json::Value = serde_json::from_str(&written).expect("JSON");
    assert!(document["traceEvents"].as_array().is_some_and(|events| events.len() > 100));

    let until = text(&bin(&["replay", "1", "--duration-ms", "300", "--trace", "--all", "--until", "50"]));
    assert!(until.contains("     #50 ") && !until.contains("     #51 "), "{until}");
    assert_eq!(bin(&["replay", "1", "--until", "50"]).status.code(), Some(2), "there is nothing to stop");
}

#[test]
fn a_change_of_members_is_told_with_its_voters() {
    let simulation = Raft { duration_ms: Some(1_500), ..Raft::default() }.simulation();
    let timelines = (1..200).map(|seed| simulation.timeline(seed));
    let mut changing = timelines.filter(|timeline| {
        timeline.config.parameters.operator.as_ref().is_some_and(|operator| operator.changes_members)
    });
    let is_change = |line: &String| line.contains(" appends ") && line.contains(" (voters ");
    let change =
        changing.find_map(|timeline| simulation.tell(&timeline).1.plain_lines().into_iter().find(is_change));
    assert!(change.is_some_and(|line| line.ends_with(" to its log")));
}
