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
    Project::new(cluster).run("campaign --seeds 12").expect(0, &[]);
}

#[test]
fn no_fault_of_a_cluster_waits_for_a_premise() {
    let project = Project::new("services:\n  idle: {command: sleep 1000}\nx-faultrun:\n  client: sleep 2\n");
    let plan = project.run("replay 4 --plan").expect(0, &["new class"]);
    assert!(!plan.stdout.contains("premise"), "{}", plan.stdout);
}
