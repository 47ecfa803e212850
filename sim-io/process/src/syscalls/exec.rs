//! `execve` and `execveat`.
//!
//! ```text
//!   path ──lookup in the node──► script ──► its interpreter ──► .. ──► ELF file ──► Linux loads it, or only its dynamic linker
//! ```
//!
//! Scripts are resolved here, because they and their interpreters can be on the simulated disk. So can the dynamic linker, which
//! Linux would look for on the real machine: then `native::loader` maps the program.

use std::ffi::{OsStr, OsString, c_int};
use std::os::fd::AsRawFd;
use std::os::unix::ffi::{OsStrExt, OsStringExt};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sim_guard::unwatched;
use sim_runtime::time::sleep;

use super::Context;
use super::files::open::{Executable, open_executable};
use super::files::paths::find_path;
use super::wait::exit_group;
use crate::abi::{Errno, Fd, Ptr, Result, Signal, require};
use crate::engine::BuiltIn;
use crate::machine::Image;
use crate::native::exec::{Start, pin_glibc_level, prepare_program};
use crate::native::interpreter::Format;
use crate::native::loader::LinkedProgram;
use crate::native::seccomp::Answer;
use crate::objects::fs::{Generated, Node};
use crate::objects::refuse_with;
use crate::vfs::tools;

const WORKING_FOLDER: Fd = Fd(libc::AT_FDCWD);
/// Linux runs at most so many nested scripts.
const MAX_SCRIPTS: usize = 5;
/// More bytes than these exceed `ARG_MAX` under any limit of the stack.
const MAX_ARGUMENT_BYTES: usize = 6 << 20;
const MAX_ARGUMENTS: usize = MAX_ARGUMENT_BYTES / size_of::<u64>();

pub(super) async fn execve(
    ctx: &Context,
    path: Ptr<u8>,
    arguments: Ptr<u64>,
    environment: u64,
) -> Result<Answer> {
    execveat(ctx, WORKING_FOLDER, path, arguments, environment, 0).await
}

pub(super) async fn execveat(
    ctx: &Context,
    folder: Fd,
    path_at: Ptr<u8>,
    arguments: Ptr<u64>,
    environment: u64,
    flags: c_int,
) -> Result<Answer> {
    let path = ctx.memory.path(path_at)?;
    require(flags & !(libc::AT_EMPTY_PATH | libc::AT_SYMLINK_NOFOLLOW) == 0, libc::EINVAL)?;
    let Resolved { program, linker, prefix } = match resolve(ctx, folder, &path, flags) {
        Err(denied @ Errno(libc::EACCES)) => match find_path(ctx, folder, &path, flags)?.node {
            Node::Generated(Generated::Program(program)) => {
                return run_built_in(ctx, program, arguments).await;
            }
            _ => return Err(denied),
        },
        resolved => resolved?,
    };
    let linked = linker
        .as_ref()
        .map(|linker| unwatched(|| LinkedProgram::new(&program.file, &linker.file)))
        .transpose()?;
    let is_in_image = ctx.machine.files.has_image();
    // Linux passes the path on as `AT_EXECFN`, by which some programs choose their role.
    let real_path =
        [&path, &program.path].into_iter().find(|path| linker.is_none() && leads_to(path, &program));
    let words = ctx.process.launch.program_tree.as_ref().map(|_| words(ctx, &prefix, arguments));
    let mut staged = Staged::default();
    let new_path = (real_path != Some(&path) || !prefix.is_empty())
        .then(|| staged.string(real_path.map_or(OsStr::new(""), |path| path.as_os_str())));
    let new_arguments = if prefix.is_empty() {
        None
    } else {
        Some(staged.array(&prefix, pointers(ctx, arguments)?.get(1..).unwrap_or_default()))
    };
    let new_environment =
        changed_environment(ctx, environment, is_in_image && linker.as_ref().is_some_and(is_of_glibc))
            .map(|variables| staged.array(&variables, &[]));
    let start = staged.store(ctx)?;
    let address = |new: Option<u64>, old| new.map_or(old, |offset| start + offset);
    let path_at = address(new_path, path_at.address());
    let arguments = address(new_arguments, arguments.address());
    let environment = address(new_environment, environment);

    // The memory is out of reach afterwards.
    let mutexes: Vec<_> = ctx.process.threads().iter().flat_map(|thread| thread.abandon_mutexes()).collect();
    let executed = match real_path {
        Some(_) => {
            ctx.thread.real.execute(libc::SYS_execve, [path_at, arguments, environment, 0, 0, 0], None)
        }
        None => {
            let arguments = [0, path_at, arguments, environment, libc::AT_EMPTY_PATH as u64, 0];
            let file = &linker.as_ref().unwrap_or(&program).file;
            ctx.thread.real.execute(libc::SYS_execveat, arguments, Some((0, file.as_raw_fd())))
        }
    };
    if let Err(denial) = executed {
        mutexes.iter().rev().try_for_each(|mutex| mutex.restore(&ctx.process))?;
        return Err(ctx.report_denial(&denial));
    }
    mutexes.iter().for_each(|mutex| mutex.wake_waiter());
    ctx.thread.set_name(path.file_name().or(program.path.file_name()).unwrap_or_default().as_bytes());
    ctx.machine.programs.borrow_mut().extend([path.clone(), program.path.clone()]);
    let copies = linker.iter().chain([&program]).filter(|it| it.is_copy);
    let copies = copies.map(|it| (it.path.clone(), it.file.clone())).collect();
    ctx.process.executed(
        &ctx.thread,
        Image { executable: Some(program.path.clone()), copies, ..Image::default() },
        program.set_ids,
    );
    words.into_iter().for_each(|words| ctx.process.note_program(words));
    ctx.process.space().program.replace(program.stored.clone());
    let mut random = [0; 16];
    crate::random::fill("AT_RANDOM", &mut random, |bytes| {
        rand_core::Rng::fill_bytes(&mut sim_runtime::rng(), bytes)
    });
    let name = if path.as_os_str().is_empty() { &program.path } else { &path };
    let name = (is_in_image || linked.is_some()).then_some(name.as_os_str());
    let start = Start { program: &program.file, random, linked, name, hides_processor: is_in_image };
    // Linux does the same when it cannot finish loading a program.
    if prepare_program(&ctx.thread.real, &start, &ctx.thread.credentials()).is_err() {
        ctx.thread.give_up(Signal(libc::SIGSEGV));
    } else {
        super::tokio::note_program(ctx, &program.path, &program.file);
        crate::inspect::crash::note_program(Some(&program.file));
    }
    Ok(Answer::NoReturn)
}

/// The process ends when the program has run.
async fn run_built_in(ctx: &Context, program: BuiltIn, arguments: Ptr<u64>) -> Result<Answer> {
    /// The tasks that the program has started run before its caller goes on.
    const RUNNING_TIME: Duration = Duration::from_millis(1);
    let result = program(strings(ctx, arguments)?.get(1..).unwrap_or_default());
    if let Err(error) = &result {
        ctx.process.launch.output.borrow_mut().write(libc::STDERR_FILENO, format!("{error}\n").as_bytes());
    }
    sleep(RUNNING_TIME).await;
    exit_group(ctx, if result.is_ok() { 0 } else { 2 }).map(Answer::from)
}

/// The files that run for a path.
struct Resolved {
    /// An ELF file.
    program: Executable,
    /// Its dynamic linker, unless Linux finds the same one.
    linker: Option<Executable>,
    /// For a script, the words that replace its first argument.
    prefix: Vec<PathBuf>,
}

fn resolve(ctx: &Context, folder: Fd, path: &Path, flags: c_int) -> Result<Resolved> {
    let mut program = open_executable(ctx, folder, path, flags)?;
    let mut prefix = Vec::new();
    for _ in 0..=MAX_SCRIPTS {
        match unwatched(|| Format::of(&program.file)).ok_or(Errno(libc::ENOEXEC))? {
            Format::Script { interpreter, argument } => {
                if prefix.is_empty() {
                    prefix.push(script_name(ctx, folder, path)?);
                }
                program = open_executable(ctx, WORKING_FOLDER, &interpreter, 0)?;
                prefix.splice(..0, [interpreter].into_iter().chain(argument.map(PathBuf::from)));
            }
            Format::Elf { linker: None } => return Ok(Resolved { program, linker: None, prefix }),
            Format::Elf { linker: Some(name) } => {
                if let Some(words) = tools::command(&program.path) {
                    prefix.splice(..prefix.len().min(1), words);
                    let program = open_executable(ctx, WORKING_FOLDER, tools::LINKER.as_ref(), 0)?;
                    return Ok(Resolved { program, linker: None, prefix });
                }
                let linker = open_executable(ctx, WORKING_FOLDER, &name, 0)?;
                if is_same_file(&name, &linker) {
                    return Ok(Resolved { program, linker: None, prefix });
                }
                require(
                    unwatched(|| Format::of(&linker.file)) == Some(Format::Elf { linker: None }),
                    libc::ELIBBAD,
                )?;
                return Ok(Resolved { program, linker: Some(linker), prefix });
            }
            Format::ForeignElf => {
                return Err(refuse_with(libc::ENOEXEC, "execve of a program for another architecture"));
            }
        }
    }
    Err(Errno(libc::ELOOP))
}

/// musl's is named `ld-musl-ARCHITECTURE.so.1`, or is a link to `libc.so`.
fn is_of_glibc(linker: &Executable) -> bool {
    let name = linker.path.file_name().unwrap_or_default().as_bytes();
    name.starts_with(b"ld-") && !name.starts_with(b"ld-musl")
}

/// The path by which an interpreter opens its script.
fn script_name(ctx: &Context, folder: Fd, path: &Path) -> Result<PathBuf> {
    if folder == WORKING_FOLDER || path.is_absolute() {
        return Ok(path.to_owned());
    }
    require(!ctx.process.descriptors.closes_on_exec(folder)?, libc::ENOENT)?;
    Ok(Path::new("/dev/fd").iter().chain([OsStr::new(&folder.0.to_string())]).chain(path).collect())
}

/// Whether Linux finds `program` when the node names `path`.
fn leads_to(path: &Path, program: &Executable) -> bool {
    let depends_on_process = path.is_relative() || path.starts_with("/proc") || path.starts_with("/dev");
    !depends_on_process && is_same_file(path, program)
}

fn is_same_file(real_path: &Path, program: &Executable) -> bool {
    let identity = |file: std::fs::Metadata| (file.dev(), file.ino());
    program.is_real
        && unwatched(|| real_path.metadata().map(identity).ok() == program.file.metadata().map(identity).ok())
}

/// The entries of an array that ends with a null pointer, or is null itself.
fn pointers(ctx: &Context, array: Ptr<u64>) -> Result<Vec<u64>> {
    let mut entries = Vec::new();
    while let Some(entry @ 1..) = ctx.memory.get_optional(array.at(entries.len()))? {
        require(entries.len() < MAX_ARGUMENTS, libc::E2BIG)?;
        entries.push(entry);
    }
    Ok(entries)
}

/// The strings of such an array.
fn strings(ctx: &Context, array: Ptr<u64>) -> Result<Vec<OsString>> {
    let (mut strings, mut room) = (Vec::new(), MAX_ARGUMENT_BYTES);
    for address in pointers(ctx, array)? {
        let string = ctx.memory.string(address, room)?;
        room = room.checked_sub(string.len() + 1).ok_or(Errno(libc::E2BIG))?;
        strings.push(OsString::from_vec(string));
    }
    Ok(strings)
}

/// The arguments of the new program as text. Linux judges those that cannot be read.
fn words(ctx: &Context, prefix: &[PathBuf], arguments: Ptr<u64>) -> Vec<String> {
    let given = strings(ctx, arguments).unwrap_or_default();
    let kept = given.iter().skip((!prefix.is_empty()).into()).map(OsString::as_os_str);
    let all = prefix.iter().map(|word| word.as_os_str()).chain(kept);
    all.map(|word| word.to_string_lossy().into_owned()).collect()
}

/// The environment of the new program, if it differs from the given one. Linux judges one that cannot be read or is too large.
fn changed_environment(ctx: &Context, array: u64, pins_level: bool) -> Option<Vec<OsString>> {
    let tap = ctx.process.launch.tap.as_ref();
    if tap.is_none() && !pins_level {
        return None;
    }
    let given = strings(ctx, Ptr::new(array)).ok()?;
    let mut changed = given.clone();
    if let Some(tap) = tap {
        tap.starts(&mut changed);
    }
    if pins_level {
        pin_glibc_level(&mut changed);
    }
    (changed != given).then_some(changed)
}

/// Strings and arrays that replace arguments of the call. Their offsets become addresses when they are stored.
#[derive(Default)]
struct Staged {
    bytes: Vec<u8>,
    /// The positions of pointers in `bytes`, with the offsets that they point to.
    relocations: Vec<(usize, u64)>,
}

impl Staged {
    fn string(&mut self, text: &OsStr) -> u64 {
        let offset = self.bytes.len() as u64;
        self.bytes.extend(text.as_bytes().iter().chain(b"\0"));
        offset
    }

    /// An array of `words`, and then of strings that the process already has.
    fn array(&mut self, words: &[impl AsRef<OsStr>], kept: &[u64]) -> u64 {
        let strings: Vec<_> = words.iter().map(|word| self.string(word.as_ref())).collect();
        let offset = self.bytes.len() as u64;
        for string in strings {
            self.relocations.push((self.bytes.len(), string));
            self.bytes.extend(0_u64.to_ne_bytes());
        }
        self.bytes.extend(kept.iter().chain(&[0]).flat_map(|pointer| pointer.to_ne_bytes()));
        offset
    }

    /// Writes everything to the memory of the process, and returns the address of offset 0.
    fn store(mut self, ctx: &Context) -> Result<u64> {
        let start = scratch(ctx, self.bytes.len() as u64)?;
        for (position, offset) in self.relocations {
            self.bytes[position..][..size_of::<u64>()].copy_from_slice(&(start + offset).to_ne_bytes());
        }
        if !self.bytes.is_empty() {
            ctx.memory.write(start, &self.bytes)?;
        }
        Ok(start)
    }
}

/// At least `len` unused bytes in the process. They are kept for the next call, since the parent of a `vfork` keeps the mapping.
fn scratch(ctx: &Context, len: u64) -> Result<u64> {
    let space = ctx.process.space();
    if space.scratch.get().1 < len {
        let len = len.next_power_of_two().max(4_096);
        let (access, flags) = (libc::PROT_READ | libc::PROT_WRITE, libc::MAP_PRIVATE | libc::MAP_ANONYMOUS);
        let start =
            ctx.native_call(libc::SYS_mmap, [0, len, access as u64, flags as u64, u64::MAX, 0], None)?;
        space.scratch.set((start as u64, len));
    }
    Ok(space.scratch.get().0)
}
