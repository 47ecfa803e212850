//! Reads and restores the rows of a site's database, with the database's own client inside the simulation.
//!
//! ```text
//!   application ──► tables ──row triggers──► log table ──► client program ──► changes
//!                     ▲                                                          │
//!                     └───────────── deletes and inserts that undo them ─────────┘
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `value` | a value, and its form in the output of a client |
//! | `session` | a client program on a host |
//! | `schema` | tables and columns |
//! | `log` | the entries of a log table, and what undoes them |
//! | `closings` | the connections of the application that were in the way |
//! | `store` | one database: the steps that all products share |
//! | `files`, `logins` | the files of a host, and the accounts that a project sets |
//! | `postgres` | PostgreSQL |
//! | `replaced`, `sqlite`, `sqlite_files` | SQLite |
//! | `cascades`, `mysql`, `mysql_login` | MySQL and MariaDB |
//! | `search` | which databases a server uses |
//!
//! Invariant: between two calls, no client has a transaction.

mod value;
mod session;
mod schema;
mod log;
mod closings;
mod store;
mod files;
mod logins;
mod postgres;
mod replaced;
mod sqlite;
mod sqlite_files;
mod cascades;
mod mysql;
mod mysql_login;
mod search;

use std::collections::BTreeSet;

use faultrun_http::context::database::{Database, Pending, RowChange};
use sim_io::NodeId;
use sim_io::sync::Mutex;
use sim_runtime::check::Why;

use crate::services::Services;
pub(super) use closings::Closings;
use store::Store;

/// The name of the databases of `server`.
pub(super) async fn find(services: &Services, server: NodeId) -> Result<String, Why> {
    let stores = search::stores(services, &search::hosts_behind(services, server)).await?;
    let mut names = Vec::from_iter(stores.iter().map(Store::title));
    names.dedup();
    Ok(names.join(" and "))
}

/// Begins to record their changes.
pub(super) async fn open(services: &Services, server: NodeId) -> Result<Box<dyn Database>, Why> {
    let behind = search::hosts_behind(services, server);
    let all = Vec::from_iter(services.running_hosts());
    let mut stores = match search::stores(services, &behind).await {
        // The pilot run has found a database. In this run, the server may not have called it yet.
        Err(why) if behind.len() < all.len() => search::stores(services, &all).await.map_err(|_| why)?,
        found => found?,
    };

    let closings = services.run.shared::<Closings>();
    let mut names = BTreeSet::new();
    for store in &mut stores {
        store.begin(&mut names, &closings).await?;
    }
    Ok(Box::new(Stores { all: Mutex::new(stores), closed_connections: closings.count() }))
}

/// An application can spread its tables over several databases.
struct Stores {
    all: Mutex<Vec<Store>>,
    closed_connections: usize,
}

impl Database for Stores {
    fn closed_connections(&self) -> usize {
        self.closed_connections
    }

    fn changes(&self) -> Pending<'_, Vec<RowChange>> {
        Box::pin(async {
            let mut changes = Vec::new();
            for store in self.all.lock().await.iter() {
                changes.extend(store.changes().await?);
            }
            Ok(changes)
        })
    }

    fn keep(&self) -> Pending<'_, ()> {
        Box::pin(async {
            for store in self.all.lock().await.iter() {
                store.keep().await?;
            }
            Ok(())
        })
    }

    fn restore(&self) -> Pending<'_, ()> {
        Box::pin(async {
            for store in self.all.lock().await.iter() {
                store.restore().await?;
            }
            Ok(())
        })
    }
}
