//! The real `ss` finds the sockets of a node. `tests/linux/net_socket_lists.c` holds the formats against Linux.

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
