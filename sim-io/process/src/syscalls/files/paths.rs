//! Path arguments, the working directory and the root folder.

use std::ffi::c_int;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use crate::HOME;
use crate::abi::{Capability, Errno, Fd, Ptr, Result, require};
use crate::native::grants::normal;
use crate::objects::fs::Location;
use crate::syscalls::{Context, tap};
use crate::vfs::{LastLink, Place, Vfs, location_of};

pub(crate) const HERE: Fd = Fd(libc::AT_FDCWD);
/// The flags that select the file of an `*at` call.
pub(super) const LOOKUP_FLAGS: c_int = libc::AT_SYMLINK_NOFOLLOW | libc::AT_EMPTY_PATH;

pub(super) fn vfs(ctx: &Context) -> Vfs<'_> {
    Vfs {
        machine: &ctx.machine,
        process: ctx.process.id,
        thread: ctx.thread.id(),
        credentials: &ctx.credentials,
        restrictions: 0,
    }
}

/// The file of `fd`, which may be `AT_FDCWD` or have `O_PATH`.
pub(super) fn folder_of(ctx: &Context, fd: Fd) -> Result<Location> {
    if fd == HERE { Ok(ctx.process.folder.borrow().clone()) } else { referred(ctx, fd) }
}

/// The file of `fd`, which may have `O_PATH`.
pub(crate) fn referred(ctx: &Context, fd: Fd) -> Result<Location> {
    Ok(location_of(&ctx.process.descriptors.get(fd)?))
}

pub(crate) fn opened(ctx: &Context, fd: Fd) -> Result<Location> {
    Ok(location_of(&ctx.file(fd)?))
}

/// The folder at which `path` begins.
pub(super) fn start_of(ctx: &Context, folder: Fd, path: &Path) -> Result<Location> {
    require(!path.as_os_str().is_empty(), libc::ENOENT)?;
    if path.is_absolute() { Ok(ctx.machine.files.root()) } else { folder_of(ctx, folder) }
}

pub(super) fn place(ctx: &Context, folder: Fd, path: &Path, last: LastLink) -> Result<Place> {
    vfs(ctx).place(start_of(ctx, folder, path)?, path, last)
}

/// The existing file that `path` names, under [`LOOKUP_FLAGS`].
pub(crate) fn find_path(ctx: &Context, folder: Fd, path: &Path, flags: c_int) -> Result<Location> {
    if flags & libc::AT_EMPTY_PATH != 0 && path.as_os_str().is_empty() {
        return folder_of(ctx, folder);
    }
    tap::note_lookup(ctx, path);
    let last = if flags & libc::AT_SYMLINK_NOFOLLOW == 0 { LastLink::Follow } else { LastLink::Keep };
    place(ctx, folder, path, last)
        .and_then(Place::existing)
        .inspect_err(|error| note_failure(ctx, *error, folder, path, false))
}

pub(crate) fn find(ctx: &Context, folder: Fd, path: Ptr<u8>, flags: c_int) -> Result<Location> {
    find_path(ctx, folder, &ctx.memory.path(path)?, flags)
}

/// Keeps the path of a failed lookup for the error text, if `Process::reads` would have helped.
pub(super) fn note_failure(ctx: &Context, error: Errno, folder: Fd, path: &Path, was_opened: bool) {
    if error == Errno(libc::ENOENT)
        && !ctx.machine.files.has_image()
        && let Ok(start) = start_of(ctx, folder, path)
    {
        let start = start.current_path();
        let path = if start == Path::new(HOME) { path.to_owned() } else { normal(&start.join(path)) };
        if !["/proc", "/sys", "/dev"].iter().any(|generated| path.starts_with(generated))
            && !ctx.machine.files.is_in_working_copy(&path)
        {
            ctx.machine.files.real.note_missing(
                path.strip_prefix(".").unwrap_or(&path),
                was_opened,
                ctx.machine.calls.get(),
            );
        }
    }
}

pub(crate) fn chdir(ctx: &Context, folder: Location) -> Result<()> {
    require(folder.is_folder(), libc::ENOTDIR)?;
    folder.permit(&ctx.credentials, libc::X_OK)?;
    ctx.process.folder.replace(folder);
    Ok(())
}

pub(crate) fn chroot(ctx: &Context, folder: Location) -> Result<()> {
    require(folder.is_folder(), libc::ENOTDIR)?;
    folder.permit(&ctx.credentials, libc::X_OK)?;
    require(ctx.credentials.can(Capability::SYS_CHROOT), libc::EPERM)?;
    ctx.process.root.replace(Some(folder));
    Ok(())
}

pub(crate) fn getcwd(ctx: &Context, to: Ptr<u8>, len: usize) -> Result<usize> {
    let folder = ctx.process.folder.borrow();
    require(!folder.is_removed(), libc::ENOENT)?;
    let whole = folder.current_path();
    let mut path = match vfs(ctx).changed_root().map(|root| whole.strip_prefix(root.path)) {
        None => whole.as_os_str().as_bytes().to_vec(),
        Some(Ok(below)) => [b"/", below.as_os_str().as_bytes()].concat(),
        Some(Err(_)) => [b"(unreachable)", whole.as_os_str().as_bytes()].concat(),
    };
    path.push(0);
    require(path.len() <= libc::PATH_MAX as usize, libc::ENAMETOOLONG)?;
    require(path.len() <= len, libc::ERANGE)?;
    ctx.memory.write(to, &path).map(|()| path.len())
}

pub(crate) fn umask(ctx: &Context, mask: u32) -> Result<u32> {
    Ok(ctx.process.umask.replace(mask & 0o777))
}
