//! Calls that open files.

use std::ffi::{OsString, c_int};
use std::fs;
use std::os::unix::ffi::OsStringExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use sim_world::fs::inodes::Inode;

use super::names::create;
use super::paths::{find_path, folder_of, note_failure, start_of, vfs};
use crate::abi::{Errno, Fd, Ptr, Result, SetIds, require};
use crate::consulted::{self, Aspect};
use crate::native::memory::create_memory_file;
use crate::objects::fs::{
    Device, File, Generated, Key, Location, Node, copied_from, copy_to, initialise, owner_for,
};
use crate::objects::pipe::PipeEnd;
use crate::objects::{OpenFile, refuse_with};
use crate::syscalls::{Context, tap};
use crate::vfs::{LastLink, Vfs};

/// The kernel's value. glibc defines it as 0.
const O_LARGEFILE: c_int = if cfg!(target_arch = "x86_64") { 0o100_000 } else { 0o400_000 };
/// `O_TMPFILE` is this bit and `O_DIRECTORY`.
const UNNAMED: c_int = libc::O_TMPFILE & !libc::O_DIRECTORY;
/// The access mode, and all bits from `O_CREAT` to `O_TMPFILE`. `open` ignores the others.
const KNOWN_FLAGS: c_int = libc::O_ACCMODE | (2 * UNNAMED - libc::O_CREAT);
const PATH_FLAGS: c_int = libc::O_PATH | libc::O_DIRECTORY | libc::O_NOFOLLOW | libc::O_CLOEXEC;

fn effective_flags(flags: c_int) -> c_int {
    let implied = if flags & libc::O_SYNC == 0 { O_LARGEFILE } else { O_LARGEFILE | libc::O_DSYNC };
    if flags & libc::O_PATH == 0 { flags & KNOWN_FLAGS | implied } else { flags & PATH_FLAGS }
}

pub(crate) async fn openat(ctx: &Context, folder: Fd, path: Ptr<u8>, flags: c_int, mode: u32) -> Result<Fd> {
    open_path(ctx, vfs(ctx), folder, path, effective_flags(flags), mode & 0o7777).await
}

pub(crate) async fn openat2(
    ctx: &Context,
    folder: Fd,
    path: Ptr<u8>,
    how: Ptr<[u64; 3]>,
    size: usize,
) -> Result<Fd> {
    const CONFINED: u64 = libc::RESOLVE_BENEATH | libc::RESOLVE_IN_ROOT;
    let extension = size.checked_sub(size_of::<[u64; 3]>()).ok_or(Errno(libc::EINVAL))?;
    require(
        size <= 4_096 && ctx.memory.bytes(how.at(1).cast(), extension)?.iter().all(|byte| *byte == 0),
        libc::E2BIG,
    )?;
    let [given, mode, restrictions] = ctx.memory.get(how)?;
    let flags = effective_flags(given as c_int);
    let valid_mode = if flags & (libc::O_CREAT | UNNAMED) == 0 { 0 } else { 0o7777 };
    require(given & !(flags as u64) == 0 && mode & !valid_mode == 0, libc::EINVAL)?;
    require(restrictions < 2 * libc::RESOLVE_CACHED && restrictions & CONFINED != CONFINED, libc::EINVAL)?;
    require(
        restrictions & libc::RESOLVE_CACHED == 0 || flags & (libc::O_CREAT | libc::O_TRUNC | UNNAMED) == 0,
        libc::EAGAIN,
    )?;
    open_path(ctx, Vfs { restrictions, ..vfs(ctx) }, folder, path, flags, mode as u32).await
}

async fn open_path(
    ctx: &Context,
    vfs: Vfs<'_>,
    folder: Fd,
    path: Ptr<u8>,
    flags: c_int,
    mode: u32,
) -> Result<Fd> {
    let has = |flag| flags & flag == flag;
    require(!has(libc::O_CREAT | libc::O_DIRECTORY), libc::EINVAL)?;
    require(
        !has(UNNAMED) || has(libc::O_TMPFILE) && flags & libc::O_ACCMODE != libc::O_RDONLY,
        libc::EINVAL,
    )?;
    let (address, path) = (path, ctx.memory.path(path)?);
    let opened = find_and_open(ctx, vfs, folder, &path, flags, mode).await;
    tap::note_open(ctx, &path, address, flags, opened);
    opened
}

async fn find_and_open(
    ctx: &Context,
    vfs: Vfs<'_>,
    folder: Fd,
    path: &Path,
    flags: c_int,
    mode: u32,
) -> Result<Fd> {
    let has = |flag| flags & flag == flag;
    ctx.free_descriptor()?;
    let start = if vfs.restrictions & libc::RESOLVE_IN_ROOT == 0 {
        start_of(ctx, folder, path)
    } else {
        folder_of(ctx, folder)
    }?;
    let has_slash = path.as_os_str().as_encoded_bytes().ends_with(b"/");
    let last = match () {
        () if has(libc::O_CREAT) && (has(libc::O_EXCL) || has_slash) => LastLink::Name,
        () if has(libc::O_NOFOLLOW) => LastLink::Keep,
        () if has(libc::O_CREAT) => LastLink::Create,
        () => LastLink::Follow,
    };
    let note = |error: &Errno| note_failure(ctx, *error, folder, path, true);
    let place = vfs.place(start, path, last).inspect_err(note)?;
    let mode = libc::S_IFREG | mode & !ctx.process.umask.get();
    if has(libc::O_CREAT) {
        require(!(place.has_slash && place.has_plain_name()), libc::EISDIR)?;
        let Some(entry) = &place.entry else {
            let node = Node::Stored(create(ctx, &place, mode)?);
            return open_as_is(ctx, Location { node, path: place.folder.path.join(place.name) }, flags);
        };
        require(!has(libc::O_EXCL), libc::EEXIST)?;
        require(!entry.is_folder(), libc::EISDIR)?;
    }
    let found = place.existing().inspect_err(note)?;
    require(!has(libc::O_DIRECTORY) || found.is_folder(), libc::ENOTDIR)?;
    if has(UNNAMED) {
        let (owner, mode) = found.new_entry(&ctx.credentials, mode);
        let inode = create_unnamed(ctx, &vfs.writable_folder(&found)?, mode)?;
        inode.metadata(|_, extras| (extras.owner, extras.is_linkable) = (Some(owner), !has(libc::O_EXCL)));
        let path = found.path.join(format!("#{}", inode.id().0));
        return open_as_is(ctx, Location { node: Node::Stored(inode), path }, flags);
    }
    found.stored().and_then(copied_from).inspect(|real| consulted::note(real, Aspect::Contents));
    if has(libc::O_PATH) { open_as_is(ctx, found, flags) } else { open_existing(ctx, found, flags).await }
}

fn open_as_is(ctx: &Context, location: Location, flags: c_int) -> Result<Fd> {
    ctx.open(File::new(&ctx.machine.files, location, flags), flags)
}

pub(super) fn create_unnamed(ctx: &Context, folder: &Inode, mode: u32) -> Result<Inode> {
    let inode = ctx.machine.files.with_room(folder, || folder.create_unnamed())?;
    initialise(&inode, mode);
    inode.metadata(|_, extras| extras.owner = Some(owner_for(&ctx.credentials)));
    Ok(inode)
}

async fn open_existing(ctx: &Context, found: Location, flags: c_int) -> Result<Fd> {
    let (files, kind, truncates) = (&ctx.machine.files, found.kind(), flags & libc::O_TRUNC != 0);
    let wanted = match flags & libc::O_ACCMODE {
        libc::O_RDONLY if !truncates => libc::R_OK,
        libc::O_WRONLY => libc::W_OK,
        _ => libc::R_OK | libc::W_OK,
    };
    require(kind != libc::S_IFLNK, libc::ELOOP)?;
    require(kind != libc::S_IFDIR || wanted == libc::R_OK, libc::EISDIR)?;
    found.permit(&ctx.credentials, wanted)?;
    require(flags & libc::O_NOATIME == 0 || found.is_owned_by(&ctx.credentials), libc::EPERM)?;
    if wanted & libc::W_OK != 0 {
        ctx.machine.check_not_running(&found)?;
    }
    match (&found.node, kind) {
        (Node::Real(file), _) if kind != libc::S_IFDIR => drop(files.real.open(file)?),
        (Node::Open(file), libc::S_IFIFO) => return reopen_pipe(ctx, file, flags),
        (Node::Open(_) | Node::Generated(Generated::Device(Device::Terminal)), _) | (_, libc::S_IFSOCK) => {
            return Err(Errno(libc::ENXIO));
        }
        (Node::Generated(Generated::Device(Device::PseudoTerminals)), _) => {
            return Err(refuse_with(libc::ENODEV, "open of a pseudoterminal"));
        }
        (Node::Stored(_), libc::S_IFIFO) => return open_fifo(ctx, found, flags).await,
        (Node::Stored(inode), libc::S_IFREG) if truncates => files.set_len(inode, 0)?,
        // The devices of an image are those of a file system with `nodev`.
        (Node::Stored(_), libc::S_IFCHR | libc::S_IFBLK) => return Err(Errno(libc::EACCES)),
        (Node::Stored(inode), _) => inode.check_read_faults()?,
        _ => {}
    }
    require(flags & libc::O_DIRECT == 0 || kind == libc::S_IFREG, libc::EINVAL)?;
    open_as_is(ctx, found, flags)
}

async fn open_fifo(ctx: &Context, fifo: Location, flags: c_int) -> Result<Fd> {
    let is_shared = Key::is_in_volume(fifo.key().number());
    let fifos = if is_shared { &ctx.machine.shared.fifos } else { &ctx.machine.fifos };
    let end = ctx.interruptible(fifos.open(fifo.shown_path(), fifo.status()?.stat, flags)).await??;
    ctx.open(Rc::new(end), flags)
}

/// Opens a pipe or standard stream by its link in `/proc`.
fn reopen_pipe(ctx: &Context, end: &Rc<OpenFile>, flags: c_int) -> Result<Fd> {
    if let Some(end) = end.downcast::<PipeEnd>() {
        return ctx.open(Rc::new(end.pipe.end(flags)), flags);
    }
    let (old, new) = (end.flags.get() & libc::O_ACCMODE, flags & libc::O_ACCMODE);
    let access = match () {
        () if old == new || old == libc::O_RDWR => new,
        // Loggers open `/dev/stdout` for reading and writing, and only write.
        () if new == libc::O_RDWR => old,
        () => return Err(refuse_with(libc::EACCES, "open of the other end of a pipe through /proc")),
    };
    ctx.open(end.object.clone(), flags & !libc::O_ACCMODE | access)
}

pub(crate) fn memfd_create(ctx: &Context, name: Ptr<u8>, flags: u32) -> Result<Fd> {
    const MAX_NAME_BYTES: usize = 249;
    const EXECUTION: u32 = libc::MFD_NOEXEC_SEAL | libc::MFD_EXEC;
    // Without `MFD_HUGETLB`: the machine has no huge pages.
    require(
        flags & !(libc::MFD_CLOEXEC | libc::MFD_ALLOW_SEALING | EXECUTION) == 0
            && flags & EXECUTION != EXECUTION,
        libc::EINVAL,
    )?;
    let name = ctx.memory.string(name, MAX_NAME_BYTES + 1)?;
    require(name.len() <= MAX_NAME_BYTES, libc::EINVAL)?;
    let (permissions, seals) = match () {
        () if flags & libc::MFD_NOEXEC_SEAL != 0 => (0o666, libc::F_SEAL_EXEC),
        () if flags & libc::MFD_ALLOW_SEALING != 0 => (0o777, 0),
        () => (0o777, libc::F_SEAL_SEAL),
    };
    let inode = create_unnamed(ctx, &ctx.machine.files.memory, libc::S_IFREG | permissions)?;
    inode.metadata(|_, extras| extras.seals = Some(seals));
    let path = OsString::from_vec([b"/memfd:", &name[..]].concat()).into();
    let on_exec = if flags & libc::MFD_CLOEXEC == 0 { 0 } else { libc::O_CLOEXEC };
    open_as_is(ctx, Location { node: Node::Stored(inode), path }, libc::O_RDWR | O_LARGEFILE | on_exec)
}

/// A file that the caller may execute.
pub(crate) struct Executable {
    /// Its absolute path in the node, without links.
    pub(crate) path: PathBuf,
    /// The real file, the one in the cache of images, or a memory file with the contents of a simulated one.
    pub(crate) file: Rc<fs::File>,
    /// Whether `path` is also its path on the real machine.
    pub(crate) is_real: bool,
    /// It is a memory file with the bytes of a file on the disk.
    pub(crate) is_copy: bool,
    pub(crate) set_ids: SetIds,
    /// `None` for a real file.
    pub(crate) stored: Option<Location>,
}

/// Looks up the program of `execveat`. `flags` may have `AT_EMPTY_PATH` and `AT_SYMLINK_NOFOLLOW`.
pub(crate) fn open_executable(ctx: &Context, folder: Fd, path: &Path, flags: c_int) -> Result<Executable> {
    let found = find_path(ctx, folder, path, flags)
        .inspect_err(|error| note_failure(ctx, *error, folder, path, true))?;
    require(found.kind() != libc::S_IFLNK, libc::ELOOP)?;
    require(found.kind() == libc::S_IFREG, libc::EACCES)?;
    found.permit(&ctx.credentials, libc::X_OK)?;
    let files = &ctx.machine.files;
    let (file, is_real, is_copy) = match &found.node {
        Node::Real(real) => (files.real.open(real)?, !files.has_image(), false),
        Node::Stored(inode) => {
            // The descriptor of `memfd_create` does not count as a writer.
            if inode.metadata(|_, extras| extras.seals.is_none()) {
                ctx.machine.check_not_written(&found)?;
            }
            match files.cached_file(&found) {
                Some(file) => (file, false, false),
                None => (copy_to_memory(ctx, inode)?, false, true),
            }
        }
        Node::Generated(_) | Node::Open(_) => return Err(Errno(libc::EACCES)),
    };
    let path = match &found.node {
        // A program that was named by a relative path looks for its libraries beside its real one.
        Node::Real(real) if is_real && !real.path.starts_with("/proc") => real.path.clone(),
        _ => found.current_path(),
    };
    Ok(Executable {
        path,
        file,
        is_real,
        is_copy,
        set_ids: found.set_ids(),
        stored: found.stored().is_some().then_some(found),
    })
}

fn copy_to_memory(ctx: &Context, inode: &Inode) -> Result<Rc<fs::File>> {
    ctx.machine.files.cache.write_back_range(inode, &(0..u64::MAX))?;
    inode.check_read_faults()?;
    let file = create_memory_file("program")?;
    copy_to(inode, &file)?;
    Ok(Rc::new(file))
}
