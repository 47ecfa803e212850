//! The example of `docs/guides/custom_faults.md`.

use sim_io::nemesis::{PlannedCustomFault, Target, When};
use sim_io::{Category, NodeId, PlanConfig, Scenario};

use sim_io::time::{Duration, sleep, timeout};
use sim_io::{CustomFault, FaultName, Simulation, assert_always};

const SLOW_BANK: FaultName = FaultName::new("slow bank");

/// A fake payment provider. It charges at once, and answers late during the fault.
async fn charge(charges: &mut u32) {
    *charges += 1;
    let delay_ms = SLOW_BANK.active().map_or(1, |fault| fault.value("delay_ms"));
    sleep(Duration::from_millis(delay_ms)).await;
}

async fn checkout() {
    loop {
        let mut charges = 0;
        // The bug: the retry has no idempotency key.
        while timeout(Duration::from_millis(50), charge(&mut charges)).await.is_err() {}
        tracing::info!(charges, "paid");
        assert_always!(charges == 1, "an order is charged once");
        sleep(Duration::from_millis(20)).await;
    }
}

fn shop() -> Simulation {
    let slow_bank = CustomFault::new(SLOW_BANK)
        .parameter("delay_ms", 1..=500)
        .describe(|fault| format!("gets the bank's answers after {} ms", fault.value("delay_ms")));
    Simulation::new("shop").processes(1, |_| checkout()).custom_fault(slow_bank)
}

#[test]
fn a_late_answer_charges_twice() {
    let shop = shop().faults(PlanConfig::none());
    let mut timeline = shop.timeline(1);
    let (when, target) = (When::At { at_ns: 0 }, Target::Nodes(vec![NodeId(1)]));
    PlannedCustomFault::new(SLOW_BANK, when, target, Duration::from_secs(1))
        .with("delay_ms", 80)
        .add_to(&mut timeline);
    assert_eq!(shop.replay(&timeline).findings.category(), Category::Invariant);
}

#[test]
fn the_page_shows_this_code_and_its_explanation() {
    let page = include_str!("../../../docs/guides/custom_faults.md");
    let blocks =
        |fence: &'static str| page.split(fence).skip(1).filter_map(|rest| rest.split("\n```").next());
    let is_here = |code| include_str!("manual.rs").contains(code);
    assert_eq!(blocks("```rust,ignore\n").map(is_here).collect::<Vec<_>>(), [true, true]);

    let story = shop().explain_shrunk(super::shrunk(&shop(), shop().timeline(1))).1.join("\n");
    let shown = blocks("```text\n").next().expect("the page shows an explanation");
    assert!(shown.lines().all(|line| story.contains(line)), "{story}");
}
