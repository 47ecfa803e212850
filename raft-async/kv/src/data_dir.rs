//! The data folder of a server: its lock, the version of its format, and whose it is.
//!
//! ```text
//!   raft-kv.json                     {"format":1,"id":2,"founders":[1,2,3]}: written before all other files
//!   hard-state, log-*, snapshot, ..  the files of raft-async, in that format
//! ```
//!
//! Invariants: nothing is read or written without the lock; a folder that is refused stays as it is.
//! Not here: the files of Raft (`raft_async::disk`).

use std::io::{self, ErrorKind};
use std::os::fd::OwnedFd;
use std::path::{Path, PathBuf};

use raft_async::membership::Members;
use raft_async::types::ServerId;
use rustix::fs::{FlockOperation, Mode, OFlags, flock};
use serde::{Deserialize, Serialize};
use sim_io::fs::{self, File};

use crate::args::Server;
use crate::error::Error;

/// The version of all files in a folder. A release that changes any of them must raise it, and still read the earlier ones.
const FORMAT: u64 = 1;

const MANIFEST: &str = "raft-kv.json";
const DRAFT: &str = "raft-kv.json.draft";

#[derive(Serialize, Deserialize)]
struct Manifest {
    format: u64,
    id: u16,
    /// The log has no entry for the first configuration, so it must not change with the command line.
    founders: Vec<u16>,
    /// The former members of a recovered cluster. Their logs may conflict with this one, so the server ignores them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    retired: Vec<u16>,
}

/// The part of a manifest that every format has.
#[derive(Deserialize)]
struct Version {
    format: u64,
}

/// A data folder, locked until this is dropped or the process ends.
pub(crate) struct DataDir {
    pub(crate) path: PathBuf,
    pub(crate) founders: Members,
    pub(crate) retired: Members,
    _lock: OwnedFd,
}

impl DataDir {
    /// Opens the folder of `server`. A new one gets `all` servers as founders, unless the arguments name others.
    pub(crate) async fn open(server: &Server, all: Members) -> Result<Self, Error> {
        let opened = Self::open_at(std::path::absolute(&server.data_dir)?, server, all).await;
        opened.map_err(|error| Error::Failed(format!("cannot use `{}`: {error}", server.data_dir.display())))
    }

    async fn open_at(path: PathBuf, server: &Server, all: Members) -> io::Result<Self> {
        if server.create_if_missing {
            fs::create_dir_all(&path).await?;
        } else if !fs::exists(&path).await? {
            return Err(no_data());
        }
        let lock = lock(&path)?;
        let (founders, retired) = match fs::read(path.join(MANIFEST)).await {
            Ok(bytes) => members_in(&bytes, server)?,
            Err(error) if error.kind() == ErrorKind::NotFound => {
                (create(&path, server, server.founders.unwrap_or(all)).await?, Members::NONE)
            }
            Err(error) => return Err(error),
        };
        // Also for a manifest that was found: its writer may have been killed before this sync.
        fs::sync_dir(&path).await?;
        Ok(Self { path, founders, retired, _lock: lock })
    }

    /// Notes durably that server `id` must never listen to these `others` again.
    pub(crate) async fn retire(&mut self, id: ServerId, others: Members) -> io::Result<()> {
        self.retired = self.retired.or(others);
        write_manifest(&self.path, id, self.founders, self.retired).await?;
        fs::sync_dir(&self.path).await
    }
}

fn no_data() -> io::Error {
    io::Error::other(
        "it has no data\n\
         help: check the path. `serve` needs `--create-if-missing` at its first start; a server that has lost its files needs a new id",
    )
}

/// Locks the folder itself, so that no file is left in a folder that is then refused.
fn lock(path: &Path) -> io::Result<OwnedFd> {
    let folder = rustix::fs::open(path, OFlags::RDONLY | OFlags::DIRECTORY | OFlags::CLOEXEC, Mode::empty())?;
    match flock(&folder, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(folder),
        Err(rustix::io::Errno::WOULDBLOCK) => Err(io::Error::other("another process has locked it")),
        Err(error) => Err(error.into()),
    }
}

/// Checks a manifest against the arguments. Returns the founders and the retired servers.
fn members_in(bytes: &[u8], server: &Server) -> io::Result<(Members, Members)> {
    let damaged = |why: &dyn std::fmt::Display| io::Error::other(format!("`{MANIFEST}` is damaged: {why}"));
    let Version { format } = serde_json::from_slice(bytes).map_err(|error| damaged(&error))?;
    if format != FORMAT {
        return Err(io::Error::other(format!(
            "it has format {format}, and this release reads format {FORMAT}"
        )));
    }
    let Manifest { id, founders, retired, .. } =
        serde_json::from_slice(bytes).map_err(|error| damaged(&error))?;
    if founders.is_empty() || founders.iter().chain(&retired).any(|id| !(1..=Members::MAX_ID).contains(id)) {
        return Err(damaged(&"invalid ids of servers"));
    }
    let founders: Members = founders.into_iter().map(ServerId).collect();
    if ServerId(id) != server.id {
        return Err(io::Error::other(format!("it belongs to server {id}, and `--id` is {}", server.id)));
    }
    if server.founders.is_some_and(|given| given != founders) {
        return Err(io::Error::other(format!("its founders are {founders}, and `--founders` names others")));
    }
    Ok((founders, retired.into_iter().map(ServerId).collect()))
}

/// Writes the manifest into an empty folder, atomically.
async fn create(path: &Path, server: &Server, founders: Members) -> io::Result<Members> {
    let entries = fs::read_dir(path).await?;
    if entries.iter().any(|entry| entry.file_name() != DRAFT && entry.file_name() != "lost+found") {
        return Err(io::Error::other(format!("it is not empty, and has no `{MANIFEST}`")));
    }
    if !server.create_if_missing {
        return Err(no_data());
    }
    write_manifest(path, server.id, founders, Members::NONE).await?;
    Ok(founders)
}

async fn write_manifest(path: &Path, id: ServerId, founders: Members, retired: Members) -> io::Result<()> {
    let [founders, retired] = [founders, retired].map(|servers| servers.iter().map(|id| id.0).collect());
    let manifest = Manifest { format: FORMAT, id: id.0, founders, retired };
    let draft = File::create(path.join(DRAFT)).await?;
    draft.append((serde_json::to_string(&manifest)? + "\n").as_bytes()).await?;
    draft.sync_all().await?;
    fs::rename(path.join(DRAFT), path.join(MANIFEST)).await
}
