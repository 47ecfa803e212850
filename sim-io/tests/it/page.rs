//! The page of a run, used in headless Chromium.

use std::io;
use std::time::Duration;

use sim_io::checks::histories::{Model, Options};
use sim_io::checks::{self, Invocation};
use sim_io::fs::{self, File};
use sim_io::nemesis::{FaultKind, PlanConfig};
use sim_io::net::{UdpSocket, addr_of};
use sim_io::simulation::{Node, Simulation};
use sim_runner::scenario::Scenario;
use sim_runtime::NodeId;
use sim_runtime::time::sleep;
use test_needs::needs;

/// Counts in a file, which it syncs at every tenth number.
async fn counter() -> io::Result<()> {
    let file = File::options().read(true).write(true).create(true).open("/count").await?;
    fs::sync_dir("/").await?;
    let mut bytes = [0; 8];
    let mut count = match file.read_at(&mut bytes, 0).await? {
        8 => u64::from_le_bytes(bytes),
        _ => 0,
    };
    tracing::info!(count, "starts");
    loop {
        count += 1;
        file.write_all_at(&count.to_le_bytes(), 0).await?;
        tracing::info!(count, "counts");
        sleep(Duration::from_millis(10)).await;
        if count % 10 == 0 {
            file.sync_data().await?;
        }
    }
}

fn counters(count: u16, duration: Duration) -> Simulation {
    Simulation::new("counters")
        .processes(count, |_| counter())
        .invariant(|| checks::never_decreases("counts", "count"))
        .faults(PlanConfig::only(&[FaultKind::PowerOff]))
        .duration(duration)
}

/// What a script of the test, run after the page's own, found: its last expression.
pub fn used(page: &str, script: &str) -> String {
    let script = format!("<script>{{ {script} }}</script></body>");
    let dom = test_browser::dom(&page.replace("</body>", &script), &["--window-size=1400,900"]);
    let (_, found) = dom.rsplit_once("data-found=\"").unwrap_or_else(|| panic!("the script failed: {dom}"));
    found.split('"').next().unwrap_or_default().to_owned()
}

#[cfg_attr(not(windows), needs(chromium))]
#[cfg_attr(windows, ignore = "starts the chromium of a Linux host")]
#[test]
fn clicks_lead_from_a_violation_to_the_write_that_was_lost() {
    let simulation = counters(1, Duration::from_secs(1));
    let failing = (1..100).find(|seed| !simulation.run_seed(*seed).findings.failures.is_empty());
    let page =
        simulation.page(&simulation.timeline(failing.expect("one of them fails"))).expect("there is one");
    assert!(!page.contains("http") && !page.contains("src="), "it loads nothing");
    let script = r##"
        const follow = (part) => {
          const link = [...document.querySelectorAll("#record .record")].find((link) => link.textContent.includes(part));
          link.click();
          return document.querySelector("#record p").textContent;
        };
        const path = [document.querySelector("#record p").textContent];
        for (const part of ["up again", "loses unsynced data", "writes /count"]) path.push(follow(part));
        document.body.dataset.found = path.join(" | ");
    "##;
    let found = used(&page, script);
    let path: Vec<&str> = found.split(" | ").collect();
    assert!(path.len() == 4 && path[0].contains("counts") && path[3].contains("writes /count"), "{path:#?}");
}

#[cfg_attr(not(windows), needs(chromium))]
#[cfg_attr(windows, ignore = "starts the chromium of a Linux host")]
#[test]
fn the_first_view_has_the_messages_of_the_violation_and_a_long_wait_takes_little_room() {
    let server = |me: Node| async move {
        let socket = UdpSocket::bind(me.address(80)).await?;
        while let Ok((_, client)) = socket.recv_from(&mut [0; 8]).await {
            socket.send_to(b"7", client).await?;
        }
        io::Result::Ok(())
    };
    let client = |me: Node| async move {
        let socket = UdpSocket::bind(me.address(80)).await?;
        for _ in 0..2 {
            let call = Invocation::begin(0, "generate", ());
            socket.send_to(b"next", addr_of(NodeId(1), 80)).await?;
            socket.recv_from(&mut [0; 8]).await?;
            call.ok(7);
        }
        sleep(Duration::from_secs(25)).await;
        tracing::error!("gives up");
        io::Result::Ok(())
    };
    let simulation = Simulation::new("ids")
        .processes(1, server)
        .workloads(1, client)
        .invariant(|| checks::history(Model::UniqueIds, Options::default()))
        .network(sim_io::net::NetConfig::reliable())
        .faults(PlanConfig::only(&[FaultKind::Pause]))
        .duration(Duration::from_secs(2));
    let script = r#"document.body.dataset.found = [
        shown.filter((record) => record.way).length >= 4,
        shown.some((record) => record.words.includes("gives up")),
        byId("operations").dataset.shares.split(" ").at(-2),
        byId("legend").textContent.includes("operation of a client"),
        shown.filter((record) => record.way?.[0]).every((record) => labelled.includes(record.at)),
        byId("operations").open,
        byId("failure").parentElement.clientHeight === innerHeight,
    ].join(" ");"#;
    let page = simulation.page(&simulation.timeline(1)).expect("there is one");
    assert_eq!(used(&page, script), "true false 0.75 true true false true");
}

#[needs(chromium)]
#[test]
#[ignore = "slow"]
fn slow_filter_and_zoom_work_with_30_000_records() {
    milliseconds_of_actions(1);
}

#[needs(chromium)]
#[test]
#[ignore = "a benchmark, for an idle machine"]
fn filter_and_zoom_are_fast_with_30_000_records() {
    let times = milliseconds_of_actions(9);
    assert!(times.iter().all(|ms| *ms <= 100.0), "{times:?}");
}

/// The shortest time of each action in so many turns.
fn milliseconds_of_actions(turns: u32) -> Vec<f64> {
    let simulation = counters(3, Duration::from_secs(64));
    let page = simulation.page(&simulation.timeline(1)).expect("there is one");
    // What a canvas draws is not drawn before somebody looks at it.
    let script = r#"
        const fastest = (action) => Math.min(...Array.from({ length: turns }, (_, turn) => {
          const begin = performance.now();
          action(turn);
          canvas.getContext("2d").getImageData(0, 0, 1, 1);
          return performance.now() - begin;
        }));
        const input = (element, value) => { element.value = value; element.dispatchEvent(new Event("input")); };
        const press = (key) => document.body.dispatchEvent(new KeyboardEvent("keydown", { key, bubbles: true }));
        input(extent, "all");
        const filter = fastest((turn) => input(words, "n" + (turn % 3 + 1)));
        const filtered = shown.length;
        input(words, "");
        const whole = fastest(() => press("0"));
        const zoom = fastest(() => press("+"));
        const step = fastest(() => press("ArrowDown"));
        document.body.dataset.found = [shown.length, filtered, filter, whole, zoom, step].join(" ");
    "#;
    let found = used(&page, &format!("const turns = {turns}; {script}"));
    let found: Vec<f64> = found.split(' ').map(|number| number.parse().expect("a number")).collect();
    println!("records, of one node, milliseconds to filter, show all, zoom, go on: {found:?}");
    assert!(found[0] >= 30_000.0 && found[1] > 0.0 && found[1] < found[0], "{found:?}");
    found[2..].to_vec()
}
