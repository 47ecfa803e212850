//! The real `ss` and `ip` work in a node. `tests/linux/net_socket_lists.c` holds the formats against Linux.

use sim_io::Scenario;
use test_needs::needs;

use crate::errors::{alone, shell};

#[needs(socat, ss)]
#[sim_io::test]
fn ss_shows_the_process_that_listens_on_a_port() {
    const SCRIPT: &str = r#"set -e
        socat TCP4-LISTEN:4444,backlog=7 /dev/null & server=$!
        for _ in 1 2 3 4 5; do ss -tlnp | grep -q 4444 || sleep 1; done
        ss -tlnp | grep "^LISTEN *0 *7 *0.0.0.0:4444 .*\"socat\",pid=$server,"
        ss -nlpH '( sport = :4444 )' | grep "^tcp .*pid=$server,"
        test -z "$(ss -tlnH 'sport = :4445')"
        kill $server; wait
        test -z "$(ss -tlnH)""#;
    let report = alone(|| shell(SCRIPT)).run_seed(1);
    assert_eq!(report.findings.first().map(|failure| &failure.evidence), None);
    assert_eq!(report.coverage.refused_calls_warning(), None);
}

#[needs(ip)]
#[sim_io::test]
fn ip_lists_the_address_of_one_link_without_a_refused_call() {
    const SCRIPT: &str = r#"test "$(ip -o -4 addr show eth0 | grep -o 'inet [0-9.]*')" = "inet 10.0.0.1""#;
    let report = alone(|| shell(SCRIPT)).run_seed(1);
    assert_eq!(report.findings.first().map(|failure| &failure.evidence), None);
    assert_eq!(report.coverage.refused_calls_warning(), None);
}
