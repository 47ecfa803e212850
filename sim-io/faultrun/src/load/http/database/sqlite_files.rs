//! Finds the files of SQLite on some hosts, and a program that opens them.
//!
//! The host's own programs come first: their version fits the file, and the run does not depend on this machine.

use std::collections::BTreeSet;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use sim_process::consulted::{self, Aspect};
use sim_runtime::check::Why;
use sim_runtime::status::unwatched;

use super::files::{self, Found};
use super::logins::MAX_DATABASES;
use super::session::{Client, Session, Syntax};
use super::sqlite::Sqlite;
use super::store::Store;
use crate::model::cluster::{Environment, Hook, Host};
use crate::services::Services;

const HEADER: &[u8] = b"SQLite format 3\0";
const SMALLEST_PAGE_BYTES: u64 = 512;
/// The last byte of the header's field for the encoding. 2 and 3 mean UTF-16.
const ENCODING_OFFSET: usize = 59;

const SYNTAX: Syntax =
    Syntax { separator: "\n;--faultrun\n", ending: "\n;--faultrun\nselect 'end'\n;--faultrun\n" };

/// A node starts the programs under `/.tools` with the linker and the libraries there, whatever its image has.
const TOOL: &str = "/.tools/sqlite3";
const REAL_TOOL: &str = "/usr/bin/sqlite3";
const REAL_LINKER: &str =
    if cfg!(target_arch = "aarch64") { "/lib/ld-linux-aarch64.so.1" } else { "/lib64/ld-linux-x86-64.so.2" };

/// A file that is still as its image has it counts only if there is no other, and `is_last_resort`.
pub(super) async fn stores(
    services: &Services,
    hosts: &[&Host],
    is_last_resort: bool,
) -> Result<Vec<Store>, Why> {
    let mut used = Vec::new();
    let mut unused = Vec::new();
    let mut seen = BTreeSet::new();
    for host in hosts {
        let found = files::search(services, host, |name, size| {
            name.as_bytes().ends_with(b"-wal") || (size > 0 && size.is_multiple_of(SMALLEST_PAGE_BYTES))
        });
        let found = found.await;
        let paths = BTreeSet::from_iter(found.iter().map(|file| file.path.display().to_string()));

        for file in
            found.into_iter().filter(|it| it.head.starts_with(HEADER) && seen.insert(it.identity.clone()))
        {
            let is_used = !file.is_original || paths.contains(&format!("{}-wal", file.path.display()));
            if is_used { &mut used } else { &mut unused }.push((*host, file));
        }
    }

    let chosen = if used.is_empty() && is_last_resort { unused } else { used };
    if let Some((host, _)) = chosen.get(MAX_DATABASES) {
        return Err(format!("{} has more than {MAX_DATABASES} files of SQLite", host.name).into());
    }

    let mut stores = Vec::new();
    for (host, file) in chosen {
        stores.extend(open(services, host, &file).await?);
    }
    Ok(stores)
}

async fn open(services: &Services, host: &Host, file: &Found) -> Result<Option<Store>, Why> {
    let path = file.path.to_string_lossy();
    if file.head.get(ENCODING_OFFSET) > Some(&1) {
        return Err(
            format!("SQLite at {}: {path} is in UTF-16, and faultrun reads only UTF-8", host.name).into()
        );
    }

    let has_image = services.version_of(host).image.is_some();
    let mut refusal = None;
    for name in ["sqlite3", "python3", TOOL] {
        let mounts = if name == TOOL { has_image.then(tool_mounts).flatten() } else { Some(Vec::new()) };
        let Some(mounts) = mounts else { continue };
        let program = Hook {
            command: command(name, &path),
            // An entrypoint may have changed the user. For root, SQLite gives a new journal the owner of the database.
            user: has_image.then(|| "0".to_owned()),
            working_dir: Some("/".into()),
            environment: Environment::from([("LD_PRELOAD".to_owned(), String::new())]),
        };

        let session =
            Session::start(services, host, Client { product: "SQLite", syntax: SYNTAX, program, mounts });
        match Sqlite::describe(&session).await {
            Ok(dialect) => {
                let name = file.path.file_stem().unwrap_or_default().to_string_lossy();
                return Ok(Store::new(&name, session, dialect));
            }
            Err(_) if session.is_missing() => {}
            Err(why) => _ = refusal.get_or_insert(Why { text: format!("{} ({path})", why.text), ..why }),
        }
    }

    Err(refusal.unwrap_or_else(|| {
        let text = format!("SQLite at {}: no program can open {path}", host.name);
        Why::with_help(text, "install the command `sqlite3` on this machine, or in the image")
    }))
}

fn command(program: &str, path: &str) -> Vec<String> {
    let mut words = vec![program];
    if program == "python3" {
        words.extend(["-ISc", include_str!("sqlite.py")]);
    } else {
        // A defensive connection cannot write the tables behind a virtual one.
        let commands = [".timeout 10000", ".output /dev/null", ".dbconfig defensive off", ".output"];
        words.extend(["-batch", "-list", "-init", "/dev/null"]);
        words.extend(commands.into_iter().flat_map(|command| ["-cmd", command]));
    }
    words.into_iter().chain([path]).map(str::to_owned).collect()
}

/// `None` if this machine lacks the command.
fn tool_mounts() -> Option<Vec<(&'static str, PathBuf)>> {
    consulted::note(Path::new(REAL_TOOL), Aspect::Entry);
    let [tool, linker] =
        [REAL_TOOL, REAL_LINKER].map(|path| unwatched(|| Path::new(path).canonicalize().ok()));
    let libraries = linker.as_ref()?.parent()?.to_owned();
    Some(vec![(TOOL, tool?), ("/.tools/ld.so", linker?), ("/.tools/lib", libraries)])
}
