//! `merge --corpus`: adds the timelines that shards have saved to one folder.
//!
//! Each shard has a copy of the old corpus, and one new file for each kind of failure that it found. The joined corpus has
//! each timeline once, and of each kind only the failure of the lowest seed, as after a campaign in one process.
//!
//! Invariant: no existing file is changed or removed.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::corpus::{file_name, files_in};
use super::input::read_text;
use super::kind::Kind;
use super::outcome::Outcome;
use super::outputs::save;
use crate::out::{escaped, print_error};
use crate::status::Error;

/// A timeline file of any program and format.
struct Entry {
    name: PathBuf,
    text: String,
    /// Equal for files that describe the same run.
    run: String,
    /// Present if the campaign has saved it for one of its failures.
    found: Option<Found>,
}

struct Found {
    seed: u64,
    /// The beginning of the name, and whether the run is shrunk.
    kind: (String, bool),
}

/// Copies the new timelines of `sources` to `target`, and returns their files.
///
/// # Errors
/// [`Error::Read`], [`Error::Write`].
pub(crate) fn join(sources: &[&Path], target: &Path, campaign: &Outcome) -> Result<Vec<PathBuf>, Error> {
    let mut entries = Vec::new();
    for file in sources.iter().map(|folder| files_in(folder)).collect::<Result<Vec<_>, _>>()?.concat() {
        match Entry::read(&file, campaign) {
            Ok(entry) => entries.push(entry),
            Err(why) => print_error(&escaped(&format!("warning: {} is skipped: {why}", file.display()))),
        }
    }
    entries.sort_by_key(|entry| entry.found.as_ref().map(|found| found.seed));

    std::fs::create_dir_all(target).map_err(|error| Error::Write(target.to_owned(), error))?;
    let (mut runs, mut kinds) = (BTreeSet::new(), BTreeSet::new());
    for old in files_in(target)?.iter().filter_map(|file| Entry::read(file, campaign).ok()) {
        runs.insert(old.run);
        kinds.extend(old.found.map(|found| found.kind));
    }
    let mut saved = Vec::new();
    for Entry { name, text, run, found } in entries {
        if found.is_none_or(|found| kinds.insert(found.kind)) && runs.insert(run) {
            let stem = name.file_stem().unwrap_or_default().to_string_lossy();
            let numbered = (2_u64..).map(|number| target.join(format!("{stem}-{number}.json")));
            let mut paths = std::iter::once(target.join(&name)).chain(numbered);
            let file = paths.find(|path| !path.exists()).expect("there are more numbers than files");
            save(&file, Kind::Timeline, &text)?;
            saved.push(file);
        }
    }
    Ok(saved)
}

impl Entry {
    fn read(file: &Path, campaign: &Outcome) -> Result<Self, String> {
        let text = read_text(file).map_err(|error| error.to_string())?;
        let mut fields = match serde_json::from_str(&text) {
            Ok(Value::Object(fields)) if fields.contains_key("config") && fields.contains_key("plan") => {
                fields
            }
            _ => return Err("not a timeline".to_owned()),
        };
        let name = PathBuf::from(file.file_name().unwrap_or_default());
        let arguments = fields.get("arguments").and_then(|words| serde_json::from_value(words.clone()).ok());
        let found = Found::of(&name.to_string_lossy(), &arguments.unwrap_or_else(Vec::new), campaign);
        for of_the_build in ["program", "target", "processor", "inputs", "files_read", "expected"] {
            fields.remove(of_the_build);
        }
        Ok(Self { name, text, run: Value::Object(fields).to_string(), found })
    }
}

impl Found {
    /// Recognizes `KIND-SEED.json` and `KIND-SEED-shrunk.json`, perhaps numbered. A shrunk run can have another seed, so
    /// only the name tells where it came from.
    fn of(name: &str, arguments: &[String], campaign: &Outcome) -> Option<Self> {
        let parts: Vec<&str> = name.strip_suffix(".json")?.split('-').collect();
        let [kind, seed, rest @ ..] = &parts[..] else { return None };
        let seed = seed.parse().ok()?;
        let failed =
            &campaign.failures[campaign.failures.binary_search_by_key(&seed, |run| run.seed).ok()?];
        let fingerprint = u64::from_str_radix(&failed.fingerprint, 16).ok()?;
        let is_ours = super::stored::flags_of_result(&campaign.simulation, arguments).join(" ")
            == campaign.flags
            && file_name(fingerprint, arguments, seed) == format!("{kind}-{seed}.json")
            && rest.iter().all(|part| *part == "shrunk" || part.parse::<u64>().is_ok());
        is_ours.then(|| Self { seed, kind: ((*kind).to_owned(), rest.contains(&"shrunk")) })
    }
}
