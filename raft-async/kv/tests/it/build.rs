//! A production build has neither the guard nor planted defects. `.ci/long raft_kv` also looks at its symbols.

use std::process::Command;

use raft_async::Planted;
use raft_async::mutant::Mutant;
use sim_io::runtime::ambient::GuardSupport;

use crate::commands::outcome;
use crate::servers::Servers;

#[test]
fn alone_the_package_enables_no_feature_of_tests() {
    let mut tree = Command::new(env!("CARGO"));
    tree.args(["tree", "--offline", "-p", "raft-kv", "--prefix", "none", "--format", "{lib} [{f}]"]);
    let (code, features) = outcome(&mut tree);
    assert_eq!(code, 0, "{features}");
    for expected in ["sim_guard []", "sim_runtime [real]", "sim_io [real]", "raft_async []"] {
        assert!(features.lines().any(|line| line.starts_with(expected)), "{expected} in\n{features}");
    }
}

/// `cargo test --workspace` takes the first branch, `cargo test -p raft-kv` the second.
#[test]
fn only_a_test_build_refuses_to_serve() {
    let has_features = GuardSupport::here().is_active() || Planted::one(Mutant::Canary).has(Mutant::Canary);
    let servers = Servers::new(1, "");
    let (code, text) = outcome(servers.command("serve --data-dir").arg(servers.data_dir(1)));
    if has_features && std::env::var_os("RAFT_KV").is_none() {
        assert!(code == 2 && text.contains("cargo build --release -p raft-kv"), "{text}");
    } else {
        assert!(code == 1 && text.contains("it has no data"), "{text}");
    }
}
