//! The example of the manual.

use sim_io::{Category, Scenario};

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use sim_io::byzantine::{Adversary, Forger, Lie, Socket, Traitors, Transcript};
use sim_io::time::{Duration, sleep};
use sim_io::{Node, Simulation, assert_always};

const PROPOSE: u8 = 0;
const ECHO: u8 = 1;

struct Liar;

impl Forger for Liar {
    fn forge(&self, lie: Lie, message: &[u8], _seen: &Transcript) -> Vec<Vec<u8>> {
        match (lie, message) {
            (Lie::Conflicting, &[kind, round, value]) => vec![vec![kind, round, !value]],
            _ => Vec::new(),
        }
    }
}

/// Echoes the first proposal of each round, and decides on a value that `quorum` processes have echoed.
async fn process(me: Node, quorum: usize) -> std::io::Result<()> {
    let socket = Socket::bind(&me, 7000).await?.with_forger(Liar);
    let (mut echoed, mut echoes) = (BTreeSet::new(), BTreeMap::<_, BTreeSet<_>>::new());
    let decisions = me.shared::<RefCell<BTreeMap<u8, u8>>>();
    for round in 0..=u8::MAX {
        sleep(Duration::from_millis(20)).await;
        if u16::from(round) % 4 + 1 == me.id.0 {
            socket.send(&me.processes(), &[PROPOSE, round, 7])?;
        }
        while let Ok(received) = sim_io::time::timeout(Duration::from_millis(5), socket.recv()).await {
            let (message, from) = received?;
            let &[kind, round, value] = &message[..] else { continue };
            let senders = echoes.entry((round, value)).or_default();
            if kind == PROPOSE && echoed.insert(round) {
                socket.send(&me.processes(), &[ECHO, round, value])?;
            } else if kind == ECHO && senders.insert(from) && senders.len() == quorum {
                // The check. It is about honest processes only.
                if Adversary::of(&me).is_honest(me.id) {
                    let first = *decisions.borrow_mut().entry(round).or_insert(value);
                    assert_always!(first == value, "honest processes agree");
                }
            }
        }
    }
    Ok(())
}

fn broadcast(quorum: usize) -> Simulation {
    Simulation::new("broadcast").processes(4, move |me| process(me, quorum)).traitors(Traitors::tolerated())
}

#[test]
fn a_quorum_of_two_fails_and_a_quorum_of_three_passes() {
    let passes =
        |quorum| (1..=6).all(|seed| broadcast(quorum).run_seed(seed).findings.category() == Category::Pass);
    assert_eq!((passes(2), passes(3)), (false, true));
}

#[test]
fn the_manual_shows_this_code_and_every_behaviour() {
    let page = include_str!("../../../docs/guides/byzantine_faults.md");
    let code = page.split("```").find_map(|block| block.strip_prefix("rust,ignore\n")).expect("an example");
    assert!(include_str!("manual.rs").contains(code));
    for behaviour in sim_io::byzantine::Behaviour::ALL {
        assert!(page.contains(&format!("| `{behaviour}` |")), "{behaviour}");
    }
}
