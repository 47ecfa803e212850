//! A database for the pools.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use super::work;

#[derive(Clone, Default)]
pub struct Database {
    sessions: Arc<()>,
    refuses_next: Arc<AtomicBool>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Health {
    Good,
    /// The pool sees this when it gets the connection back.
    Broken,
    /// The pool sees this only when it tests the connection.
    Stale,
}

pub const HEALTHS: [Health; 3] = [Health::Good, Health::Broken, Health::Stale];

#[derive(Debug)]
pub struct Connection {
    pub health: Health,
    _session: Arc<()>,
}

impl Database {
    pub fn refuse_next(&self) {
        self.refuses_next.store(true, Relaxed);
    }

    pub fn connect_at_once(&self) -> Connection {
        Connection { health: Health::Good, _session: self.sessions.clone() }
    }

    async fn open(&self) -> Result<Connection, &'static str> {
        work().await;
        if self.refuses_next.swap(false, Relaxed) { Err("refused") } else { Ok(self.connect_at_once()) }
    }

    /// Counts the connections that have not been dropped.
    pub fn open_connections(&self) -> usize {
        Arc::strong_count(&self.sessions) - Arc::strong_count(&self.refuses_next)
    }
}

async fn test(health: Health) -> Result<(), &'static str> {
    work().await;
    if health == Health::Good { Ok(()) } else { Err("stale") }
}

impl bb8::ManageConnection for Database {
    type Connection = Connection;
    type Error = &'static str;

    async fn connect(&self) -> Result<Connection, Self::Error> {
        self.open().await
    }

    async fn is_valid(&self, connection: &mut Connection) -> Result<(), Self::Error> {
        test(connection.health).await
    }

    fn has_broken(&self, connection: &mut Connection) -> bool {
        connection.health == Health::Broken
    }
}

#[mobc::async_trait]
impl mobc::Manager for Database {
    type Connection = Connection;
    type Error = &'static str;

    async fn connect(&self) -> Result<Connection, Self::Error> {
        self.open().await
    }

    async fn check(&self, connection: Connection) -> Result<Connection, Self::Error> {
        test(connection.health).await.map(|()| connection)
    }

    fn validate(&self, connection: &mut Connection) -> bool {
        connection.health != Health::Broken
    }
}
