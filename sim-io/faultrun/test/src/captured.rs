//! Finds the message of a test that has failed beside one that does not end.
//!
//! A runner prints its messages last. Rust's harness keeps the output of each failed test in a `Vec` until then, so that is read from
//! its memory: the vector that contains the test's panic.
//!
//! Invariant: a failure without its message has a signature of its own, since that of a bare name would accept every failure of the test.

use faultrun_common::test_output::runners::{failed_tests, has_failed_summary};
use sim_process::inspect::{Mapping, ProcessView, processes};
use sim_runtime::details::Part;

use super::rust_tests;
use super::verdict::Verdict;
use super::waiting::{NODE, plain_line};

/// Marks a failed test whose message was not found.
#[derive(Debug)]
pub(super) struct NoMessage;

impl Part for NoMessage {}

/// Of one process.
const MOST_READ_BYTES: u64 = 256 << 20;
const MOST_OUTPUT_BYTES: u64 = 16 << 20;
const WORD_BYTES: usize = 8;

/// Adds the message to the `verdict` of a command that still runs, and has printed these `lines`.
pub(super) fn with_message(verdict: Verdict, lines: &[&str]) -> Verdict {
    if !verdict.lacks_message() || has_failed_summary(lines) {
        return verdict;
    }

    let name = verdict.shape.clone();
    let has_harness = lines.iter().any(|line| line.starts_with("running "));
    let find =
        || processes(NODE).iter().find_map(|process| Memory::of(process).output_of(&name).map(str::to_owned));
    let Some(output) = has_harness.then(|| sim_runtime::external::without_watchdog(find)).flatten() else {
        return without_message(verdict);
    };

    let report = format!("---- {name} stdout ----\n{output}failures:\n    {name}\ntest result: FAILED.");
    let report = Vec::from_iter(report.lines().filter_map(plain_line));
    let report = Vec::from_iter(report.iter().map(String::as_str));
    let verdict =
        match failed_tests(&report).into_iter().find(|test| test.name == name && !test.reason.is_empty()) {
            Some(test) => verdict.with_message(&test.reason),
            None => without_message(verdict),
        };
    rust_tests::with_first_panic(verdict, &report)
}

fn without_message(verdict: Verdict) -> Verdict {
    let verdict = verdict.with_message(&["its runner has not ended, and has printed no message"]);
    Verdict { details: verdict.details.with(NoMessage), ..verdict }
}

/// The pages that a process has written, each range with its first address.
struct Memory(Vec<(u64, Vec<u8>)>);

impl Memory {
    fn of(process: &ProcessView) -> Self {
        let is_own = |mapping: &Mapping| mapping.is_writable && !mapping.is_shared && mapping.path.is_none();
        let mappings = process.mappings().into_iter().filter(is_own);

        let mut total = 0;
        let ranges = mappings.flat_map(|mapping| process.own_pages(&mapping)).take_while(|range| {
            total += range.end - range.start;
            total <= MOST_READ_BYTES
        });
        Self(Vec::from_iter(ranges.map(|range| {
            let mut bytes = vec![0; (range.end - range.start) as usize];
            let len = process.read(range.start, &mut bytes);
            bytes.truncate(len);
            (range.start, bytes)
        })))
    }

    /// Stale copies of a vector have its earlier lengths, so the longest counts.
    fn output_of(&self, test: &str) -> Option<&str> {
        let panics = self.addresses_of(format!("thread '{test}' ").as_bytes());
        let vectors =
            self.vectors().filter(|(start, len)| panics.iter().any(|at| (*start..start + len).contains(at)));
        vectors.filter_map(|(start, len)| self.lines_at(start, len)).max_by_key(|text| text.len())
    }

    fn addresses_of(&self, text: &[u8]) -> Vec<u64> {
        let windows = self.0.iter().flat_map(|(start, bytes)| (*start..).zip(bytes.windows(text.len())));
        windows.filter(|(_, window)| window[0] == text[0] && *window == text).map(|(at, _)| at).collect()
    }

    /// The address and the length of whatever looks like a `Vec<u8>`. The order of its address and capacity depends on the compiler.
    fn vectors(&self) -> impl Iterator<Item = (u64, u64)> {
        let triples = self.0.iter().flat_map(|(_, bytes)| bytes.as_chunks::<WORD_BYTES>().0.windows(3));
        triples.filter_map(|words| {
            let [first, second, len] = [0, 1, 2].map(|index| u64::from_ne_bytes(words[index]));
            let capacity = first.min(second);
            let start = first.max(second);
            let is_plausible = 0 < len && len <= capacity && capacity <= MOST_OUTPUT_BYTES;
            (is_plausible && start.checked_add(len).is_some()).then_some((start, len))
        })
    }

    /// `None` unless those bytes are whole lines of text.
    fn lines_at(&self, start: u64, len: u64) -> Option<&str> {
        let (first, bytes) = self.0.iter().rfind(|(first, _)| *first <= start)?;
        let bytes = bytes.get((start - first) as usize..)?.get(..len as usize)?;
        str::from_utf8(bytes).ok().filter(|text| text.ends_with('\n') && !text.contains('\0'))
    }
}
