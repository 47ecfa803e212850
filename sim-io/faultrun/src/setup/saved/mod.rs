//! Keeps the results of the runs that precede a campaign in the cache: `prepare`, the first start and the pilot.
//!
//! ```text
//!   faultrun, the machine, the cluster, the step ──name──► { the encrypted result, the real files that this and the earlier steps consulted }
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `key` | the parts of a cluster that its steps depend on |
//! | `inputs` | the state of real files |
//! | `sealing` | the encryption of a result |
//! | `disks` | the disks that a step leaves |
//!
//! Invariants: a result from the cache equals the one that its runs would give, unless an unrelated file matters (`inputs`);
//! a cache that cannot be read or written only costs
//! time; a failure is never kept, nor anything of a cluster that has a secret from the shell.

mod key;
mod inputs;
mod sealing;
mod disks;

use std::fs;
use std::io::Read;
use std::path::Path;
use std::sync::{Mutex, PoisonError};

use serde_json::Value;
use sim_cli::internal::watch;
use sim_images::{Cache, Digest};
use sim_runtime::rng::{hash_name, mix};
use sim_runtime::verdict::{Category, RunReport};
use sim_world::fs::inodes::SharedBytes;

use crate::model::cluster::Cluster;
use inputs::Inputs;
use sealing::Keys;

/// The result of a step.
pub(crate) trait Outcome: Sized {
    /// Whether the HTTP client takes part in the step. Otherwise a new login leaves the result valid.
    const USES_CLIENT: bool = true;

    /// Its data. It adds the bytes of its files to `files`.
    fn save(&self, files: &mut Vec<SharedBytes>) -> Option<Value>;
    /// The reverse.
    fn load(data: &Value, files: &[SharedBytes], cluster: &Cluster) -> Option<Self>;
}

/// Learns of the runs of a step.
#[derive(Default)]
pub(crate) struct Runs {
    were_disturbed: bool,
}

impl Runs {
    /// Real time ends a run that hangs, and the real machine can kill a process. Such a run may go otherwise the next time.
    pub(crate) fn note(&mut self, report: &RunReport) {
        let mut failures = report.findings.failures.iter();
        self.were_disturbed |=
            failures.any(|failure| failure.category == Category::Hung || failure.is_from_machine());
    }
}

/// The steps of one cluster. Each depends on all earlier ones.
pub(crate) struct Steps {
    description: String,
    /// The same without the settings of the HTTP client.
    description_of_hosts: String,
    /// With the inputs of the steps so far. `None` without a cache, and after a step that may not repeat.
    store: Mutex<Option<(Store, Inputs)>>,
}

/// The encrypted results in the cache. Each is known by the `description` of its step and cluster.
struct Store {
    cache: Cache,
    keys: Keys,
}

impl Store {
    fn load<T: Outcome>(&mut self, cluster: &Cluster, description: &str) -> Option<(T, Inputs)> {
        let (listed, mut reader) = self.cache.sealed(Digest::of(description.as_bytes()))?;
        let inputs = Inputs::unchanged(&listed, &cluster.folder)?;
        let mut sealed = Vec::new();
        reader.read_to_end(&mut sealed).ok()?;

        let (data, files) = self.keys.of(description, inputs.read_files(&cluster.folder)).open(sealed)?;
        Some((T::load(&data, &files, cluster)?, inputs))
    }

    fn seal(
        &mut self,
        cluster: &Cluster,
        description: &str,
        inputs: &Inputs,
        result: &impl Outcome,
    ) -> Option<Vec<u8>> {
        let mut files = Vec::new();
        let data = result.save(&mut files)?;
        self.keys.of(description, inputs.read_files(&cluster.folder)).seal(&data, &files)
    }
}

impl Steps {
    pub(crate) fn new(cluster: &Cluster) -> Self {
        let program = inputs::state_of_file(Path::new("/proc/self/exe"));
        let cache =
            program.as_ref().filter(|_| !cluster.has_outer_secret).and_then(|_| Cache::of_user().ok());
        let description_of_hosts = format!("{program:?} {} {}", machine(), key::of_hosts(cluster));
        let description = format!("{description_of_hosts} {}", key::of_http_client(cluster));
        Self {
            description,
            description_of_hosts,
            store: Mutex::new(cache.map(|cache| (Store { cache, keys: Keys::default() }, Inputs::default()))),
        }
    }

    /// The result of `step`, from the cache or from `run`.
    pub(crate) fn result<T: Outcome>(
        &self,
        cluster: &Cluster,
        step: &str,
        run: impl FnOnce(&mut Runs) -> Result<T, String>,
    ) -> Result<T, String> {
        self.unwatched_result(cluster, step, |runs| watch::during(step, || run(runs)))
    }

    /// The same without a display of progress, and without ending the process at a signal.
    pub(crate) fn unwatched_result<T: Outcome>(
        &self,
        cluster: &Cluster,
        step: &str,
        run: impl FnOnce(&mut Runs) -> Result<T, String>,
    ) -> Result<T, String> {
        let mut state = self.store.lock().unwrap_or_else(PoisonError::into_inner);
        let mut runs = Runs::default();
        let Some((mut store, earlier)) = state.take() else { return run(&mut runs) };

        let description = if T::USES_CLIENT { &self.description } else { &self.description_of_hosts };
        let description = format!("{step} {description}");
        if let Some((result, inputs)) = store.load(cluster, &description) {
            inputs.report();
            *state = Some((store, inputs));
            return Ok(result);
        }

        let (result, inputs) = earlier.extended_by(|| run(&mut runs));
        if let (Ok(result), false, Some(listed)) = (&result, runs.were_disturbed, inputs.to_json()) {
            if let Some(sealed) = store.seal(cluster, &description, &inputs, result) {
                let label = format!("{step} of {}", cluster.folder.display());
                _ = store.cache.save_sealed(Digest::of(description.as_bytes()), &label, &listed, &sealed);
            }
            *state = Some((store, inputs));
        }
        result
    }
}

/// The seed of the run in which `host` makes a step. Its random bytes stay on the disk, so no other run may draw them again.
pub(crate) fn seed_of(step: &str, host: &str) -> u64 {
    mix(hash_name(step), hash_name(host)) | 1 << 63
}

/// The kernel, and the features of the processor: programs choose their code by them.
fn machine() -> String {
    const FACTS: [&str; 6] = ["vendor_id", "model name", "flags", "Features", "CPU implementer", "CPU part"];
    let [kernel, processors] =
        ["/proc/version", "/proc/cpuinfo"].map(|path| fs::read_to_string(path).unwrap_or_default());
    let first = processors.lines().take_while(|line| !line.is_empty());
    first.filter(|line| FACTS.iter().any(|fact| line.starts_with(fact))).fold(kernel, |all, line| all + line)
}
