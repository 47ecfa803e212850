use std::path::Path;
use std::sync::Arc;

use openraft::storage::Adaptor;
use openraft_sledstore::{SledStore, TypeConfig};
use sim_tokio::stores::{Result, Store};

type Log = Adaptor<TypeConfig, Arc<SledStore>>;

async fn open(folder: &Path) -> Result<Log> {
    Ok(Adaptor::new(SledStore::new(Arc::new(sled::open(folder)?)).await).0)
}

fn store() -> Store<Log> {
    Store::raft_log(async |folder| open(folder).await)
}

#[sim_tokio::test]
#[ignore = "it has no verdict: see results/stores.md"]
fn search() {
    store().run();
}
