//! Figure 8 of the Raft paper as a script: an entry of an old term is on a majority, and is overwritten all the same.

use std::time::Duration;

use raft_async::Planted;
use raft_async::moments::{LEADER_COMMITTED, LEADER_ELECTED};
use raft_async::mutant::Mutant;
use raft_simulation::{Parameters, Profile, Raft};
use sim_io::script::{heal, kill, partition, restart};
use sim_io::simulation::Run;
use sim_io::time::sleep;
use sim_io::{Category, NodeId, PlanConfig, Scenario, Simulation, probe};

async fn figure_8(run: Run<Parameters>) {
    let others_than =
        |taken: &[NodeId]| Vec::from_iter(run.processes().into_iter().filter(|it| !taken.contains(it)));
    let replication = || sleep(Duration::from_millis(100));

    // (a) The leader S1 replicates its entry only to S2.
    let s1 = probe::next(LEADER_ELECTED, None).await.node;
    let s2 = others_than(&[s1])[0];
    partition([s1, s2], others_than(&[s1, s2]));
    replication().await;
    kill([s1, s2]);

    // (b) S5 is elected, and stores another entry at that index, which reaches nobody.
    let s5 = probe::next(LEADER_ELECTED, None).await.node;
    let [s3, s4] = others_than(&[s1, s2, s5])[..] else { unreachable!("there are five servers") };
    partition(s5, [s3, s4]);
    replication().await;
    kill(s5);
    heal();

    // (c) S1 is elected again, and replicates its old entry to a majority. It fails as soon as it has committed something.
    restart(s1);
    probe::next(LEADER_ELECTED, Some(s1)).await;
    partition(s1, s4);
    let s3_is_cut_off = partition(s1, s3);
    restart(s2);
    replication().await;
    s3_is_cut_off.end();
    probe::next(LEADER_COMMITTED, Some(s1)).await;
    partition(s1, s3);
    kill([s1, s2]);

    // (d) S5 is elected, and overwrites the entry. (e) If S3 has an entry of S1's new term, S5 cannot win.
    restart(s5);
    probe::next(LEADER_ELECTED, None).await;
}

fn scripted(planted: Planted) -> Simulation<Parameters> {
    let raft = Raft { planted, ..Raft::of(Profile::Reference) }.simulation();
    let one_entry_at_a_time = |config: &mut raft_simulation::Config| {
        // The only entries are those with which leaders begin their terms.
        config.operations = 0;
        config.parameters.raft.max_entries_per_append = 1;
        config.parameters.raft.max_inflight_appends = 1;
    };
    raft.faults(PlanConfig::none()).configure(one_entry_at_a_time).script(figure_8)
}

#[sim_io::test(seeds = 20)]
fn the_raft_survives_figure_8() -> Simulation<Parameters> {
    scripted(Planted::NONE)
}

#[test]
fn a_raft_that_commits_entries_of_old_terms_fails_in_most_seeds() {
    let raft = scripted(Planted::one(Mutant::Figure8));
    let failures = Vec::from_iter((1..=20).filter_map(|seed| raft.run_seed(seed).findings.first().cloned()));
    assert!(failures.len() >= 15, "{failures:?}");
    for failure in failures {
        assert_eq!(
            (failure.category, failure.property.as_str()),
            (Category::Invariant, "leader completeness")
        );
    }
}
