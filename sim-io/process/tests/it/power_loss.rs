//! What a node process has written to files survives kills, and power losses once it is synced.
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::OpenOptionsExt;
use std::thread::sleep;
use std::time::Duration;

use memmap2::MmapMut;
use sim_io::simulation::Simulation;
use sim_io::{FaultKind, PlanConfig, checks};
use sim_process::process;
use test_needs::quick;
use test_support::quick_or_full;

/// The tests without a sync show that this is enough to lose data.
const DURATION: Duration = Duration::from_millis(quick_or_full(1_500, 6_000));

/// Counts on, from the number of bytes in a file.
fn count_in_file(syncs: bool) -> io::Result<()> {
    let mut file = File::options().read(true).append(true).create(true).open("count")?;
    File::open(".")?.sync_all()?;
    let mut number = file.read_to_end(&mut Vec::new())?;
    loop {
        file.write_all(b"x")?;
        number += 1;
        if syncs {
            file.sync_data()?;
        }
        tracing::info!(number, "counted");
        sleep(Duration::from_millis(20));
    }
}

/// The same, where each write waits until it is durable.
fn count_in_synced_file() -> io::Result<()> {
    let mut file = File::options().append(true).create(true).custom_flags(libc::O_DSYNC).open("count")?;
    File::open(".")?.sync_all()?;
    loop {
        file.write_all(b"x")?;
        tracing::info!(number = file.metadata()?.len(), "counted");
        sleep(Duration::from_millis(20));
    }
}

/// Counts on, from a number in mapped memory.
fn count_in_memory(syncs: bool) -> io::Result<()> {
    let file = File::options().read(true).write(true).create(true).truncate(false).open("count")?;
    file.set_len(8)?;
    file.sync_all()?;
    File::open(".")?.sync_all()?;
    // SAFETY: nobody else changes the file.
    let mut map = unsafe { MmapMut::map_mut(&file)? };
    loop {
        let number = u64::from_ne_bytes(map[..8].try_into().expect("the file has 8 bytes")) + 1;
        map[..8].copy_from_slice(&number.to_ne_bytes());
        if syncs {
            map.flush()?;
        }
        tracing::info!(number, "counted");
        sleep(Duration::from_millis(20));
    }
}

fn counts(
    name: &'static str,
    count: fn(bool) -> io::Result<()>,
    syncs: bool,
    faults: PlanConfig,
) -> Simulation {
    Simulation::new(name)
        .processes(1, move |_| process(move || count(syncs)))
        .faults(faults)
        .duration(DURATION)
        .invariant(|| checks::never_decreases("counted", "number"))
}

#[quick(seeds = 5, check_determinism = 1)]
#[sim_io::test(seeds = 25, check_determinism)]
fn synced_bytes_survive() -> Simulation {
    counts("synced file", count_in_file, true, PlanConfig::all())
}

#[quick(seeds = 5, check_determinism = 1)]
#[sim_io::test(seeds = 25, check_determinism)]
fn writes_that_wait_for_the_disk_survive() -> Simulation {
    Simulation::new("O_DSYNC")
        .processes(1, |_| process(count_in_synced_file))
        .faults(PlanConfig::all())
        .duration(DURATION)
        .invariant(|| checks::never_decreases("counted", "number"))
}

#[sim_io::test(seeds = 50)]
#[should_panic(expected = "never decreases")]
fn bytes_that_are_not_synced_can_be_lost() -> Simulation {
    counts("file", count_in_file, false, PlanConfig::all())
}

#[quick(seeds = 5, check_determinism = 1)]
#[sim_io::test(seeds = 25, check_determinism)]
fn synced_memory_survives() -> Simulation {
    counts("synced memory", count_in_memory, true, PlanConfig::all())
}

#[sim_io::test(seeds = 50)]
#[should_panic(expected = "never decreases")]
fn memory_that_is_not_synced_can_be_lost() -> Simulation {
    counts("memory", count_in_memory, false, PlanConfig::all())
}

/// A kill loses neither.
#[quick(seeds = 8)]
#[sim_io::test(seeds = 50)]
fn kills_lose_nothing() -> Simulation {
    let mut kills = PlanConfig::all();
    kills.kinds.retain(|kind, _| *kind == FaultKind::Kill);
    counts("killed", count_in_memory, false, kills)
}

/// The same, with another way to make writes durable.
fn count_with(sync: fn(&File)) -> io::Result<()> {
    let mut file = File::options().append(true).create(true).open("count")?;
    File::open(".")?.sync_all()?;
    loop {
        file.write_all(b"x")?;
        sync(&file);
        tracing::info!(number = file.metadata()?.len(), "counted");
        sleep(Duration::from_millis(20));
    }
}

fn counts_with(name: &'static str, sync: fn(&File)) -> Simulation {
    Simulation::new(name)
        .processes(1, move |_| process(move || count_with(sync)))
        .faults(PlanConfig::only(&[FaultKind::PowerOff]))
        .duration(DURATION)
        .invariant(|| checks::never_decreases("counted", "number"))
}

#[quick(seeds = 8)]
#[sim_io::test(seeds = 25)]
#[allow(unsafe_code, reason = "the call is C's")]
fn a_sync_of_all_files_makes_writes_durable() -> Simulation {
    // SAFETY: it has no demands.
    counts_with("sync", |_| unsafe { libc::sync() })
}

#[quick(seeds = 8)]
#[sim_io::test(seeds = 25)]
#[allow(unsafe_code, reason = "the call is C's")]
fn a_single_write_can_wait_for_the_disk() -> Simulation {
    counts_with("RWF_DSYNC", |file| {
        let part = libc::iovec { iov_base: c"x".as_ptr().cast_mut().cast(), iov_len: 1 };
        // SAFETY: the byte is there.
        let written = unsafe { libc::pwritev2(file.as_raw_fd(), &raw const part, 1, -1, libc::RWF_DSYNC) };
        assert_eq!(written, 1);
    })
}
