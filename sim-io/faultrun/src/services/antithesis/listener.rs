//! Finds the files that the SDKs of a node write to, and reports the output that cannot be read.
//!
//! Invariant: whatever reaches a dedicated file is counted, ignored as another event, or reported.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ffi::{OsStr, OsString};
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use sim_io::{Category, Findings, Invariant};
use sim_process::Process;
use sim_process::tap::{Caller, Channel, Tap};
use sim_runtime::check::{Reason, Why};
use sim_runtime::counter::Counter;
use sim_runtime::details::Details;
use sim_runtime::device::{Coverage, Device, DeviceId};
use sim_runtime::{Handle, Owner};

use super::assertion::{Assertion, completes_setup};
use super::stream::{Piece, Stream};
use super::{ENVIRONMENT, FILE, FILE_IN_FOLDER, LIBRARY, MARK, OUTPUT, OUTPUT_FOLDER};
use crate::services::at_end::AtEnd;

/// How much of an unreadable text the evidence quotes.
const QUOTED_CHARS: usize = 200;

/// Listens to a program on `host`. Descendants that start without the variables of the SDKs get them back.
pub(crate) fn listen(process: Process, host: String) -> Process {
    attach(process, Listener { host, restores_variables: true })
}

/// Listens to a single program, whose descendants get exactly the environment that it gives them.
pub(crate) fn listen_passively(process: Process) -> Process {
    attach(process, Listener { host: "the node".to_owned(), restores_variables: false })
}

fn attach(process: Process, listener: Listener) -> Process {
    // Our own file stays empty, so that it cannot fill the memory.
    process.on_file_write(FILE, |_| {}).tap(listener)
}

/// The SDKs of one incarnation of a node. Its programs share their files, so they share this.
struct Outputs {
    host: String,
    /// The files that the variables of any program have named.
    paths: BTreeSet<PathBuf>,
    dedicated: Stream,
    shared: Stream,
    /// For each process that has shown an SDK, whether its output is known.
    is_heard: BTreeMap<i32, bool>,
    /// Only the first such text is quoted.
    has_unreadable_text: bool,
}

/// The outputs of a run. It is a device, since the notes on missing output are known only when the run ends.
#[derive(Default)]
struct AllOutputs {
    nodes: RefCell<BTreeMap<(u16, u32), Outputs>>,
    is_setup_complete: Cell<bool>,
}

/// Whether any program of the run has sent `setup_complete`.
pub(crate) fn is_setup_complete() -> bool {
    Handle::current().device::<AllOutputs>().is_setup_complete.get()
}

/// Makes the assertions undecided if a host has shown an SDK, and has had no output in the whole run. One silent process among
/// others is only a note, since a fault can kill it before it opens its output.
pub(crate) fn report_unheard(world: Handle) -> impl Invariant {
    AtEnd("output of assertions", move |_: &mut Findings| {
        let all = world.device::<AllOutputs>();
        let nodes = all.nodes.borrow();
        let mut is_heard = BTreeMap::<&str, bool>::new();
        for outputs in nodes.values().filter(|outputs| !outputs.is_heard.is_empty()) {
            *is_heard.entry(&outputs.host).or_default() |=
                outputs.is_heard.values().any(|is_heard| *is_heard);
        }

        if let Some((host, _)) = is_heard.into_iter().find(|(_, is_heard)| !is_heard) {
            let help = format!("keep `{OUTPUT}` in the environment until the SDK has read it");
            let why = Why::with_help(sdk_note(host, "opened no output"), help);
            world.check("assertions").undecided(Reason::NothingToJudge, why);
        }
    })
}

impl Device for AllOutputs {
    const ID: DeviceId = DeviceId(4);

    fn new(_world: &Handle) -> Self {
        Self::default()
    }

    fn fire(&self, _world: &Handle, _token: u64) {}

    fn coverage(&self, into: &mut Coverage) {
        for Outputs { host, dedicated, shared, is_heard, .. } in self.nodes.borrow().values() {
            let unfinished = dedicated.unfinished() + shared.unfinished();
            let unheard = is_heard.values().filter(|is_heard| !**is_heard).count();
            for (count, event) in [(unfinished, "left a line unfinished"), (unheard, "opened no output")] {
                if count > 0 {
                    into.add(&Counter::Note(&sdk_note(host, event)).stored_name(), count as u64);
                }
            }
        }
    }
}

fn sdk_note(host: &str, event: &str) -> String {
    format!("an Antithesis SDK on {host} {event}")
}

struct Listener {
    host: String,
    restores_variables: bool,
}

impl Listener {
    fn with_outputs<T>(&self, call: impl FnOnce(&mut Outputs) -> T) -> T {
        let world = Handle::current();
        let (all, Owner { node, incarnation }) = (world.device::<AllOutputs>(), world.owner());
        call(all.nodes.borrow_mut().entry((node.0, incarnation)).or_insert_with(|| Outputs {
            host: self.host.clone(),
            paths: BTreeSet::new(),
            dedicated: Stream::new(Channel::Dedicated),
            shared: Stream::new(Channel::Shared),
            is_heard: BTreeMap::new(),
            has_unreadable_text: false,
        }))
    }

    fn report_unreadable(&self, text: &str, why: &str) {
        if !self.with_outputs(|outputs| std::mem::replace(&mut outputs.has_unreadable_text, true)) {
            let text: String =
                sim_runtime::secrets::current().masked(text.trim()).chars().take(QUOTED_CHARS).collect();
            let evidence = format!("cannot read the assertions of {}: {why} in `{text}`", self.host);
            Handle::current().fail(Category::Undecided, "assertions", "invalid line", evidence);
        }
    }
}

/// The value in an entry of an environment, if it is the variable `name`.
fn value_of<'a>(entry: &'a OsStr, name: &str) -> Option<&'a OsStr> {
    entry.as_bytes().strip_prefix(name.as_bytes())?.strip_prefix(b"=").map(OsStr::from_bytes)
}

impl Tap for Listener {
    fn starts(&self, environment: &mut Vec<OsString>) {
        // The SDK for C++ gives up on `/dev/null`, since it cannot change its mode.
        let is_nowhere = |path: &OsStr| path.is_empty() || path == "/dev/null";
        for (name, default) in ENVIRONMENT.into_iter().filter(|_| self.restores_variables) {
            if environment.iter().find_map(|entry| value_of(entry, name)).is_none_or(is_nowhere) {
                environment.retain(|entry| value_of(entry, name).is_none());
                environment.push(format!("{name}={default}").into());
            }
        }
        let values = |name| environment.iter().filter_map(move |entry| value_of(entry, name)).map(Path::new);
        let in_folders = values(OUTPUT_FOLDER).map(|folder| folder.join(FILE_IN_FOLDER));
        self.with_outputs(|outputs| {
            outputs.paths.extend(values(OUTPUT).map(Path::to_owned).chain(in_folders))
        });
    }

    fn looks_for(&self, caller: Caller, path: &Path) {
        if path.as_os_str() == LIBRARY {
            self.with_outputs(|outputs| *outputs.is_heard.entry(caller.process).or_insert(false));
        }
    }

    fn is_output(&self, path: &Path) -> bool {
        self.with_outputs(|outputs| outputs.paths.contains(path))
    }

    fn variable(&self) -> &str {
        OUTPUT
    }

    fn opens(&self, caller: Caller, path: &Path, result: io::Result<()>) {
        use ErrorKind::{IsADirectory, NotADirectory, NotFound, PermissionDenied, ReadOnlyFilesystem};
        let is_first =
            self.with_outputs(|outputs| outputs.is_heard.insert(caller.process, true)) != Some(true);
        let (Err(error), world) = (result, Handle::current()) else { return };
        // Other errors, such as a full disk, come from faults.
        let is_lasting = matches!(
            error.kind(),
            NotFound | NotADirectory | IsADirectory | PermissionDenied | ReadOnlyFilesystem
        );
        if is_lasting && is_first {
            let evidence =
                format!("{} cannot open {} for its assertions: {error}", self.host, path.display());
            let advice = format!("create its folder with `volumes`, or do not set `{OUTPUT}`");
            world.fail_with(
                Category::Undecided,
                "assertions",
                "no output",
                Details::new(evidence).advice([advice]),
            );
        } else {
            world.count(Counter::Note(&sdk_note(&self.host, "could not open its output")).interned(), 1);
        }
    }

    fn mark(&self) -> &[u8] {
        MARK
    }

    fn receives(&self, caller: Caller, channel: Channel, bytes: &[u8]) {
        let pieces = self.with_outputs(|outputs| {
            outputs.is_heard.insert(caller.process, true);
            match channel {
                Channel::Dedicated => outputs.dedicated.write(caller.thread, bytes),
                Channel::Shared => outputs.shared.write(caller.thread, bytes),
            }
        });
        for piece in pieces {
            match piece {
                Piece::Object(text) => match Assertion::of_event(&text) {
                    Ok(Some(assertion)) => assertion.count(&self.host),
                    Ok(None) if completes_setup(&text) => {
                        Handle::current().device::<AllOutputs>().is_setup_complete.set(true)
                    }
                    Ok(None) => {}
                    Err(why) => self.report_unreadable(&text, &why),
                },
                Piece::Unreadable(text) => self.report_unreadable(&text, "expected a JSON object"),
            }
        }
    }
}
