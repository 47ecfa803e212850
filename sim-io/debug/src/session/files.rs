//! Saves a core file, and the program and libraries that gdb needs where the real machine lacks them.
#![expect(clippy::disallowed_methods, reason = "the files are real")]

use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use sim_io::simulation::debugging::Request;
use sim_process::inspect::{Ending, ProcessView, ThreadView};
use sim_runtime::marks::HELP;
use sim_runtime::shell;
use sim_runtime::words::escaped;
use tempfile::NamedTempFile;

use super::{Moment, say};
use crate::replay::Reason;
use crate::{needs_sysroot, write_core, write_sysroot};

fn cannot_write(path: &Path, why: &dyn std::fmt::Display) -> String {
    escaped(&format!("cannot write {}: {why}", path.display()))
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(suffix);
    name.into()
}

/// A core file replaces only an earlier one, or an empty file.
pub(super) fn check_core(path: &Path) -> Result<(), String> {
    const CORE: [u8; 2] = 4_u16.to_ne_bytes();
    let refuse =
        |path, why: &str| Err(cannot_write(path, &why) + HELP + "name a new file, or remove this one first");
    let root = with_suffix(path, ".root");
    match fs::metadata(path) {
        Ok(file) if !file.is_file() => return refuse(path, "it is not a regular file"),
        Ok(file) if file.len() > 0 => {
            let mut header = [0; 18];
            let is_read = File::open(path).and_then(|mut file| file.read_exact(&mut header)).is_ok();
            if !is_read || !header.starts_with(b"\x7fELF") || !header.ends_with(&CORE) {
                return refuse(path, "it exists, and is not a core file");
            }
        }
        _ if root.exists() => return refuse(&root, "it exists, without the core file that it belongs to"),
        _ => {}
    }
    temporary_beside(path).and_then(NamedTempFile::close).map_err(|error| cannot_write(path, &error))
}

fn temporary_beside(path: &Path) -> io::Result<NamedTempFile> {
    // With `tempfile_in`, only the owner could read the result.
    tempfile::Builder::new().make_in(path.with_file_name(""), |path| File::create_new(path))
}

pub(super) fn save_core(moment: &Moment, request: &Request, path: &Path) -> Result<(), String> {
    let program = moment.program(request)?;
    let (thread, target) = (moment.thread_of(&program), path.to_owned());
    let signal = match (moment.stop.reason, moment.stop.thread) {
        (Reason::Ended(Ending::Crash { signal, .. }), Some((process, _))) if process == program.process => {
            Some(signal)
        }
        _ => None,
    };
    let command = moment.replay.look(move |_| {
        let view = program.view();
        let process = view.as_ref().expect("it was just chosen");
        // The thread that ran last may have exited.
        let living: Vec<_> = process.threads().iter().map(ThreadView::id).collect();
        let latest = living.into_iter().max_by_key(|id| (*id == thread, program.finished.get(id)));
        let thread = latest.expect("a process has a thread");
        sim_guard::exempt(|| {
            let mut temporary = temporary_beside(&target)?;
            write_core(process, thread, signal, temporary.as_file_mut())?;
            temporary.persist(&target)?;
            gdb_command(process, &with_suffix(&target, ".root"))
        })
    });
    let command = command.map_err(|error| cannot_write(path, &error))?;
    say(&format!("written: {}", path.display()));
    say(&format!("open it: {command} --core {}", shell::word(&path.to_string_lossy())));
    Ok(())
}

/// The command line of gdb with the program of `process`. Its files are copied to `root` if they are not the real machine's.
pub(crate) fn gdb_command(process: &ProcessView, root: &Path) -> io::Result<String> {
    let (mut program, mut sysroot) = (process.executable(), PathBuf::from("/"));
    if needs_sysroot(process) {
        write_sysroot(process, root)?;
        sysroot = std::path::absolute(root)?;
        program = sysroot.join(program.strip_prefix("/").unwrap_or(&program));
    }
    let setting = shell::word(&format!("set sysroot {}", sysroot.display()));
    Ok(format!("gdb -iex {setting} {}", shell::word(&program.to_string_lossy())))
}
