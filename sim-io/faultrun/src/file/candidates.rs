//! The values of a cluster that may be secrets.
//!
//! Not here: the rules for secrets (crate `faultrun-common`).

use faultrun_common::Candidates;

use crate::model::cluster::{Service, Test};

/// Adds the environments of all programs, the commands of the services, and the names of the services and `images`.
pub(super) fn with_cluster<'a>(
    mut candidates: Candidates,
    services: &'a [Service],
    test: &Test,
    images: impl Iterator<Item = &'a String>,
) -> Candidates {
    services.iter().map(|service| &service.name).chain(images).for_each(|name| candidates.add_public(name));
    let of_hooks = services.iter().flat_map(|service| &service.post_start).flat_map(|hook| &hook.environment);
    let versions = services.iter().chain(services.iter().filter_map(|service| service.upgraded.as_deref()));
    versions.clone().for_each(|service| candidates.add_command(&service.command));
    let of_services = versions.flat_map(|service| &service.environment);
    for (name, value) in of_services.chain(of_hooks).chain(&test.environment) {
        candidates.add_variable(name, value);
    }
    candidates
}
