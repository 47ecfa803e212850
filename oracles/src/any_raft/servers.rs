//! The state of the servers in words, as far as they have reported it.

use crate::cluster::Cluster;
use crate::fact::Function;
use crate::judge::reported::Reported;
use crate::replica::Replica;

/// An indented line for each server.
pub(super) fn lines(reported: &Reported) -> Vec<String> {
    let cluster = reported.cluster();
    let has = |function| reported.called.contains(&function);

    let line = |server: &Replica| {
        let role = if server.up { format!("{:?}", server.role).to_lowercase() } else { "down".to_owned() };
        let term =
            if has(Function::Vote) { server.hard.to_string() } else { format!("term {}", server.hard.term) };
        let parts = [
            Some(role),
            (has(Function::Term) || server.hard.term > 0).then_some(term),
            has(Function::Commit).then(|| format!("commit {}", server.commit)),
            has(Function::Apply).then(|| format!("applied {}", server.applied)),
            (has(Function::Append) && !server.log_unknown).then(|| log_in_words(cluster, server)),
        ];
        format!("  {}: {}", server.node(), Vec::from_iter(parts.into_iter().flatten()).join(", "))
    };
    cluster.servers().iter().map(line).collect()
}

fn log_in_words(cluster: &Cluster, server: &Replica) -> String {
    const MOST_TERMS: usize = 5;
    let entries = Vec::from_iter(
        server.log.iter().map(|slot| (cluster.tree.index(slot.prefix), cluster.tree.term(slot.prefix))),
    );
    let of_term = |entries: &[(u64, u64)]| match *entries {
        [(first, term), .., (last, _)] => format!("{first}-{last}/{term}"),
        _ => format!("{}/{}", entries[0].0, entries[0].1),
    };
    let terms: Vec<String> = entries.chunk_by(|one, next| one.1 == next.1).map(of_term).collect();
    match terms.len() {
        0 => "no entries".to_owned(),
        1..=MOST_TERMS => format!("log {}", terms.join(" ")),
        all => format!("log .. {}", terms[all - MOST_TERMS..].join(" ")),
    }
}
