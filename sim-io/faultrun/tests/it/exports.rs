//! The history in an export, and the commands that its README suggests.

use test_needs::needs;

use crate::workloads::store;

#[needs(python3, socat)]
#[test]
fn the_suggested_command_gives_the_verdict_of_the_run() {
    for (workload, mode, status, elle_cli) in [
        ("register", "correct", 0, "--model cas-register independent/*/history.edn"),
        ("bank", "lossy", 1, "--model bank --total-amount 100 history.edn"),
        ("list-append", "correct", 0, "--model list-append --consistency-models serializable history.edn"),
    ] {
        let project = store();
        let settings = format!("--faults none --set MODE={mode} --set WORKLOAD={workload}");
        project.run(&format!("replay 1 {settings} --export out")).expect(status, &[elle_cli]);
        let readme = project.read("out/README.txt");
        let command = readme.lines().find_map(|line| line.split_once(": faultrun ")).expect(&readme).1;
        project.run(&command.replace("history.edn", "out/history.edn out/history.json")).expect(status, &[]);
        match workload {
            "bank" => assert!(project.read("out/history.edn").contains(":f :read, :value {0 ")),
            "register" => {
                project.run("check-history --pairs no out/independent/2/history.edn").expect(0, &["1 key"]);
            }
            _ => {}
        }
    }
}
