//! Stacks as text. Names come from the program, so their control characters are escaped.

use std::fmt;

use sim_ordered::OrderedMap;
use sim_process::inspect::{ProcessView, ThreadView};
use sim_runtime::words::{counted, escaped};

use super::{Frame, FrameKind, Stack, goroutines, stack};

const MAX_LINES: usize = 32;
const MAX_PATH_BYTES: usize = 200;
/// Threads with one stack that are named.
const NAMED_THREADS: usize = 8;

impl Stack {
    /// A line for each frame. Equal frames in a row share one.
    pub fn lines(&self) -> Vec<String> {
        let (mut lines, mut number) = (Vec::new(), 0);
        for equal in self.frames.chunk_by(|one, other| one == other).take(MAX_LINES) {
            let is_last = number + equal.len() == self.frames.len();
            let times = match equal.len() {
                1 => String::new(),
                count if is_last && self.is_cut => format!(" (at least {count} times)"),
                count => format!(" ({count} times)"),
            };
            lines.push(format!("#{number} {}{times}", equal[0]));
            number += equal.len();
        }
        lines.extend((self.is_cut || number < self.frames.len()).then(|| "...".to_owned()));
        lines
    }
}

impl fmt::Display for Stack {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines().iter().try_for_each(|line| writeln!(f, "{line}"))
    }
}

impl fmt::Display for Frame {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let offset = self.binary.as_ref().map(|(path, address)| {
            format!("{}+{address:#x}", path.file_name().unwrap_or_default().to_string_lossy())
        });
        let inlined = if self.kind == FrameKind::Inlined { " (inlined)" } else { "" };
        f.write_str(&escaped(&match (&self.function, &self.source, offset) {
            _ if self.kind == FrameKind::Signal => "<signal handler called>".to_owned(),
            (function, Some((file, line)), offset) => {
                let name = function.clone().or(offset).unwrap_or_default();
                format!("{name}{inlined} at {}:{line}", shortened(file))
            }
            (Some(function), None, Some(offset)) => format!("{function}{inlined} in {offset}"),
            (None, None, Some(offset)) => offset,
            (Some(function), None, None) => function.clone(),
            (None, None, None) => format!("{:#x}, which is in no program or library", self.address),
        }))
    }
}

/// Without the folders in which cargo and rustc keep the sources of others.
pub(crate) fn shortened(path: &str) -> &str {
    let below = path.strip_prefix("/rustc/").or_else(|| Some(path.split_once("/registry/src/")?.1));
    let path = below.and_then(|rest| Some(rest.split_once('/')?.1)).unwrap_or(path);
    let mut starts = path.char_indices().map(|(at, _)| at);
    starts.find(|at| path.len() - at <= MAX_PATH_BYTES).map_or(path, |at| &path[at..])
}

/// The stacks of all threads and blocked goroutines of a process. Those with equal stacks share one.
pub fn stacks(process: &ProcessView) -> String {
    let mut groups: Vec<(Vec<ThreadView>, Option<String>, Vec<String>)> = Vec::new();
    for thread in process.threads() {
        let (call, lines) = (thread.call(), stack(process, &thread).lines());
        match groups.iter_mut().find(|group| (&group.1, &group.2) == (&call, &lines)) {
            Some((threads, ..)) => threads.push(thread),
            None => groups.push((vec![thread], call, lines)),
        }
    }
    let mut text = String::new();
    for (threads, call, lines) in groups {
        let named = threads.iter().take(NAMED_THREADS);
        let names: Vec<_> = named.map(|it| format!("{} ({})", it.id(), escaped(&it.name()))).collect();
        let more = threads.len().checked_sub(NAMED_THREADS).filter(|count| *count > 0);
        let more = more.map(|count| format!(" and {}", counted(count as u64, "other"))).unwrap_or_default();
        let noun = if threads.len() == 1 { "thread" } else { "threads" };
        let call = call.map(|call| format!(", in {call}")).unwrap_or_default();
        text += &format!("{noun} {}{more}{call}:\n", names.join(", "));
        lines.iter().for_each(|line| text += &format!("  {line}\n"));
    }
    let mut counts = OrderedMap::new();
    for stack in sim_guard::unwatched(|| goroutines::blocked(process)).unwrap_or_default() {
        *counts.entry(stack.lines().join("\n  ")).or_insert(0) += 1;
    }
    text.extend(
        counts.iter().map(|(lines, count)| format!("{}:\n  {lines}\n", counted(*count, "blocked goroutine"))),
    );
    text
}
