//! `object_store` 0.14 keeps files in a folder, and acknowledges them before they are on the disk. Its option `fsync`, which is
//! off by default, prevents the loss.

use std::time::Duration;

use object_store::{Error, ObjectStoreExt, local::LocalFileSystem, path::Path};
use sim_tokio::{PlanConfig, Simulation, checks, on_tokio};
use test_needs::quick;

/// Stores the files 0, 1, 2 .. that are missing, one after the other.
async fn store_files(fsync: bool) -> Result<(), Error> {
    let store = LocalFileSystem::new_with_prefix("/var/lib")?.with_fsync(fsync);
    for number in 0_u32.. {
        let (path, content) = (Path::from(number.to_string()), vec![7; 2_000]);
        let found = match store.get(&path).await {
            Ok(file) => file.bytes().await?.to_vec(),
            Err(Error::NotFound { .. }) => Vec::new(),
            Err(error) => return Err(error),
        };
        if found == content {
            continue;
        }
        store.put(&path, content.into()).await?;
        tracing::info!(number, "stored");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

fn files(fsync: bool) -> Simulation {
    Simulation::new("files")
        .processes(1, move |_| on_tokio(store_files(fsync)))
        .faults(PlanConfig::all())
        .invariant(|| checks::never_decreases("stored", "number"))
}

#[sim_tokio::test(seeds = 300)]
#[should_panic(expected = "never decreases")]
fn files_are_lost_by_default() -> Simulation {
    files(false)
}

#[quick(seeds = 30, check_determinism = 1)]
#[sim_tokio::test(seeds = 300, check_determinism)]
fn synced_files_stay() -> Simulation {
    files(true)
}
