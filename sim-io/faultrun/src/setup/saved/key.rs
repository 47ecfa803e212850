//! The parts of a cluster that its steps depend on, as text for the names of their results.
//!
//! Invariant: the patterns here name every field, so that a new one cannot be forgotten.

use std::fmt::Debug;

use crate::model::cluster::{Cluster, Load, Test};

/// Everything but the settings of the HTTP client. `Debug` shows an image as its digest.
pub(super) fn of_hosts(cluster: &Cluster) -> String {
    let Cluster {
        file,
        folder,
        project,
        services,
        hosts,
        attachments,
        names,
        test,
        images,
        readable,
        inputs,
        secrets,
        masked,
        has_outer_secret,
        notes,
    } = cluster;
    let parts: &[&dyn Debug] = &[
        file,
        folder,
        project,
        services,
        hosts,
        attachments,
        names,
        images,
        readable,
        inputs,
        secrets,
        has_outer_secret,
        notes,
    ];
    // The masked values include the HTTP client's login.
    let masked = (!matches!(test.load, Load::Http(_))).then_some(masked);

    format!("{parts:?} {masked:?} {} {}", of_test(test), effect_of_faults(cluster))
}

/// What [`of_hosts`] leaves out for that client.
pub(super) fn of_http_client(cluster: &Cluster) -> String {
    match &cluster.test.load {
        Load::Http(http) => format!("{http:?} {:?}", cluster.masked),
        _ => String::new(),
    }
}

/// Known failures change no step. For the faults, see [`effect_of_faults`].
fn of_test(test: &Test) -> String {
    let Test {
        load,
        clients,
        operations,
        has_fixed_operations,
        servers,
        environment,
        image,
        reads,
        setup,
        check,
        known: _,
        faults: _,
        operator,
        prepare,
        first_starts,
        upgrades,
        is_upgrade_requested,
        is_journalled,
        is_fast,
        fills_on_hosts,
        date,
        duration,
        settle,
        operation_timeout,
        allows_hanging_calls,
        max_latency,
        start_timeout,
        recovery_timeout,
        health_timeout,
    } = test;
    let parts: &[&dyn Debug] = &[
        clients,
        operations,
        has_fixed_operations,
        servers,
        environment,
        image,
        reads,
        setup,
        check,
        operator,
        prepare,
        first_starts,
        upgrades,
        is_upgrade_requested,
        is_journalled,
        is_fast,
        fills_on_hosts,
        date,
        duration,
        settle,
        operation_timeout,
        allows_hanging_calls,
        max_latency,
        start_timeout,
        recovery_timeout,
        health_timeout,
    ];
    let load = (!matches!(load, Load::Http(_))).then_some(load);

    format!("{load:?} {parts:?}")
}

/// No fault strikes in these runs, so this is all that they learn of those that are enabled.
fn effect_of_faults(cluster: &Cluster) -> String {
    let faults = &cluster.test.faults;
    let of_services =
        (0..cluster.services.len()).map(|it| (faults.may_restart(it), faults.fail_disks_of(it)));
    let saves_setup = cluster.wants_installation().then(|| cluster.test.saves_setup());
    format!("{saves_setup:?} {} {:?}", cluster.has_upgrades(), Vec::from_iter(of_services))
}
