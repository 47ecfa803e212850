//! The files of a server: reading them at boot, and the order of writes and syncs afterwards.
//!
//!   dir / hard-state      two slots of term and vote (`hard_state.rs`)
//!   dir / log-00000001 …  segments of the log (`segments.rs`, `wal.rs`)
//!   dir / ends-in-…       names the file that holds the end of the log (`end_marker.rs`)
//!   dir / snapshot        the state that replaces the front of the log (`snapshot.rs`)
//!
//! Data that a server reads at boot may exist only in the page cache: the previous process was killed during its
//! sync, or the sync failed and left pages marked as clean. So data without proof of durability is written again in
//! place and synced before the server relies on it.
//!
//! Invariant: a file is complete before it gets its name, and its name is durable before anything relies on it.
//! Not here: file formats (`hard_state.rs`, `snapshot.rs`, `wal.rs`), writes to the log (`segments.rs`).

use crate::codec::Malformed;
use crate::config::Config;
use crate::disk::end_marker::End;
use crate::disk::hard_state::{FILE_BYTES, HardState, SavedState};
use crate::disk::image::{Corrupt, HARD_STATE_FILE, recover_hard_state};
use crate::disk::segments::Segments;
use crate::disk::snapshot::{SNAPSHOT_FILE, Snapshot};
use crate::disk::{path_in, wal};
use crate::entries::{Base, Entries};
use crate::halt::Halt;
use crate::membership::Configuration;
use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::trace::{HardStateWritten, SnapshotConfigured, SnapshotStored};
use crate::types::Command;
use futures::future::try_join;
use sim_io::fs::{self, File, OpenOptions};
use sim_runtime::Handle;
use std::cell::Cell;
use std::io;
use std::path::Path;

/// Saves from this sequence number on state that the folder has an end marker. So a folder that has lost it differs from one of
/// an earlier release.
const MARKED_FROM: u64 = 1 << 48;

/// The recovered state of a server.
pub(crate) struct Recovered {
    pub(crate) hard_state: HardStateFile,
    pub(crate) snapshot: Option<Snapshot>,
    pub(crate) segments: Segments,
    /// The log after the snapshot.
    pub(crate) entries: Entries,
}

/// Reads a server's directory, creating it for a new server.
pub(crate) async fn recover(config: &Config, world: &Handle) -> Result<Recovered, Halt> {
    let dir = &config.dir;
    create_dir(dir, config.planted).await?;
    let (mut numbers, mut markers, mut has_snapshot) = (Vec::new(), Vec::new(), false);
    for entry in fs::read_dir(dir).await.map_err(Halt::DiskFailed)? {
        numbers.extend(wal::segment_number(&entry.file_name().to_string_lossy()));
        markers.extend(End::named(&entry.file_name().to_string_lossy()));
        has_snapshot |= entry.file_name() == SNAPSHOT_FILE;
    }
    numbers.sort_unstable();

    let snapshot = if has_snapshot { Some(read_snapshot(config, world).await?) } else { None };
    let new_cluster = Base { configuration: Configuration::of(config.founders), ..Base::default() };
    let base = snapshot.as_ref().map_or(new_cluster, Snapshot::base);
    let hard_state =
        HardStateFile::recover(config, world, has_snapshot || !numbers.is_empty(), !markers.is_empty());
    let log = Segments::recover(config, world, &numbers, &markers, base);
    let (hard_state, (mut segments, entries)) = try_join(hard_state, log).await?;
    // Names may be in the cache only, too.
    segments.sync_names(has_snapshot).await?;
    Ok(Recovered { hard_state, snapshot, segments, entries })
}

/// Reads the snapshot. Its contents were durable before it got its name. The name may be in the cache only, and it must be
/// durable before covered parts of the log are removed.
async fn read_snapshot(config: &Config, world: &Handle) -> Result<Snapshot, Halt> {
    let path = path_in(&config.dir, SNAPSHOT_FILE);
    let bytes = fs::read(&path).await.map_err(Halt::DiskFailed)?;
    let snapshot = Snapshot::decode(bytes).map_err(|Malformed| Corrupt::Snapshot)?;
    report_snapshot(config, &snapshot, &open(&path).await?, world);
    sync_dir(&config.dir, config.planted).await?;
    Ok(snapshot)
}

/// Replaces the snapshot by a newer one, durably.
pub(crate) async fn write_snapshot(config: &Config, world: &Handle, snapshot: &Snapshot) -> Result<(), Halt> {
    let file = replace_file(&config.dir, SNAPSHOT_FILE, snapshot.file(), config.planted).await?;
    report_snapshot(config, snapshot, &file, world);
    if config.planted.has(Mutant::SnapshotRenameUnsynced) {
        return Ok(());
    }
    sync_dir(&config.dir, config.planted).await
}

fn report_snapshot(config: &Config, snapshot: &Snapshot, file: &File, world: &Handle) {
    let Base { last, log_digest, configuration } = snapshot.base();
    if configuration != Configuration::of(config.founders) {
        world.emit(SnapshotConfigured { digest: Command::Configure(configuration).digest() });
    }
    let (file, len) = (file.id().0, snapshot.file().len() as u64);
    world.emit(SnapshotStored { index: last.index.0, term: last.term.0, log_digest, file, len });
}

/// Creates the directory, with durable names, before its first file. If there is a hard state, that has been done.
async fn create_dir(dir: &Path, planted: Planted) -> Result<(), Halt> {
    if fs::exists(path_in(dir, HARD_STATE_FILE)).await.map_err(Halt::DiskFailed)? {
        return Ok(());
    }
    fs::create_dir_all(dir).await.map_err(Halt::DiskFailed)?;
    for parent in dir.ancestors().skip(1) {
        // A relative path ends with the empty one.
        let parent = if parent.as_os_str().is_empty() { Path::new(".") } else { parent };
        match sync_dir(parent, planted).await {
            Err(Halt::DiskFailed(error)) if is_foreign(&error) => {}
            synced => synced?,
        }
    }
    Ok(())
}

/// Whether a sync failed because the directory belongs to another user or to a read-only file system, such as the root of a
/// container. The server has created nothing there.
fn is_foreign(error: &io::Error) -> bool {
    use io::ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem};
    matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem | InvalidInput)
}

pub(super) async fn sync(file: &File, planted: Planted) -> Result<(), Halt> {
    if planted.has(Mutant::ControlExtraFsync) {
        check_sync(file.sync_data().await, planted)?;
    }
    check_sync(file.sync_data().await, planted)
}

pub(super) async fn sync_dir(dir: &Path, planted: Planted) -> Result<(), Halt> {
    check_sync(fs::sync_dir(dir).await, planted)
}

/// After a failed sync, the contents of the disk are unknown, and the next sync may succeed without writing them. So
/// there is no retry.
fn check_sync(synced: io::Result<()>, planted: Planted) -> Result<(), Halt> {
    match synced {
        Err(_) if planted.has(Mutant::FsyncErrorIgnored) => Ok(()),
        done => done.map_err(Halt::DiskFailed),
    }
}

/// The file of term and vote.
pub(crate) struct HardStateFile {
    file: File,
    current: Cell<SavedState>,
    /// The number of saves in progress.
    saves: Cell<u32>,
    world: Handle,
    planted: Planted,
}

impl HardStateFile {
    async fn recover(
        config: &Config,
        world: &Handle,
        log_exists: bool,
        has_marker: bool,
    ) -> Result<Self, Halt> {
        let path = path_in(&config.dir, HARD_STATE_FILE);
        let bytes = match read_if_exists(&path).await {
            Err(_) if config.planted.has(Mutant::MetaMissingIsFresh) => None,
            read => read?,
        };
        if bytes.is_none() && !log_exists && !config.may_be_new && !config.planted.has(Mutant::AmnesiacRejoin)
        {
            return Err(Corrupt::Lost.into());
        }
        let current = match recover_hard_state(bytes.as_deref(), log_exists, config.planted) {
            Err(Corrupt::HardStateMissing) if config.planted.has(Mutant::MetaMissingIsFresh) => {
                SavedState::FIRST
            }
            found => found?,
        };
        if current.sequence >= MARKED_FROM && !has_marker {
            return Err(Corrupt::Lost.into());
        }
        if bytes.is_none() {
            create_atomically(&config.dir, current, config.planted).await?;
        }
        let file = open(&path).await?;
        let (world, planted) = (world.clone(), config.planted);
        let recovered = Self { file, current: Cell::new(current), saves: Cell::new(0), world, planted };
        recovered.write(current).await?;
        Ok(recovered)
    }

    /// The durable term and vote.
    pub(crate) fn get(&self) -> HardState {
        self.current.get().state
    }

    /// Makes a new term or vote durable; [`HardStateFile::get`] has it afterwards.
    pub(crate) async fn save(&self, state: HardState) -> Result<(), Halt> {
        let mut written = state;
        if self.planted.has(Mutant::UnpersistedVote) {
            written.voted_for = None;
        }
        let next = self.current.get().following(written, self.planted);
        let next = SavedState { sequence: next.sequence.max(MARKED_FROM), ..next };
        let under_way = Saving::begin(&self.saves);
        self.write(next).await?;
        drop(under_way);
        self.current.set(SavedState { state, ..next });
        Ok(())
    }

    /// Whether a save is in progress. Until it is done, the disk may have the old state or the new one.
    pub(crate) fn is_being_saved(&self) -> bool {
        self.saves.get() > 0
    }

    /// For planted defects: changes the state without writing it.
    pub(crate) fn set_unsaved(&self, state: HardState) {
        self.current.set(SavedState { state, ..self.current.get() });
    }

    /// Writes a state set by [`HardStateFile::set_unsaved`]. Later changes are kept.
    pub(crate) async fn save_current(&self) -> Result<(), Halt> {
        let next = self.current.get().following(self.get(), self.planted);
        self.write(next).await?;
        self.current.set(SavedState { state: self.get(), ..next });
        Ok(())
    }

    async fn write(&self, saved: SavedState) -> Result<(), Halt> {
        let bytes = saved.encode();
        self.file.write_all_at(&bytes, saved.offset()).await.map_err(Halt::DiskFailed)?;
        self.world.emit(HardStateWritten {
            term: saved.state.term.0,
            vote: saved.state.voted_for.map_or(0, |server| server.0.into()),
            file: self.file.id().0,
            offset: saved.offset(),
            len: bytes.len() as u64,
        });
        sync(&self.file, self.planted).await
    }
}

/// Counts a save in progress until it is dropped.
struct Saving<'a>(&'a Cell<u32>);

impl<'a> Saving<'a> {
    fn begin(saves: &'a Cell<u32>) -> Self {
        saves.set(saves.get() + 1);
        Self(saves)
    }
}

impl Drop for Saving<'_> {
    fn drop(&mut self) {
        self.0.set(self.0.get() - 1);
    }
}

/// Creates the file of term and vote.
async fn create_atomically(dir: &Path, first: SavedState, planted: Planted) -> Result<(), Halt> {
    let mut bytes = vec![0; FILE_BYTES as usize];
    let slot = first.encode();
    bytes[..slot.len()].copy_from_slice(&slot);
    replace_file(dir, HARD_STATE_FILE, &bytes, planted).await?;
    sync_dir(dir, planted).await
}

/// Creates or replaces a file atomically: after a crash it has the old contents or the new. Its name is not durable yet.
async fn replace_file(dir: &Path, name: &str, bytes: &[u8], planted: Planted) -> Result<File, Halt> {
    let draft = path_in(dir, &[name, ".draft"].concat());
    let mut options = OpenOptions::new();
    options.write(true).create(true).truncate(true);
    let file = options.open(&draft).await.map_err(Halt::DiskFailed)?;
    file.write_all_at(bytes, 0).await.map_err(Halt::DiskFailed)?;
    if name != SNAPSHOT_FILE || !planted.has(Mutant::SnapshotRenameUnsynced) {
        sync(&file, planted).await?;
    }
    fs::rename(&draft, path_in(dir, name)).await.map_err(Halt::DiskFailed)?;
    Ok(file)
}

pub(super) async fn open(path: &Path) -> Result<File, Halt> {
    OpenOptions::new().read(true).write(true).open(path).await.map_err(Halt::DiskFailed)
}

async fn read_if_exists(path: &Path) -> Result<Option<Vec<u8>>, Halt> {
    match fs::read(path).await {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Halt::DiskFailed(error)),
    }
}
