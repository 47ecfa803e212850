//! Describes a node and its program, for the evidence of a failure.

use sim_io::NodeId;
use sim_process::{Explanation, ProcessError};
use sim_runtime::Handle;

/// A note with indented `lines`, if there are any.
pub fn note(title: &str, lines: &[String]) -> Option<String> {
    (!lines.is_empty()).then(|| format!("{title}:\n    {}", lines.join("\n    ")))
}

/// A note with the last lines of a node, if it has printed any.
pub fn last_lines(world: &Handle, node: NodeId) -> Option<String> {
    note(&format!("{} last printed", world.node_summary(node).name), &world.last_lines(node))
}

/// Notes with the refused calls of all nodes. Nodes with the same calls share one.
pub fn refused_calls(world: &Handle) -> Vec<String> {
    let mut groups: Vec<(Vec<String>, Vec<String>)> = Vec::new();
    for node in (1..world.node_count()).map(NodeId) {
        let calls = world.calls_refused_to(node);
        let name = world.node_summary(node).name;
        match groups.iter_mut().find(|(known, _)| *known == calls) {
            Some((_, names)) => names.push(name),
            None if calls.is_empty() => {}
            None => groups.push((calls, vec![name])),
        }
    }
    let note = |(calls, names): &(Vec<String>, Vec<String>)| {
        format!("refused system calls (not simulated) of {}: {}", names.join(", "), calls.join(", "))
    };
    groups.iter().map(note).collect()
}

/// An error, with its advice on Rust's builder replaced by `advice`, in which `PATH` stands for the file.
pub fn explained(error: &ProcessError, advice: &str) -> Explanation {
    let mut explanation = error.explanation();
    if let Some(files) = &mut explanation.hidden_files {
        files.advice = advice.replace("PATH", &files.first.to_string_lossy());
    }
    explanation
}
