//! Stories of failures of node processes name threads, signals and the output that matters.
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::io::{self, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::time::Duration;
use std::{fs, thread};

use sim_io::{FaultKind, Incident, PlanConfig, Scenario, Simulation, checks};
use sim_process::process;

use crate::errors::{expect_words, shell};

/// The story of the first seed that fails, without the faults that it does not need, in one line.
pub(crate) fn story(simulation: Simulation) -> String {
    let seed = (1..50).find(|seed| simulation.run_seed(*seed).findings.category().is_failure());
    let (timeline, report, story) = simulation.tell_shrunk(&simulation.timeline(seed.expect("a seed fails")));
    assert_eq!(report.digest(), simulation.replay(&timeline).digest());
    let story = story.to_string();
    println!("{story}");
    assert!(story.lines().count() <= 60);
    story.replace('│', "").split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Each connection has a thread, which adds a letter to a file without a lock, and returns the file.
fn guest_list() -> io::Result<()> {
    for stream in TcpListener::bind("0.0.0.0:7")?.incoming() {
        let mut stream = stream?;
        thread::spawn(move || {
            let mut guest = [0];
            stream.read_exact(&mut guest)?;
            let list = [fs::read("guests").unwrap_or_default(), guest.into()].concat();
            let next = format!("guests.{}", guest[0]);
            fs::write(&next, &list)?;
            thread::sleep(Duration::from_millis(20));
            fs::rename(next, "guests")?;
            stream.write_all(&list)
        });
    }
    Ok(())
}

fn guest(letter: u8) -> io::Result<()> {
    let join = |letter| {
        thread::sleep(Duration::from_millis(100));
        let mut stream = TcpStream::connect("10.0.0.1:7")?;
        stream.write_all(&[letter])?;
        io::read_to_string(stream)
    };
    join(letter)?;
    tracing::info!(guest = %char::from(letter), "stored");
    join(b'z')?.chars().for_each(|guest| tracing::info!(%guest, "found"));
    Ok(())
}

#[sim_io::test]
fn threads_that_overwrite_each_others_update_are_named() {
    for (has_list, began) in [(true, "read it before"), (false, "began its version before")] {
        let server = move || has_list.then(|| fs::write("guests", "")).transpose().and_then(|_| guest_list());
        let guests = Simulation::new("guests")
            .processes(1, move |_| process(server))
            .workloads(2, |me| process(move || guest(b'a' + me.id.0 as u8)))
            .invariant(|| checks::acknowledged_stays("stored", "found", "guest"))
            .duration(Duration::from_millis(100));
        expect_words(
            &story(guests),
            &["No fault is needed", "Two threads of n1 updated /", began, "renames /"],
        );
    }
}

#[sim_io::test]
fn a_client_that_keeps_a_former_address_is_told_so() {
    let server = || TcpListener::bind("0.0.0.0:7")?.incoming().try_for_each(|stream| stream.map(drop));
    let client = || {
        let address = "10.0.0.1:7".parse().expect("it is an address");
        thread::sleep(Duration::from_secs(3));
        while TcpStream::connect_timeout(&address, Duration::from_secs(1)).is_err() {}
    };
    let moved = Simulation::new("moved")
        .processes(1, move |_| process(server).new_address_on_restart())
        .workloads(1, move |_| process(client))
        .faults(PlanConfig::only(&[FaultKind::Kill]))
        .duration(Duration::from_secs(1));
    expect_words(&story(moved), &["It still asks for 10.0.0.1, but the server got a new address"]);
}

#[sim_io::test]
fn a_shutdown_that_hangs_is_named() {
    let server =
        |_| shell("trap 'sleep 1; echo the shutdown hangs >&2; kill -ABRT $$' TERM; sleep 100 & wait");
    let deploy = Simulation::new("deploy")
        .processes(1, server)
        .faults(PlanConfig::none().with(Incident::RollingDeploy));
    expect_words(
        &story(deploy),
        &["n1 received SIGTERM at", "and was still running 10", "the shutdown hangs"],
    );
}

/// It prints much at each start, and a long stack when it fails.
fn talkative() {
    (0..100).for_each(|module| println!("2026-01-01 00:00:00 module {module} is loaded"));
    if fs::exists("started").expect("the disk is sound")
        && !fs::read("state.db").is_ok_and(|state| state == b"state")
    {
        eprintln!("2026-01-01 00:00:00 FATAL state.db is damaged");
        (0..100).for_each(|frame| eprintln!("\tat frame {frame}"));
        std::process::exit(1);
    }
    fs::write("state.db", "state").expect("the disk is sound");
    fs::write("started", "").expect("the disk is sound");
    fs::File::open(".").and_then(|folder| folder.sync_all()).expect("the disk is sound");
    thread::sleep(Duration::from_secs(100));
}

#[sim_io::test]
fn a_process_that_cannot_restart_is_told_with_its_error_and_the_damaged_file() {
    let servers = Simulation::new("restart")
        .processes(1, |_| process(talkative))
        .faults(PlanConfig::only(&[FaultKind::PowerOff]))
        .duration(Duration::from_secs(1));
    let story = story(servers);
    expect_words(
        &story,
        &[
            "n1 stderr: FATAL state.db is damaged",
            "/state.db (",
            "the file was never synced",
            "An error names a file",
        ],
    );
    assert!(!story.contains("module 50") && !story.contains("at frame"), "{story}");
}

#[sim_io::test]
fn an_initial_file_is_told_with_its_path() {
    let appender = || {
        assert!(fs::read("/data/log")?.len() >= fs::read("/data/marks").unwrap_or_default().len());
        fs::File::options().append(true).open("/data/log")?.write_all(b"x")?;
        let mut marks = fs::File::options().append(true).create(true).open("/data/marks")?;
        marks.write_all(b"x")?;
        marks.sync_all()?;
        fs::File::open("/data")?.sync_all()?;
        thread::sleep(Duration::from_secs(100));
        io::Result::Ok(())
    };
    let servers = Simulation::new("initial")
        .processes(1, move |_| process(appender).initial_file("/data/log", ""))
        .faults(PlanConfig::only(&[FaultKind::PowerOff]))
        .duration(Duration::from_secs(1));
    expect_words(&story(servers), &["loses unsynced data of /data/log"]);
}
