//! Jobs, locks and unique ids: scenes, and random histories against references that try every case.

use histories::{Event, Kind, Model, Options, check, infer};
use serde_json::{Value, json};

use crate::common::{Random, history, outcome};

#[track_caller]
fn assert_scenes(model: Model, options: &Options, scenes: &[(&str, &str)]) {
    for (expected, notes) in scenes {
        assert_eq!(outcome(model, &history(notes), options), *expected, "{notes}");
    }
}

#[test]
fn jobs() {
    let four = "0 do submit 1; 0 do submit 2; 0 do submit 3; 0 do submit 4";
    let ran = |jobs: &str| format!("{four}; 0 do read null {jobs}");
    let twice = ran("[1,2,2,3,4]");
    let scenes = [
        ("valid", &ran("[4,3,2,1]")[..]),
        ("lost", &ran("[1,3,4]")),
        ("lost", &ran("[1,2]")),
        ("stopped", &ran("[1]")),
        ("unexpected", &ran("[1,2,3,4,5]")),
        ("malformed", &ran(r#"["1"]"#)),
        ("valid", &format!("{}; 0 do read null [1,2,3,4]", ran("[]"))),
        ("stopped", "0 do submit 1; 0! do submit 2; 0! do read null [1]"),
        ("lost", "0 do submit 1; 0! do submit 2; 0! do submit 3; 0! do read null [1,2]"),
        ("aborted-read", "0 invoke submit 1; 0 fail submit; 0 do read null [1]"),
        ("valid", "0 do submit 1; 0 invoke submit 2; 0 info submit; 0 do read null [1]"),
        ("valid", "0 do submit 1; 0 invoke submit 2; 0 info submit; 0 do read null [1,2]"),
        ("undecided", "0 invoke submit 1; 0 info submit; 0 do read null []"),
        ("undecided", four),
    ];
    for (is_exactly_once, of_twice) in [(false, "valid"), (true, "duplicated")] {
        let options = Options::default().exactly_once(is_exactly_once);
        assert_scenes(Model::Jobs, &options, &scenes);
        assert_scenes(Model::Jobs, &options, &[(of_twice, &twice)]);
    }
    let both =
        check(Model::Jobs, &history(&ran("[1,1,3,4]")), &Options::default().exactly_once(true)).unwrap();
    assert_eq!(both.anomaly().unwrap().others[0].name, "lost");
    assert_eq!(infer::models(&history(&twice)), Ok(vec![Model::Jobs]));
}

#[test]
fn a_set_has_stopped_only_if_its_adds_after_the_faults_are_marked() {
    let scenes = [
        ("stopped", "0 do add 1; 0! do add 2; 0! do read null [1]"),
        ("lost", "0 do add 1; 0! do add 2; 0! do read null [2]"),
        ("lost", "0 do add 1; 0 do add 2; 0 do add 3; 0! do read null []"),
    ];
    assert_scenes(Model::Set, &Options::default(), &scenes);
}

#[test]
fn locks() {
    let scenes = [
        ("valid", "0 do acquire; 0 do release; 1 do acquire; 1 do release"),
        ("two-holders", "0 do acquire; 1 do acquire; 0 do release"),
        ("two-holders", "0 do acquire; 1 do acquire; 0 invoke release; 0 fail release"),
        ("valid", "0 do acquire; 0 invoke release; 1 do acquire; 0 ok release"),
        ("valid", "0 do acquire; 1 invoke acquire; 0 do release; 1 ok acquire"),
        ("valid", "0 do acquire; 1 invoke acquire; 1 info acquire; 0 do release"),
        // The first holder has ended, and has not released the lock.
        ("valid", "0 do acquire; 1 do acquire; 1 do release; 0 invoke acquire; 0 fail acquire; 0 do release"),
        ("undecided", "0 do acquire; 1 do acquire"),
        ("undecided", "0 do acquire; 0 do release"),
        ("undecided", "0 invoke acquire; 0 info acquire; 0 do release"),
    ];
    assert_scenes(Model::Lock, &Options::default(), &scenes);
    let scenes = [
        ("valid", "0 do acquire null 1; 1 do acquire null 2; 0 do release"),
        ("valid", "0 invoke acquire; 1 do acquire null 2; 0 ok acquire 1"),
        ("valid", "0 do acquire null 1; 0 do acquire null 1; 1 do acquire null 2"),
        ("stale-token", "0 do acquire null 2; 1 do acquire null 1"),
        ("duplicate-token", "0 do acquire null 1; 0 do release; 1 do acquire null 1"),
        ("malformed", "0 do acquire"),
    ];
    assert_scenes(Model::FencedLock, &Options::default(), &scenes);
}

#[test]
fn unique_ids() {
    let ids = |first: &str, second: &str| format!("0 do generate null {first}; 1 do generate null {second}");
    let scenes = [
        ("valid", &ids("1", r#""1""#)[..]),
        ("valid", &ids("18446744073709551615", "18446744073709551614")),
        ("duplicated", &ids("1", "1.0")),
        ("duplicated", &ids(r#"{"a":1,"b":[2]}"#, r#"{"b":[2],"a":1}"#)),
        ("malformed", &ids("1", "null")),
        ("malformed", &ids("100000000000000000000001", "100000000000000000000002")),
        ("undecided", "0 do generate null 1; 1 invoke generate; 1 info generate 1"),
    ];
    assert_scenes(Model::UniqueIds, &Options::default(), &scenes);
    assert_eq!(infer::models(&history(&ids("1", "2"))), Ok(vec![Model::UniqueIds]));
}

/// Three processes acquire and release in any order, with any outcomes and small tokens.
fn random_lock_history(random: &mut Random) -> Vec<Event> {
    let (mut events, mut open) = (Vec::new(), [None; 3]);
    for _ in 0..random.below(24) {
        let process = random.below(3);
        events.push(match open[process].take() {
            Some(f) => {
                let kind = [Kind::Ok, Kind::Ok, Kind::Ok, Kind::Fail, Kind::Info][random.below(5)];
                Event::new(process as u64, kind, f, json!(events.len() / 4 + random.below(3)))
            }
            None => {
                let f = *open[process].insert(["acquire", "release"][random.below(2)]);
                Event::new(process as u64, Kind::Invoke, f, Value::Null)
            }
        });
    }
    events
}

#[test]
fn lock_checkers_agree_with_a_comparison_of_all_pairs() {
    let (mut random, mut violations) = (Random(1), [0; 2]);
    for _ in 0..5_000 {
        let events = random_lock_history(&mut random);
        let is_grant = |at: &usize| events[*at].kind == Kind::Ok && events[*at].f == "acquire";
        let grants: Vec<usize> = (0..events.len()).filter(is_grant).collect();
        let pairs = || grants.iter().flat_map(|a| grants.iter().map(|b| (*a, *b))).filter(|(a, b)| a < b);
        let is_of = |at: usize, other: usize| events[at].process == events[other].process;
        let overlaps = pairs().any(|(a, b)| {
            (a + 1..events.len())
                .find(|next| is_of(*next, a))
                .is_some_and(|next| events[next].f == "release" && b < next)
        });
        let has_bad_token = pairs().any(|(a, b)| {
            let [first, second] = [a, b].map(|at| events[at].value.as_u64());
            first == second && !is_of(a, b) || first > second && (a + 1..b).any(|invoked| is_of(invoked, b))
        });
        for (at, (model, expected)) in
            [(Model::Lock, overlaps), (Model::FencedLock, has_bad_token)].into_iter().enumerate()
        {
            let verdict = check(model, &events, &Options::default()).unwrap();
            assert_eq!(verdict.anomaly().is_some(), expected, "{model}: {verdict}: {events:#?}");
            violations[at] += usize::from(expected);
        }
    }
    assert!(violations.iter().all(|count| (200..4_000).contains(count)), "{violations:?}");
}

/// A correct lock with tokens. Answers are late or lost, and clients are killed. With `expires`, a lease can end at any time.
fn lock_service(random: &mut Random, expires: bool) -> Vec<Event> {
    #[derive(Clone, Copy)]
    enum Client {
        Idle,
        Sent(&'static str),
        Answered(&'static str, Kind, u64),
        Holding,
    }
    let (mut events, mut clients, mut holder, mut token) = (Vec::new(), [Client::Idle; 3], None, 0);
    for _ in 0..300 {
        let at = random.below(3);
        let mut report = |kind, f, value| events.push(Event::new(at as u64, kind, f, value));
        let is_killed = random.one_in(15);
        if is_killed && holder == Some(at) || expires && random.one_in(10) {
            holder = None;
        }
        clients[at] = match clients[at] {
            Client::Sent(f) | Client::Answered(f, ..) if is_killed => {
                report(Kind::Info, f, Value::Null);
                Client::Idle
            }
            _ if is_killed => Client::Idle,
            client @ (Client::Idle | Client::Holding) => {
                let f = if let Client::Idle = client { "acquire" } else { "release" };
                report(Kind::Invoke, f, Value::Null);
                Client::Sent(f)
            }
            Client::Sent(f @ "acquire") if holder.is_none() => {
                (holder, token) = (Some(at), token + 1);
                Client::Answered(f, Kind::Ok, token)
            }
            Client::Sent(f @ "release") if holder == Some(at) => {
                holder = None;
                Client::Answered(f, Kind::Ok, 0)
            }
            Client::Sent(f) => Client::Answered(f, Kind::Fail, 0),
            Client::Answered(f, kind, token) => {
                report(kind, f, json!(token));
                if (f, kind) == ("acquire", Kind::Ok) { Client::Holding } else { Client::Idle }
            }
        };
    }
    events
}

#[test]
fn a_correct_lock_passes_and_a_lease_needs_fencing() {
    let (mut random, options, mut overlaps) = (Random(2), Options::default(), 0);
    for _ in 0..200 {
        let (lock, lease) = (lock_service(&mut random, false), lock_service(&mut random, true));
        for (model, events) in [(Model::Lock, &lock), (Model::FencedLock, &lock), (Model::FencedLock, &lease)]
        {
            assert_eq!(outcome(model, events, &options), "valid", "{model}: {events:#?}");
        }
        overlaps += usize::from(outcome(Model::Lock, &lease, &options) == "two-holders");
    }
    assert!(overlaps > 20, "{overlaps}");
}
