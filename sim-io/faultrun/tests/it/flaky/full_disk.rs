//! A failure gives status 1, also if its results cannot be written.

use super::{shell, timeline};
use crate::project::Project;

#[test]
fn a_full_disk_hides_no_failure() {
    let project = Project::empty();
    let run = |line: &str| shell(&project, &format!("faultrun {line}"));
    let found = run("test --seeds 1 --json all.json false").expect(1, &[]);
    let file = timeline(&found);

    for line in [
        "test --seeds 1 --json /dev/full false",
        "test --seeds 1 --junit /dev/full false",
        "test --seeds 1 false > /dev/full",
        "campaign --seeds 1 --command false --html /dev/full",
        "merge all.json --json /dev/full",
        &format!("replay {file} --html /dev/full"),
        &format!("replay {file} --json /dev/full"),
        &format!("shrink {file} --time 1ms --json /dev/full"),
    ] {
        run(line).expect(1, &["error: cannot write "]);
    }
    run("test --seeds 1 --json /dev/full true").expect(2, &["error: cannot write "]);
}
