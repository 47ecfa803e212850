//! Defects that a known failure, a call that is not atomic, an error of the disk or a read must not hide.
#![allow(clippy::disallowed_methods, reason = "stores use the files of std")]

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use sim_tokio::stores::{Store, Survives};

use super::styles::{Defect, Log, files, log};
use super::{expect, report_of};
use crate::outputs::{assert_has, output_in};

#[sim_tokio::test]
fn a_known_loss_after_a_kill_does_not_hide_that_after_a_power_loss() {
    let store =
        Store::new(async |folder| Ok(Log::open(folder, Defect::None)?), async |log| Ok(log.records.clone()))
            .op("write", Survives::PowerLoss, async |log, call| Ok(log.append(&call.bytes())?));
    let store = store.seeds(1).known_failure("after a kill").known_failure("after a close");
    expect(store, "lost call: write, after a power loss", 1);
}

/// Neither `forget` nor `trim` syncs its removal, which only `trim` may do.
fn with_removals() -> Store<PathBuf> {
    let remove = |path: PathBuf| drop(fs::remove_file(path));
    let contents = async |folder: &mut PathBuf| {
        Ok(Vec::from_iter(["a", "b"].into_iter().filter(|name| folder.join(name).exists())))
    };
    Store::new(async |folder| Ok(folder.to_owned()), contents)
        .op("fill", Survives::PowerLoss, async |folder, _| {
            File::create(folder.join("a"))?;
            File::create(folder.join("b"))?;
            Ok(File::open(folder)?.sync_all()?)
        })
        .not_atomic()
        .op("trim", Survives::Nothing, async move |folder, _| {
            remove(folder.join("a"));
            Ok(())
        })
        .not_atomic()
        .op("forget", Survives::PowerLoss, async move |folder, _| {
            remove(folder.join("b"));
            Ok(())
        })
        .op("nothing", Survives::PowerLoss, async |_, _| Ok(()))
}

#[sim_tokio::test]
fn a_call_that_is_not_atomic_excuses_only_its_own_removals() {
    let start = "call 1: store.fill()\ncall 2: store.trim()\n";
    with_removals().replay(&format!("{start}call 3: store.nothing()\nlose power")).run();
    expect(with_removals().replay(&format!("{start}call 3: store.forget()\nlose power")), "lost call", 3);
}

#[sim_tokio::test]
#[ignore = "its caller runs it"]
fn is_half_filled() {
    let contents = async |folder: &mut PathBuf| {
        Ok(Vec::from_iter(["a", "b"].into_iter().filter(|name| folder.join(name).exists())))
    };
    Store::new(async |folder| Ok(folder.to_owned()), contents)
        .op("fill", Survives::Kill, async |folder, _| {
            File::create(folder.join("a"))?;
            Ok(File::create(folder.join("b"))?)
        })
        .not_atomic()
        .seeds(1)
        .run();
}

#[test]
fn a_pass_counts_the_recoveries_that_are_not_fully_judged() {
    let output = output_in(Path::new("."), "stores::masking::is_half_filled", &[], true);
    assert_has(&output, &["not fully judged: the recoveries from "]);
}

#[sim_tokio::test]
fn a_replay_crashes_a_store_that_has_given_up_or_is_no_pass() {
    let start = "call 1: store.write()\nfail write or sync 1\ncall 2: store.write()\ncall 3: store.write()\n";
    log(Defect::None)
        .replay(&format!("{start}lose power"))
        .replay(&format!("{start}close\nstart again"))
        .run();
    expect(log(Defect::RewritesAtOpen).replay(&format!("{start}kill\nkill")), "lost call", 2);

    let stuck = files(Defect::None).op("stick", Survives::PowerLoss, async |folder, _| {
        if fs::write(folder.join("other"), "text").is_err() {
            std::future::pending::<()>().await;
        }
        Ok(())
    });
    let story = "fail write or sync 1\ncall 1: store.stick()\ncall 2: store.stick()\nkill";
    assert!(
        report_of(stuck.replay(story)).starts_with("not a pass: the store does not come to the step `kill`")
    );
}

#[sim_tokio::test]
fn a_read_that_flushes_does_not_hide_a_close_that_does_not() {
    let store = |flushes: bool| {
        let open = async |folder: &Path| Ok((Log::open(folder, Defect::None)?, Vec::<Vec<u8>>::new()));
        let flush = |(log, buffer): &mut (Log, Vec<Vec<u8>>)| {
            buffer.drain(..).try_for_each(|record| log.append(&record)).and_then(|()| log.flush())
        };
        Store::new(open, async move |store| Ok(flush(store).map(|()| store.0.records.clone())?))
            .op("buffer", Survives::Nothing, async |(_, buffer), call| {
                buffer.push(call.bytes());
                Ok(())
            })
            .close(
                Survives::Kill,
                async move |mut store| if flushes { Ok(flush(&mut store)?) } else { Ok(()) },
            )
    };
    let story = expect(store(false).seeds(1), "lost call: buffer, after a close", 1);
    store(true).replay(&story).run();
}
