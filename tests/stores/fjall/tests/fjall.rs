use std::path::Path;

use fjall::{Database, Keyspace, PersistMode};
use sim_tokio::stores::Store;
use sim_tokio::stores::Survives::{Kill, PowerLoss};
use support::expect_fault;

const KEYS: [&str; 3] = ["k1", "k2", "k3"];

fn fjall() -> Store<(Keyspace, Database)> {
    let open = async |folder: &Path| {
        let db = Database::builder(folder).open()?;
        Ok((db.keyspace("items", Default::default)?, db))
    };
    Store::new(open, async |(items, _)| {
        items
            .iter()
            .map(|item| Ok(item.into_inner().map(|(key, value)| (key.to_vec(), value.to_vec()))?))
            .collect()
    })
    .op("insert", Kill, async |(items, _), call| Ok(items.insert(call.choose(KEYS), call.bytes())?))
    .op("remove", Kill, async |(items, _), call| Ok(items.remove(call.choose(KEYS))?))
    .op("persist", PowerLoss, async |(_, db), _| Ok(db.persist(PersistMode::SyncAll)?))
}

#[sim_tokio::test]
fn fjall_does_not_open_after_a_kill_during_its_creation() {
    assert!(expect_fault(fjall(), "crash during creation").contains("after a kill"));
}

#[sim_tokio::test]
fn fjall_passes_after_its_creation() {
    fjall().known_failure("crash during creation").run();
}
