use std::path::Path;

use checks::{expect_fault, real};
use nebari::io::fs::StdFile;
use nebari::tree::{Root, Unversioned};
use nebari::{Config, Roots, Tree};
use sim_tokio::stores::Survives::{Nothing, PowerLoss};
use sim_tokio::stores::{Result, Store};

use crate::KEYS;

const TREES: [&str; 2] = ["one", "two"];

fn open(folder: &Path) -> Result<Roots<StdFile>> {
    Ok(Config::default_for(folder.join("db")).open()?)
}

fn tree(roots: &Roots<StdFile>, name: &'static str) -> Result<Tree<Unversioned, StdFile>> {
    Ok(roots.tree(Unversioned::tree(name))?)
}

fn contents(roots: &Roots<StdFile>) -> Result<Vec<(&'static str, Vec<u8>, Vec<u8>)>> {
    let mut all = Vec::new();
    for name in TREES {
        let pairs = tree(roots, name)?.get_range(&(..))?;
        all.extend(pairs.iter().map(|(key, value)| (name, key.to_vec(), value.to_vec())));
    }
    Ok(all)
}

fn set_in_both(roots: &Roots<StdFile>, key: &'static str, value: &[u8]) -> Result {
    let transaction = roots.transaction(&TREES.map(Unversioned::tree))?;
    for index in 0..TREES.len() {
        transaction.tree::<Unversioned>(index).ok_or("no tree")?.set(key, value.to_vec())?;
    }
    Ok(transaction.commit()?)
}

fn store() -> Store<Roots<StdFile>> {
    Store::new(async |folder| open(folder), async |roots| contents(roots))
        .op("set", PowerLoss, async |roots, call| {
            Ok(tree(roots, "one")?.set(call.choose(KEYS), call.bytes())?)
        })
        .op("remove", PowerLoss, async |roots, call| {
            Ok(tree(roots, "one")?.remove(call.choose(KEYS).as_bytes())?)
        })
        .op("set_in_both", PowerLoss, async |roots, call| {
            set_in_both(roots, call.choose(KEYS), &call.bytes())
        })
        .op("compact", Nothing, async |roots, _| Ok(tree(roots, "one")?.compact()?))
}

#[sim_tokio::test]
fn half_of_an_interrupted_transaction_comes_back() {
    let story = r#"store.set_in_both("a", 20 bytes); kill; store.remove("a"); close; start again"#;
    expect_fault(store(), story, "wrong contents");
}

#[tokio::test]
async fn real_half_of_an_interrupted_transaction_comes_back() -> Result {
    let work = async |folder: &Path| set_in_both(&open(folder)?, "a", b"interrupted");
    let folder = real::killed_before(1, "write", "db/_transactions", work).await;
    let roots = open(folder.path())?;
    assert_eq!(contents(&roots)?, []);
    tree(&roots, "one")?.set("b", "later")?;
    drop(roots);

    let expected = [("one", b"b".into(), b"later".into()), ("two", b"a".into(), b"interrupted".into())];
    assert_eq!(contents(&open(folder.path())?)?, expected);
    Ok(())
}

#[sim_tokio::test]
fn has_no_other_kind_of_failure() {
    store().known_failure("lost call").known_failure("wrong contents").run();
}
