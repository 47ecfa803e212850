//! Small stores of several styles. Each is correct, unless it is given a defect.
#![allow(clippy::disallowed_methods, reason = "stores use the files and threads of std")]

use std::fs::{self, File};
use std::hash::{DefaultHasher, Hasher};
use std::io::{self, BufWriter, Read, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::mpsc;
use std::thread;
use std::time::{Duration, Instant};

use sim_tokio::stores::raft::{Entry, LogId, LogState, RaftLog, Vote};
use sim_tokio::stores::{Result, Store, Survives};

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Defect {
    None,
    NoSync,
    NoFlush,
    NoChecksum,
    /// New records follow the torn one, and the next recovery ends before them.
    KeepsTornTail,
    /// `sync` does nothing unless this incarnation has written.
    SyncsOnlyOwnWrites,
    /// The recovery writes its file again in place.
    RewritesAtOpen,
    NoFolderSync,
    /// An empty file does not open.
    NeedsHeader,
    /// The drop writes a record that the recovery refuses.
    BadClose,
    IgnoresSyncError,
    WritesInPlace,
    UnsyncedVote,
    TruncatesInMemory,
    PurgesWithoutNote,
    /// After a recovery, a record replaces the latest one.
    Overwrites,
    /// After a recovery, an append does nothing.
    DropsAppends,
    /// After a recovery, a checkpoint leaves an empty record.
    LeavesGarbage,
}

const HEAD_BYTES: usize = 12;

fn checksum(bytes: &[u8]) -> [u8; 8] {
    let mut hasher = DefaultHasher::new();
    hasher.write(bytes);
    hasher.finish().to_le_bytes()
}

pub fn frame(record: &[u8]) -> Vec<u8> {
    [&(record.len() as u32).to_le_bytes()[..], &checksum(record), record].concat()
}

/// The whole records, and the number of their bytes.
pub fn parse(bytes: &[u8], checks: bool) -> (Vec<Vec<u8>>, usize) {
    let (mut records, mut end) = (Vec::new(), 0);
    while let Some((head, rest)) = bytes[end..].split_first_chunk::<HEAD_BYTES>()
        && let Some(record) = rest.get(..u32::from_le_bytes(*head.first_chunk().unwrap()) as usize)
        && (!checks || head[4..] == checksum(record))
    {
        records.push(record.to_vec());
        end += HEAD_BYTES + record.len();
    }
    (records, end)
}

/// One file of records with checksums.
pub struct Log {
    file: BufWriter<File>,
    pub records: Vec<Vec<u8>>,
    has_written: bool,
    defect: Defect,
}

impl Log {
    pub fn open(folder: &Path, defect: Defect) -> io::Result<Self> {
        let path = folder.join("log");
        let is_new = !path.exists();
        let mut file = File::options().create(true).read(true).append(true).open(&path)?;
        if defect == Defect::NeedsHeader && is_new {
            file.write_all(&frame(b"header"))?;
            file.sync_data()?;
        }

        let bytes = fs::read(&path)?;
        let (records, end) = parse(&bytes, defect != Defect::NoChecksum);
        if defect == Defect::NeedsHeader && records.is_empty()
            || records.iter().any(Vec::is_empty) && defect == Defect::BadClose
        {
            return Err(io::Error::other("bad header"));
        }
        if defect == Defect::RewritesAtOpen {
            file.set_len(0)?;
            file.write_all(&bytes[..end])?;
            file.sync_data()?;
        } else if end < bytes.len() && defect != Defect::KeepsTornTail {
            file.set_len(end as u64)?;
            file.sync_data()?;
        }
        if defect != Defect::NoFolderSync {
            File::open(folder)?.sync_all()?;
        }
        Ok(Self { file: BufWriter::new(file), records, has_written: false, defect })
    }

    pub fn append(&mut self, record: &[u8]) -> io::Result<()> {
        self.file.write_all(&frame(record))?;
        self.records.push(record.to_vec());
        self.has_written = true;
        Ok(())
    }

    pub fn flush(&mut self) -> io::Result<()> {
        if self.defect == Defect::NoFlush { Ok(()) } else { self.file.flush() }
    }

    pub fn sync(&mut self) -> io::Result<()> {
        self.file.flush()?;
        match self.defect {
            Defect::NoSync => Ok(()),
            Defect::SyncsOnlyOwnWrites if !self.has_written => Ok(()),
            Defect::IgnoresSyncError => self.file.get_ref().sync_data().or(Ok(())),
            _ => self.file.get_ref().sync_data(),
        }
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        if self.defect == Defect::BadClose {
            let _ = self.file.write_all(&frame(b""));
        }
    }
}

/// With each of the three promises.
pub fn log(defect: Defect) -> Store<Log> {
    Store::new(async move |folder| Ok(Log::open(folder, defect)?), async |log| Ok(log.records.clone()))
        .op("write", Survives::Kill, async |log, call| {
            Ok(log.append(&call.bytes()).and_then(|()| log.flush())?)
        })
        .op("buffer", Survives::Nothing, async |log, call| Ok(log.append(&call.bytes())?))
        .op("sync", Survives::PowerLoss, async |log, _| Ok(log.sync()?))
}

/// A thread owns the log, and syncs each record.
pub fn log_on_thread(defect: Defect) -> Store<impl Sized> {
    let open = async move |folder: &Path| {
        let mut log = Log::open(folder, defect)?;
        let (requests, queue) = mpsc::channel::<Option<Vec<u8>>>();
        let (answer, answers) = mpsc::channel();
        thread::spawn(move || {
            for record in queue {
                let result = record.map_or(Ok(()), |record| log.append(&record).and_then(|()| log.sync()));
                let _ = answer.send(result.map(|()| log.records.clone()));
            }
        });
        Ok(move |record| -> Result<_> {
            requests.send(record)?;
            Ok(answers.recv()??)
        })
    };
    Store::new(open, async |ask| ask(None))
        .op("append", Survives::PowerLoss, async |ask, call| ask(Some(call.bytes())))
}

async fn replace(path: &Path, bytes: &[u8], defect: Defect) -> io::Result<()> {
    let draft = if defect == Defect::WritesInPlace { path.to_owned() } else { path.with_extension("new") };
    tokio::fs::write(&draft, bytes).await?;
    if defect != Defect::NoSync {
        tokio::fs::File::open(&draft).await?.sync_all().await?;
    }
    tokio::fs::rename(&draft, path).await?;
    sync_folder(path, defect)
}

fn sync_folder(file: &Path, defect: Defect) -> io::Result<()> {
    if defect == Defect::NoFolderSync { Ok(()) } else { File::open(file.parent().unwrap())?.sync_all() }
}

const KEYS: [&str; 3] = ["a", "b", "c"];

/// One file for each key, through `tokio::fs`.
pub fn files(defect: Defect) -> Store<PathBuf> {
    let contents =
        async |folder: &mut PathBuf| Ok(KEYS.map(|key| (key, fs::read(folder.join(key)).ok())).into());
    Store::new(async |folder| Ok(folder.to_owned()), contents)
        .op("put", Survives::PowerLoss, async move |folder, call| {
            Ok(replace(&folder.join(call.choose(KEYS)), &call.bytes(), defect).await?)
        })
        .op("remove", Survives::PowerLoss, async move |folder, call| {
            let path = folder.join(call.choose(KEYS));
            let _ = fs::remove_file(&path);
            Ok(sync_folder(&path, defect)?)
        })
}

/// The same with an operation that removes one file after the other.
pub fn files_with_clear(defect: Defect) -> Store<PathBuf> {
    files(defect).op("clear", Survives::PowerLoss, async |folder, _| {
        KEYS.iter().for_each(|key| drop(fs::remove_file(folder.join(key))));
        Ok(File::open(folder)?.sync_all()?)
    })
}

/// A file for each record. Each incarnation begins a new segment, and a checkpoint removes the earlier segments.
pub fn segments(defect: Defect) -> Store<(PathBuf, usize)> {
    let paths = |folder: &Path| -> io::Result<Vec<PathBuf>> {
        let paths = fs::read_dir(folder)?.map(|entry| Ok(entry?.path()));
        let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
        paths.retain(|path| path.extension().is_none());
        paths.sort();
        Ok(paths)
    };
    let number = |path: &PathBuf| path.file_name().unwrap().to_str().unwrap().parse::<usize>().unwrap();
    let end = move |folder: &Path| io::Result::Ok(paths(folder)?.last().map_or(0, |last| number(last) + 1));

    Store::new(
        async move |folder| Ok((folder.to_owned(), end(folder)?)),
        async move |(folder, _)| Ok(paths(folder)?.iter().map(fs::read).collect::<io::Result<Vec<_>>>()?),
    )
    .op("append", Survives::Kill, async move |(folder, start), call| {
        let bytes = call.bytes();
        let index = match defect {
            Defect::DropsAppends if *start > 0 => return Ok(()),
            Defect::Overwrites if *start > 0 => *start - 1,
            _ => end(folder)?,
        };
        fs::write(folder.join("record.new"), bytes)?;
        Ok(fs::rename(folder.join("record.new"), folder.join(format!("{index:04}")))?)
    })
    .not_atomic()
    .op("checkpoint", Survives::Kill, async move |(folder, start), _| {
        for path in paths(folder)?.iter().filter(|path| number(path) < *start) {
            if defect == Defect::LeavesGarbage { fs::write(path, "") } else { fs::remove_file(path) }?;
        }
        Ok(())
    })
    .not_atomic()
}

/// Its `open` spins on the lock of a killed process, and takes it over after `patience`.
pub fn locked(patience: Duration) -> Store<PathBuf> {
    let open = async move |folder: &Path| {
        let start = Instant::now();
        while File::create_new(folder.join("lock")).is_err() && start.elapsed() < patience {
            thread::yield_now();
        }
        Ok(folder.join("flag"))
    };
    Store::new(open, async |flag| Ok(vec![flag.exists()]))
        .op("set", Survives::Kill, async |flag, _| Ok(File::create(flag)?))
}

/// Its recovery reads a file of `length_bytes` one byte at a time, `rounds` times.
pub fn rereading(length_bytes: usize, rounds: u64) -> Store<PathBuf> {
    let open = async move |folder: &Path| {
        if let Ok(file) = File::open(folder.join("file")) {
            for _ in 0..rounds {
                (0..length_bytes as u64).try_for_each(|offset| file.read_at(&mut [0], offset).map(drop))?;
            }
        }
        Ok(folder.join("file"))
    };
    Store::new(open, async |path| Ok(vec![path.exists()]))
        .op("set", Survives::Kill, async move |path, _| Ok(fs::write(path, vec![1; length_bytes])?))
}

/// Records in a mapped file, which only a process can have.
pub struct Mapped {
    memory: &'static mut [u8],
}

#[allow(unsafe_code, reason = "it maps a file")]
pub fn mapped(defect: Defect) -> Store<Mapped> {
    use std::os::fd::AsRawFd;
    const BYTES: usize = 1 << 17;

    let sync = move |memory: &mut [u8]| {
        // SAFETY: the slice is the whole mapping.
        assert!(
            defect == Defect::NoSync
                || unsafe { libc::msync(memory.as_mut_ptr().cast(), BYTES, libc::MS_SYNC) } == 0
        );
    };
    let open = async move |folder: &Path| {
        let file =
            File::options().create(true).truncate(false).read(true).write(true).open(folder.join("log"))?;
        file.set_len(BYTES as u64)?;
        file.sync_all()?;
        // SAFETY: the file has that length, and the mapping lasts as long as the process.
        let memory = unsafe {
            let protection = libc::PROT_READ | libc::PROT_WRITE;
            let start =
                libc::mmap(std::ptr::null_mut(), BYTES, protection, libc::MAP_SHARED, file.as_raw_fd(), 0);
            assert_ne!(start, libc::MAP_FAILED);
            std::slice::from_raw_parts_mut(start.cast::<u8>(), BYTES)
        };
        // A record behind a torn one must not follow a new one of the same size.
        let end = parse(memory, true).1;
        memory[end..].fill(0);
        sync(memory);
        Ok(Mapped { memory })
    };
    Store::new(open, async |log| Ok(parse(log.memory, true).0))
        .op("store", Survives::Kill, async |log, call| {
            let (end, frame) = (parse(log.memory, true).1, frame(&call.bytes()));
            log.memory[end..][..frame.len()].copy_from_slice(&frame);
            Ok(())
        })
        .op("sync", Survives::PowerLoss, async move |log, _| {
            sync(log.memory);
            Ok(())
        })
}

/// The log store of a Raft, as a log of its changes.
pub struct Changes {
    log: Log,
    state: LogState,
}

impl Changes {
    pub fn open(folder: &Path, defect: Defect) -> io::Result<Self> {
        let mut store =
            Self { log: Log::open(folder, defect)?, state: LogState::new(None, None, Vec::new()) };
        store.log.records.clone().iter().for_each(|record| store.apply(record));
        Ok(store)
    }

    pub fn file(&self) -> io::Result<File> {
        self.log.file.get_ref().try_clone()
    }

    fn apply(&mut self, record: &[u8]) {
        let mut rest = &record[1..];
        let [first, second] = [(); 2].map(|()| {
            let mut bytes = [0; 8];
            rest.read_exact(&mut bytes).unwrap();
            u64::from_le_bytes(bytes)
        });
        let state = &mut self.state;
        match record[0] {
            b'v' => state.vote = Some(Vote::new(first, second)),
            b'a' => state.entries.push(Entry::new(LogId::new(first, second), rest.to_vec())),
            b't' => state.entries.retain(|entry| entry.id.index < first),
            kind => {
                state.entries.retain(|entry| entry.id.index > first);
                state.purged = (kind == b'p').then(|| LogId::new(first, second));
            }
        }
    }

    fn write(&mut self, kind: u8, [first, second]: [u64; 2], data: &[u8]) -> Result {
        let mut record = [&[kind][..], &first.to_le_bytes(), &second.to_le_bytes(), data].concat();
        self.apply(&record);
        match (kind, self.log.defect) {
            (b't', Defect::TruncatesInMemory) => return Ok(()),
            (b'p', Defect::PurgesWithoutNote) => record[0] = b'r',
            _ => {}
        }
        Ok(self.log.append(&record)?)
    }
}

impl RaftLog for Changes {
    async fn read(&mut self) -> Result<LogState> {
        Ok(LogState::new(self.state.vote, self.state.purged, self.state.entries.clone()))
    }

    async fn save_vote(&mut self, vote: Vote) -> Result {
        self.write(b'v', [vote.term, vote.server], &[])?;
        Ok(if self.log.defect == Defect::UnsyncedVote { self.log.flush() } else { self.log.sync() }?)
    }

    async fn append(&mut self, entries: Vec<Entry>) -> Result {
        self.begin_append(entries).await?;
        Ok(self.log.sync()?)
    }

    async fn begin_append(&mut self, entries: Vec<Entry>) -> Result {
        entries
            .iter()
            .try_for_each(|entry| self.write(b'a', [entry.id.index, entry.id.term], &entry.data))?;
        Ok(self.log.flush()?)
    }

    async fn truncate(&mut self, from: LogId, _: Option<LogId>) -> Result {
        self.write(b't', [from.index, 0], &[])
    }

    async fn purge(&mut self, upto: LogId) -> Result {
        self.write(b'p', [upto.index, upto.term], &[])
    }
}

pub fn raft_log(defect: Defect) -> Store<Changes> {
    Store::raft_log(async move |folder| Ok(Changes::open(folder, defect)?))
}
