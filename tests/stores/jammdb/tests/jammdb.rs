use sim_tokio::stores::{Store, Survives};
use support::expect_fault;

/// Its data and its root share one sync.
#[sim_tokio::test]
fn jammdb_does_not_open_after_a_power_loss() {
    let contents = async |db: &mut jammdb::DB| {
        let tx = db.tx(false)?;
        let Ok(bucket) = tx.get_bucket("b") else { return Ok(Vec::new()) };
        Ok(bucket.kv_pairs().map(|pair| (pair.key().to_vec(), pair.value().to_vec())).collect())
    };
    let store = Store::new(async |folder| Ok(jammdb::DB::open(folder.join("db"))?), contents).op(
        "put",
        Survives::PowerLoss,
        async |db, call| {
            let tx = db.tx(true)?;
            tx.get_or_create_bucket("b")?.put(call.choose(["k1", "k2", "k3"]), call.bytes())?;
            Ok(tx.commit()?)
        },
    );
    assert!(expect_fault(store, "does not open: panic").contains("after a power loss"));
}
