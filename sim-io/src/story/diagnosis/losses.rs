//! Which of the changes that power losses destroyed belong to the failure.
//!
//! | in this order | example |
//! |---|---|
//! | a change that was made for an acknowledged request of the violation | the write of `add 7` to the log |
//! | a file that the failure or an alarming line names | "cannot read snapshot.0" |
//! | the others, changes of names first | |
//!
//! The first of them is the cause of the failure if a rerun or the failure itself confirms that.

use std::cmp::Reverse;

use sim_ordered::{CompactSort, OrderedSet};
use sim_runtime::trace::NodeDown;
use sim_runtime::words::counted;

use super::requests::Request;
use super::{Case, Diagnosis, NEEDED, Reruns, TELLING};
use crate::records::{CrashedFile, CrashedNames};
use crate::story::cause::Cause;
use crate::story::cited::{Cited, Mention, cited};
use crate::story::description::{Origin, Weight, without_middle};
use crate::story::entries::Passage;
use crate::story::evidence::named_nodes;
use crate::story::files::{ChangeKind, FileChange, Loss};
use crate::story::frames;
use crate::story::output::{Severity, line_of, severity_of};

const MOST_SHOWN: usize = 4;
const MOST_PATHS: usize = 3;

/// A loss with its connection to the failure. Numbers are records.
struct Rated<'a> {
    at: u64,
    loss: &'a Loss,
    /// The root, and the lost change that was made for it with its first bytes.
    request: Option<(u64, &'a (u64, Vec<u8>))>,
    /// That change has the value of the request.
    has_value: bool,
    /// The place in `loss.paths` of a file that is named later.
    named: Option<usize>,
    /// The failure is about its node, too.
    is_named_with_node: bool,
}

/// A sentence about a loss.
struct Finding<'a> {
    of: &'a Rated<'a>,
    sentence: Cited,
    /// The lost change, and the step that has relied on it.
    records: Vec<u64>,
}

pub(super) fn tell(case: &Case<'_>, reruns: &Reruns, diagnosis: &mut Diagnosis) {
    let all = || case.entries.files.losses.range(..case.end);
    let alarming: Vec<(u64, &str)> = case
        .events()
        .filter(|event| severity_of(event) > Severity::Normal)
        .filter_map(|event| Some((event.record, line_of(event)?)))
        .collect();
    let mut rated: Vec<Rated<'_>> = all()
        .filter(|(at, _)| reruns.may_need(case.entries, **at))
        .map(|(at, loss)| rate(case, *at, loss, &alarming))
        .collect();
    let is_of_names = |at: u64| case.record(at).get::<CrashedNames>().is_some();
    rated.compact_sort_by_key(|one| {
        let naming = (one.named.is_some(), one.is_named_with_node);
        Reverse((one.has_value, one.request.is_some(), naming, is_of_names(one.at), one.at))
    });
    if !case.subject.has_own_words {
        diagnosis.hidden.extend(all().map(|(at, _)| *at));
        if case.is_opaque() {
            diagnosis
                .hidden
                .extend((0..case.end).filter(|at| case.record(*at).get::<CrashedFile>().is_some()));
        }
    }
    // Of many power losses, most are harmless.
    rated.retain(|one| case.has_few_faults() || one.request.is_some() || one.named.is_some());
    let (shown, others) = rated.split_at(rated.len().min(MOST_SHOWN));
    for (place, one) in shown.iter().enumerate() {
        choose(case, one.at, if place < 2 { NEEDED } else { TELLING }, diagnosis);
    }
    if let Some(Finding { of, sentence, records }) = first_finding(case, &rated) {
        if is_cause(case, reruns, of) {
            diagnosis.lost_change = Some(Cause::new(&sentence.full).produced_at(records));
        }
        diagnosis.observe(sentence);
    }
    if let Some((removal, sentence)) =
        shown.iter().filter(|one| is_of_names(one.at)).find_map(|one| outlived_by(case, one))
    {
        diagnosis.choose(removal, TELLING);
        diagnosis.observe(sentence);
    }
    let others = others.iter().filter(|one| !diagnosis.chosen.contains_key(&one.at));
    let paths: OrderedSet<&str> = others.flat_map(|one| &one.loss.paths).map(String::as_str).collect();
    if !paths.is_empty() && !case.subject.has_own_words {
        let first: Vec<&str> = paths.iter().copied().take(MOST_PATHS).collect();
        let more = if paths.len() > MOST_PATHS { ", .." } else { "" };
        // This is about the story, and no cause of the failure.
        diagnosis.observations.push(format!(
            "Not shown: losses in {}: {}{more}",
            counted(paths.len() as u64, "file"),
            first.join(", ")
        ));
    }
}

/// The sentence about the first of the `rated` losses that has one.
fn first_finding<'a>(case: &Case<'_>, rated: &'a [Rated<'a>]) -> Option<Finding<'a>> {
    let first = rated.first()?;
    match first {
        Rated { at, request: Some((root, change)), .. } => {
            let alike = rated.iter().filter(|other| other.request.is_some_and(|(other, _)| other == *root));
            let nodes: OrderedSet<String> =
                alike.map(|other| case.who(other.at)).filter(|name| *name != case.who(*at)).collect();
            let sentence = acknowledged(case, *at, *root, change, &nodes);
            Some(Finding { of: first, sentence, records: vec![change.0] })
        }
        Rated { at, loss, named: Some(place), .. } => {
            let change = loss.changes.get(*place);
            let sentence = cited!(
                "An error names a file that a power loss changed{}: {} had not synced the {}.",
                Cited::record(*at),
                case.who(*at),
                change.map_or_else(|| format!("data of {}", loss.paths[*place]).into(), |it| told(case, it))
            );
            Some(Finding { of: first, sentence, records: Vec::from_iter(change.map(|(record, _)| *record)) })
        }
        _ if case.is_opaque() => None,
        _ => rated.iter().take(MOST_SHOWN).find_map(|one| acted_upon(case, one)),
    }
}

/// A replicated program survives most losses, so the failure must name this one, or be gone without it.
///
/// A program that writes its own story knows better which of its unsynced changes it has promised to keep.
fn is_cause(case: &Case<'_>, reruns: &Reruns, one: &Rated<'_>) -> bool {
    let is_needed = reruns.needs(case.entries, one.at);
    one.is_named_with_node || is_needed && (one.named.is_some() || !case.subject.has_own_words)
}

/// Shows a loss, and the power loss that caused it.
pub(super) fn choose(case: &Case<'_>, loss: u64, steps: u32, diagnosis: &mut Diagnosis) {
    let causes = case.entries[loss].description.causes.iter().copied();
    for at in causes.filter(|cause| case.record(*cause).get::<NodeDown>().is_some()).chain([loss]) {
        diagnosis.choose(at, steps);
    }
}

fn rate<'a>(case: &Case<'_>, at: u64, loss: &'a Loss, alarming: &[(u64, &str)]) -> Rated<'a> {
    let acknowledged = || {
        case.requests
            .iter()
            .filter(|request| request.acknowledgement().is_some_and(|answer| answer.sent < at))
    };
    let with_value = |request: &Request| {
        let mut later = loss.changes.iter().filter(|(change, _)| *change > request.during.start);
        later.find(|(_, bytes)| has_word(bytes, &request.value)).map(|change| (request.root, change))
    };
    let meanwhile = |request: &Request| {
        loss.changes
            .iter()
            .rfind(|(change, _)| request.during.contains(change))
            .map(|change| (request.root, change))
    };
    let valued = acknowledged().find_map(with_value);
    let later = || {
        alarming.iter().filter(|(line, _)| *line > at && case.entries[*line].node == case.entries[at].node)
    };
    let is_named =
        |path: &String| names(&case.failure.evidence, path) || later().any(|(_, line)| names(line, path));
    let request = valued.or_else(|| acknowledged().find_map(meanwhile));
    let named = loss.paths.iter().position(is_named);
    let is_named_with_node =
        named.is_some() && named_nodes(case.details, case.entries).contains(&case.entries[at].node);
    Rated { at, loss, request, has_value: valued.is_some(), named, is_named_with_node }
}

/// Whether a text has the path, or its file name if that is no plain word or number.
pub(super) fn names(text: &str, path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or(path);
    let is_plain = name.chars().all(char::is_alphabetic) || name.len() < 5;
    if is_plain { has_word(text.as_bytes(), &format!("/{name}")) } else { text.contains(name) }
}

/// Whether `word` stands in the bytes with no letter or digit after it, nor before its first one.
fn has_word(bytes: &[u8], word: &str) -> bool {
    let is_part = |at: Option<usize>| at.and_then(|at| bytes.get(at)).is_some_and(u8::is_ascii_alphanumeric);
    let is_alone =
        |at: usize| !(is_part(Some(at + word.len())) || is_part(Some(at)) && is_part(at.checked_sub(1)));
    // A single character is in most binary data.
    let is_telling = word.len() > 1 || !word.is_empty() && frames::as_text(bytes).is_some();
    is_telling
        && bytes.windows(word.len()).enumerate().any(|(at, window)| window == word.as_bytes() && is_alone(at))
}

/// "write of `SET x 7` to /log (at 12.000 ms, #7)".
fn told(case: &Case<'_>, (at, bytes): &(u64, Vec<u8>)) -> Cited {
    const SHORTEST_TEXT: usize = 4;
    let change = &case.entries.files.changes[at];
    let noun = match frames::as_text(bytes) {
        Some(text) if text.len() >= SHORTEST_TEXT => {
            format!("write of `{}` to {}", without_middle(&frames::describe(bytes), 50), change.path)
        }
        _ => change.noun(),
    };
    cited!(
        "{noun} (at {}{})",
        Cited::moment(case.entries[*at].time_ns),
        Cited::aside(*at, format!(", {}", Mention(*at)))
    )
}

fn acknowledged(
    case: &Case<'_>,
    loss: u64,
    root: u64,
    change: &(u64, Vec<u8>),
    others: &OrderedSet<String>,
) -> Cited {
    let others: Vec<&str> = others.iter().map(String::as_str).collect();
    let is_write = case.entries.files.changes[&change.0].kind == ChangeKind::Write;
    let kind = if is_write { "write" } else { "change" };
    let too = match others.is_empty() {
        true => String::new(),
        false => format!(" The same happened on {}.", others.join(", ")),
    };
    cited!(
        "{} got its answer for {}, but {} had not synced the {}, and a power loss erased that {kind}{}.{too}",
        case.who(root),
        case.quoted(root),
        case.who(loss),
        told(case, change),
        Cited::record(loss)
    )
}

/// The latest lost change after which the node sent a message or reported an event: that is how it may have acknowledged it.
fn acted_upon<'a>(case: &Case<'_>, one: &'a Rated<'a>) -> Option<Finding<'a>> {
    let Rated { at, loss, .. } = one;
    let is_action = |later: &u64| {
        let entry = &case.entries[*later];
        let is_own = entry.description.weight > Weight::Detail && entry.description.origin == Origin::Program;
        entry.node == case.entries[*at].node && is_own && !matches!(entry.passage, Passage::Received { .. })
    };
    let last_action = (loss.changes.first()?.0..*at).rfind(is_action)?;
    let change = loss.changes.iter().rfind(|(change, _)| *change < last_action)?;
    let action = (change.0..*at).find(is_action)?;
    let step = without_middle(&case.entries.sentence(action), 80);
    let sentence = cited!(
        "{} had not synced the {} when it went on: {step}{}.",
        case.who(*at),
        told(case, change),
        Cited::record(action)
    );
    Some(Finding { of: one, sentence, records: vec![change.0, action] })
}

/// A removal of data that was made after a lost rename, and that the power loss did not undo.
fn outlived_by(case: &Case<'_>, Rated { at, loss, .. }: &Rated<'_>) -> Option<(u64, Cited)> {
    let (files, node) = (&case.entries.files, case.entries[*at].node);
    let is_rename =
        |(change, _): &&(u64, Vec<u8>)| matches!(files.changes[change].kind, ChangeKind::Rename { .. });
    let rename = loss.changes.iter().rfind(is_rename)?;
    let is_undone = |change: u64| {
        files.losses.range(change..).flat_map(|(_, loss)| &loss.changes).any(|(undone, _)| *undone == change)
    };
    let is_kept_removal = |(later, change): &(&u64, &FileChange)| {
        matches!(change.kind, ChangeKind::Remove | ChangeKind::Resize { len: 0 })
            && case.entries[**later].node == node
            && !is_undone(**later)
    };
    let (removal, change) = files.changes.range(rename.0..*at).find(is_kept_removal)?;
    let sentence = cited!(
        "The power loss undid the {}, but not the later {}{}.",
        told(case, rename),
        change.noun(),
        Cited::record(*removal)
    );
    Some((*removal, sentence))
}
