//! Crash tests of stores: correct ones of several styles pass, and each defect fails with a short story.

mod group_commit;
mod masking;
mod styles;
mod tutorial;

use std::fs::{self, File};
use std::os::unix::fs::FileExt;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Mutex, Once};
use std::time::Duration;

use sim_tokio::stores::{Store, Survives};

use self::styles::*;
use crate::outputs::{assert_has, assert_lacks, output_in};

/// The report of a store that is no pass.
#[track_caller]
fn report_of<S: 'static>(store: Store<S>) -> String {
    let payload = catch_unwind(AssertUnwindSafe(|| store.run())).expect_err("the store must not pass");
    *payload.downcast().expect("a report is text")
}

/// The first story of `store` has the kind, and at most so many calls. Returns that story.
#[track_caller]
fn expect<S: 'static>(store: Store<S>, kind: &str, most_calls: usize) -> String {
    let report = report_of(store);
    let story =
        report.split("\n\n").find(|story| story.lines().next().is_some_and(|line| line.contains(kind)));
    let story = story.unwrap_or_else(|| panic!("expected `{kind}`"));
    assert!(story.lines().filter(|line| line.starts_with("    call ")).count() <= most_calls, "{story}");
    story.to_owned()
}

#[sim_tokio::test]
fn correct_stores_pass() {
    log(Defect::None).seeds(1).run();
    files(Defect::None).posix().seeds(1).run();
    log_on_thread(Defect::None).seeds(1).run();
    raft_log(Defect::None).seeds(1).run();
}

#[sim_tokio::test]
#[ignore = "slow"]
fn slow_correct_stores_pass_with_all_their_work() {
    log(Defect::None).posix().run();
    files(Defect::None).posix().run();
    files_with_clear(Defect::None).not_atomic().run();
    log_on_thread(Defect::None).run();
    raft_log(Defect::None).posix().run();
}

#[sim_tokio::test]
#[ignore = "slow"]
fn slow_seeds_find_each_defect() {
    expect(log(Defect::NoFlush), "lost call: write, after a kill", 1);
    expect(log(Defect::NoChecksum), "after a power loss", 3);
    expect(log(Defect::KeepsTornTail), "lost call", 3);
    expect(log(Defect::SyncsOnlyOwnWrites), "lost call: write, after a power loss", 2);
    expect(log(Defect::RewritesAtOpen), "lost call: write, after a kill", 1);
    expect(log(Defect::NoFolderSync).posix(), "lost call", 2);
    expect(log(Defect::BadClose), "does not open: bad header, after a close", 0);
    expect(log(Defect::IgnoresSyncError).failing_disk(), "after an error of the disk", 2);
    expect(log_on_thread(Defect::NoSync), "lost call: append", 1);
    expect(files(Defect::NoSync), "after a power loss", 1);
    expect(files(Defect::NoFolderSync), "lost call", 1);
    expect(files(Defect::WritesInPlace), "within put, after a kill", 1);
    expect(files_with_clear(Defect::None), "wrong contents: within clear", 3);
    expect(files_with_clear(Defect::NoSync).not_atomic(), "after a power loss", 1);
    expect(raft_log(Defect::UnsyncedVote), "broken log: lost vote", 1);
    expect(raft_log(Defect::NoChecksum), "after a power loss", 2);
    expect(raft_log(Defect::TruncatesInMemory), "broken log", 3);
    expect(raft_log(Defect::PurgesWithoutNote), "broken log: hole", 3);
}

#[sim_tokio::test]
fn a_failure_names_the_call_the_bytes_and_the_code_and_replays() {
    let story = expect(log(Defect::NoSync).seeds(1), "lost call: write, after a power loss", 2);
    for words in [
        "call 1 is lost, although call 2 has returned",
        "not synced, and lost: bytes 0..32 of /data/log",
        "flush`",
    ] {
        assert!(story.contains(words), "{words}: {story}");
    }

    expect(log(Defect::NoSync).replay(&story), "lost call", 2);
    log(Defect::None).replay(&story).run();
}

#[sim_tokio::test]
#[allow(clippy::disallowed_methods, reason = "stores use the files of std")]
fn a_failure_says_where_a_write_is_torn_and_where_its_item_differs() {
    let open = async |folder: &Path| {
        let path = folder.join("value");
        Ok((File::options().create(true).write(true).truncate(false).open(&path)?, path))
    };
    let store = Store::new(open, async |(_, path)| Ok(vec![fs::read(path)?]));
    let store = store.op("overwrite", Survives::PowerLoss, async |(file, _), call| {
        file.write_all_at(&call.bytes(), 0)?;
        Ok(file.sync_data()?)
    });

    let story = "call 1: store.overwrite(5000 bytes)\ncall 2: store.overwrite(5000 bytes)\nlose power";
    let story = expect(store.replay(story), "wrong contents", 2);
    assert_has(
        &story,
        &["not synced, and lost in part: bytes 0..5000 of /data/value (the file lacks ", "differ from byte "],
    );
}

#[sim_tokio::test]
fn replays_reach_a_recovery_a_close_a_second_crash_and_a_failing_sync() {
    for (defect, story, kind) in [
        (Defect::RewritesAtOpen, "call 1: store.write()\nkill\nkill", "lost call"),
        (Defect::BadClose, "close\nstart again", "does not open"),
        (
            Defect::SyncsOnlyOwnWrites,
            "call 1: store.write()\nkill\ncall 2: store.sync()\nlose power",
            "lost call",
        ),
        (
            Defect::IgnoresSyncError,
            "call 1: store.write()\nfail write or sync 1\ncall 2: store.sync()\nlose power",
            "lost call",
        ),
    ] {
        expect(log(defect).replay(story), kind, 2);
        log(Defect::None).replay(story).run();
    }
}

/// The first kill leaves either value in `a`. After the second, the disks differ only in the file that a power loss brings back.
#[sim_tokio::test]
fn disks_are_not_alike_if_their_replaced_files_differ() {
    let put = |number| format!("call {number}: store.put(\"a\")\n");
    let story = format!("{}{}kill\n{}kill\nlose power", put(1), put(2), put(3));
    files(Defect::None).posix().replay(&story).run();
}

#[sim_tokio::test]
fn a_call_may_be_half_done_only_if_it_is_marked() {
    let story = "call 1: store.put(\"a\")\ncall 2: store.put(\"b\")\ncall 3: store.clear()\nkill";
    expect(files_with_clear(Defect::None).replay(story), "wrong contents: within clear", 3);
    files_with_clear(Defect::None).not_atomic().replay(story).run();
}

#[sim_tokio::test]
fn a_checkpoint_after_a_recovery_may_remove_other_items_but_hides_no_defect() {
    let start = "call 1: store.append()\nclose\nstart again\n";
    let story = format!("{start}call 2: store.checkpoint()\ncall 3: store.append()");
    segments(Defect::None).replay(&story).replay(&format!("{story}\nkill")).run();

    expect(segments(Defect::DropsAppends).replay(&story), "wrong contents: in later calls", 3);
    expect(segments(Defect::LeavesGarbage).replay(&story), "wrong contents: in later calls", 3);
    let story = format!("{start}call 2: store.append()");
    expect(segments(Defect::Overwrites).replay(&story), "wrong contents: in later calls", 2);
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn spins() {
    let story = "call 1: store.set()\nkill";
    expect(locked(Duration::MAX).replay(story), "does not open: hang", 1);
    locked(Duration::from_secs(30)).replay(story).run();

    let story = "call 1: store.set()\nclose\nstart again";
    expect(rereading(100, u64::MAX).replay(story), "does not open: hang", 1);
    rereading(4_000, 10).replay(story).run();
}

#[test]
#[ignore = "slow"]
fn slow_a_process_that_spins_in_open_hangs_unless_it_has_a_timeout_or_gets_on() {
    output_in(Path::new("."), "stores::spins", &[("SIM_TOKIO", "process")], true);
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn has_endless_seeds() {
    log(Defect::None).seeds(1_000_000).run();
}

#[test]
fn a_search_ends_at_its_time_limit() {
    // Whether it has enough seeds for a pass by then depends on the machine.
    let mut command = std::process::Command::new(std::env::current_exe().unwrap());
    command.args(["stores::has_endless_seeds", "--exact", "--ignored", "--show-output"]);
    let output = command.env("SIM_SEARCH_TIME", "1").output().unwrap();

    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert_has(&text, &["the time limit of 1 s has ended the search after"]);
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn loses_power_after_a_sync() {
    files(Defect::None).replay("call 1: store.put(\"a\")\nlose power").run();
}

#[test]
fn a_replay_that_passes_shows_its_own_crash() {
    let output = output_in(Path::new("."), "stores::loses_power_after_a_sync", &[], true);
    assert_has(&output, &["the replay passes", "    lose power"]);
    assert_lacks(&output, &["    kill"]);
}

#[sim_tokio::test]
fn a_crash_during_the_creation_is_a_kind_of_its_own() {
    expect(log(Defect::NeedsHeader).seeds(1), "crash during creation: bad header, after a kill", 0);
    log(Defect::NeedsHeader).seeds(1).known_failure("crash during creation").run();
}

#[sim_tokio::test]
fn the_model_of_raft_finds_a_lost_vote_and_a_truncation_that_is_undone() {
    expect(raft_log(Defect::UnsyncedVote).replay("call 1: store.vote()\nlose power"), "lost vote", 1);
    let story = "call 1: store.append()\ncall 2: store.truncate()\ncall 3: store.append()\nkill";
    expect(raft_log(Defect::TruncatesInMemory).replay(story), "broken log", 3);
}

#[sim_tokio::test]
fn a_store_that_cannot_be_judged_is_no_pass() {
    let open = async |folder: &Path| Ok(Log::open(folder, Defect::None)?);
    let write = async |log: &mut Log, call: sim_tokio::stores::Call| {
        Ok(log.append(&call.bytes()).and_then(|()| log.flush())?)
    };

    let blind = Store::new(open, async |_| Ok(vec![0])).op("write", Survives::Kill, write);
    assert!(report_of(blind.seeds(1)).starts_with("not a pass: no call has changed the contents"));
    let timed = Store::new(open, async |_| Ok(vec![sim_tokio::time::wall_now().as_secs()])).op(
        "write",
        Survives::Kill,
        write,
    );
    assert!(report_of(timed).starts_with("not a pass: the same calls give different contents"));
}

#[sim_tokio::test]
fn a_mapped_file_moves_the_test_to_processes() {
    let story = "call 1: store.store()\nkill\ncall 2: store.sync()\nlose power";
    mapped(Defect::None).replay(story).run();
    let story = expect(mapped(Defect::NoSync).replay(&story.replace("kill", "")), "lost call", 2);
    // No system call has made that write.
    assert_has(&story, &["not synced, and lost: bytes 0..32 of /data/log\n"]);
}

#[sim_tokio::test]
#[ignore = "slow"]
fn slow_correct_stores_pass_as_processes() {
    mapped(Defect::None).run();
    log_on_thread(Defect::None).run();
}

/// In task nodes, only the first run would sync the folder.
#[sim_tokio::test]
#[allow(clippy::disallowed_methods, reason = "stores use the files of std")]
fn a_store_may_sync_its_folder_once_in_each_process() {
    static SYNCED: Once = Once::new();
    let open = async |folder: &Path| Ok((Log::open(folder, Defect::NoFolderSync)?, File::open(folder)?));
    Store::new(open, async |(log, _)| Ok(log.records.clone()))
        .op("buffer", Survives::Nothing, async |(log, _), call| Ok(log.append(&call.bytes())?))
        .op("sync", Survives::PowerLoss, async |(log, folder), _| {
            SYNCED.call_once(|| folder.sync_all().unwrap());
            Ok(log.sync()?)
        })
        .posix()
        .replay("call 1: store.buffer()\ncall 2: store.sync()\nlose power")
        .run();
}

/// Its reads are stale until it is opened again.
#[sim_tokio::test]
fn a_kill_is_not_blamed_if_a_close_does_the_same() {
    let open = async |folder: &Path| {
        let log = Log::open(folder, Defect::None)?;
        Ok((log.records.last().cloned(), log))
    };
    let store = Store::new(open, async |(cached, _)| Ok(Vec::from_iter(cached.clone()))).op(
        "write",
        Survives::Kill,
        async |(cached, log), call| {
            let bytes = call.bytes();
            cached.get_or_insert(bytes.clone());
            Ok(log.append(&bytes).and_then(|()| log.flush())?)
        },
    );
    let report = report_of(store.seeds(1));
    assert_has(&report, &["after a close"]);
    assert_lacks(&report, &["lost call: write, after a kill"]);
}

/// In task nodes, the static would keep each record.
#[sim_tokio::test]
fn a_cache_in_a_static_does_not_hide_a_loss() {
    static CACHE: Mutex<Vec<Vec<u8>>> = Mutex::new(Vec::new());
    let store = Store::new(async |_| Ok(()), async |()| Ok(CACHE.lock().unwrap().clone()));
    let store = store.op("write", Survives::Kill, async |(), call| {
        CACHE.lock().unwrap().push(call.bytes());
        Ok(())
    });
    expect(store.replay("call 1: store.write()\nkill"), "lost call", 1);
}
