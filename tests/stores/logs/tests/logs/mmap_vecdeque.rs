//! A deque in mapped chunks, of two items here.

use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::Command;
use std::{env, fs};

use mmap_vecdeque::MmapVecDeque;
use sim_tokio::stores::Survives::PowerLoss;
use sim_tokio::stores::{Call, Result, Store};

use crate::expect;

type Deque = MmapVecDeque<[u8; 12]>;

fn open(folder: &Path) -> Result<Deque> {
    Ok(Deque::open_or_create(folder, Some(2))?)
}

fn item(call: &Call) -> [u8; 12] {
    *call.bytes().first_chunk().expect("a value has 20 bytes or more")
}

#[derive(Copy, Clone, Debug)]
enum Change {
    PushBack,
    PushFront,
    PopBack,
    PopFront,
}

fn change_and_commit(deque: &mut Deque, call: &Call, changes: usize) -> Result {
    for _ in 0..changes {
        match call.choose([Change::PushBack, Change::PushFront, Change::PopBack, Change::PopFront]) {
            Change::PushBack => deque.push_back(item(call))?,
            Change::PushFront => deque.push_front(item(call))?,
            Change::PopBack => _ = deque.pop_back()?,
            Change::PopFront => _ = deque.pop_front()?,
        }
    }
    Ok(deque.commit()?)
}

fn store() -> Store<Deque> {
    Store::new(
        async |folder| open(folder),
        async |deque| Ok(deque.iter().map(|item| String::from_utf8_lossy(&item[..]).into_owned()).collect()),
    )
    .op("push_back_and_commit", PowerLoss, async |deque, call| {
        deque.push_back(item(&call))?;
        Ok(deque.commit()?)
    })
    .op("commit_one", PowerLoss, async |deque, call| change_and_commit(deque, &call, 1))
    .op("commit_two", PowerLoss, async |deque, call| change_and_commit(deque, &call, 2))
    .op("commit_three", PowerLoss, async |deque, call| change_and_commit(deque, &call, 3))
}

#[sim_tokio::test]
fn a_push_overwrites_a_committed_item() {
    let story = "
        call 1: store.push_back_and_commit(20 bytes)
        call 2: store.push_back_and_commit(20 bytes)
        call 3: store.commit_three(PopBack, PushBack, 20 bytes, PushBack, 20 bytes)
        kill";
    expect(store().replay(story), "wrong contents");
}

#[test]
fn natively_a_push_overwrites_a_committed_item() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let mut deque = open(folder)?;
    deque.push_back([1; 12])?;
    deque.commit()?;
    deque.pop_back()?;
    deque.push_back([2; 12])?;
    std::mem::forget(deque);

    assert_eq!(open(folder)?.front(), Some([2; 12]));
    Ok(())
}

#[sim_tokio::test]
fn a_chunk_without_a_length_ends_the_process() {
    let story = "
        call 1: store.push_back_and_commit(20 bytes)
        call 2: store.push_back_and_commit(20 bytes)
        call 3: store.push_back_and_commit(20 bytes)
        kill
        call 4: store.push_back_and_commit(20 bytes)";
    expect(store().replay(story), "SIGBUS");
}

#[test]
fn natively_a_chunk_without_a_length_ends_the_process() -> Result {
    const SIGBUS: i32 = 7;
    if let Some(folder) = env::var_os("DEQUE") {
        return Ok(open(folder.as_ref())?.push_back([3; 12])?);
    }

    let folder = tempfile::tempdir()?;
    let mut deque = open(folder.path())?;
    deque.push_back([1; 12])?;
    deque.push_back([2; 12])?;
    deque.commit()?;

    // The next push creates this file before it sets its length.
    fs::write(folder.path().join("chunk_2147483649.bin"), "")?;
    let mut child = Command::new(env::current_exe()?);
    child.arg("natively_a_chunk_without_a_length").env("DEQUE", folder.path()).current_dir(&folder);
    assert_eq!(child.output()?.status.signal(), Some(SIGBUS));
    Ok(())
}
