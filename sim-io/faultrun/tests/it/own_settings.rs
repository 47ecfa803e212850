//! The settings of faultrun and of its seeds do not make a correct system fail.

use test_needs::needs;

use crate::project::Project;

#[test]
fn no_fault_strikes_a_client_for_its_own_files() {
    let cluster = r#"
services:
  idle: {command: sleep 1000}
x-faultrun:
  faults: [kill, power_off]
  client: sh -ec 'cd; mkdir once; for i in 1 2 3 4 5 6; do echo $$i >>once/record; sync once/record; sleep 0.3; done'
"#;
    Project::new(cluster).run("campaign --seeds 6").expect(0, &[]);
}

#[test]
fn no_fault_of_a_cluster_waits_for_a_premise() {
    let project = Project::new("services:\n  idle: {command: sleep 1000}\nx-faultrun:\n  client: sleep 2\n");
    let plan = project.run("replay 4 --plan").expect(0, &["new class"]);
    assert!(!plan.stdout.contains("premise"), "{}", plan.stdout);
}

/// A server of 1 MB, which takes 20 ms to copy with the usual TCP buffers and 30 times as long with the smallest.
fn with_a_large_copy(test: &str) -> Project {
    Project::new(&format!(
        "services:\n  source: {{command: \"socat -U TCP-L:80,fork OPEN:/dev/zero,readbytes=1000000\"}}\nx-faultrun:\n  faults: none\n{test}"
    ))
}

const COPY: &str = "socat -u TCP:source:80,retry=9,interval=0.01 /dev/null";

/// The first seed with the smallest send buffers.
fn seed_with_small_buffers(project: &Project) -> u64 {
    let is_small = |seed: &u64| {
        let plan = project.run(&format!("replay {seed} --plan")).expect(0, &[]);
        plan.stdout.contains("\"send_buffer_bytes\": 1966")
    };
    (1..20).find(is_small).expect("a third of the seeds have them")
}

#[needs(socat)]
#[test]
fn small_buffers_do_not_slow_down_the_start_or_the_recovery() {
    let project = with_a_large_copy(&format!(
        "  start_timeout: 200ms\n  client: sleep 1\n  setup: {COPY}\n  check: sh -c 'sleep 1; timeout 0.1 {COPY}'\n"
    ));
    project.run(&format!("replay {}", seed_with_small_buffers(&project))).expect(0, &[]);
}

#[needs(socat)]
#[test]
fn a_failure_that_small_buffers_may_have_caused_names_them() {
    let project = with_a_large_copy(&format!("  duration: 2s\n  client: timeout 0.1 {COPY}\n"));
    project
        .run(&format!("replay {}", seed_with_small_buffers(&project)))
        .expect(1, &["exit status 124", "TCP send buffers of 1966 bytes (usually 65536)"]);
}

#[test]
fn a_client_that_outlasts_the_faults_has_time_to_end() {
    let with_client = |seconds| {
        Project::new(&format!(
            "services:\n  idle: {{command: sleep 9000}}\nx-faultrun: {{client: sleep {seconds}}}"
        ))
    };
    with_client(500).run("replay 1").expect(0, &[]);
    with_client(900).run("replay 1").expect(1, &["and 600 s for the client", "raise `recovery_timeout`"]);
}
