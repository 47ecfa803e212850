//! A timeline in another checkout, and with other tools.

use super::{assert_repeats, shell};
use crate::project::Project;

#[test]
#[ignore = "slow"]
fn slow_the_command_sees_the_present_files_at_the_recorded_path() {
    for home in ["", "export HOME=$PWD;"] {
        let project =
            Project::empty().with("script", "pwd -P; echo $0 >new; ls -i . ..; cat new ../data; false");
        let record = "mkdir -p ci/.git ci/part; mv script ci/part; cd ci/part; echo old >../data
            faultrun test --seeds 1 sh $PWD/script; cd ../..; cp -r ci laptop; echo other >ci/data";
        shell(&project, &format!("{home} {record}")).expect(0, &[]);

        let file = "laptop/part/.faultrun/sh-1.json";
        assert_repeats(&project, home, file);
        assert_repeats(&project, &format!("{home} rm -r ci;"), file);

        let pass_on = format!("{home} faultrun shrink {file} --out laptop/bug.json; mv laptop third");
        shell(&project, &pass_on).expect(0, &[]);
        assert_repeats(&project, home, "third/bug.json");
        shell(&project, "echo edited >third/data; faultrun replay third/bug.json")
            .expect(1, &["ci/part/script", "edited"]);
    }
}

#[test]
fn a_neighbour_of_the_checkout_stays_reachable() {
    let line = "mkdir -p ci/app ci/data; echo neighbour >ci/data/file; cd ci/app
        faultrun test --seeds 1 sh -c '! cat ../data/file' >/dev/null; mv ../../ci ../../laptop; faultrun replay .faultrun/*.json";
    shell(&Project::empty(), line).expect(1, &["neighbour"]);
}

#[test]
fn a_tool_that_has_moved_is_found_on_the_present_path() {
    for command in ["tool", "sh -c tool"] {
        let project = Project::empty().with("tool", "#!/bin/sh\nexit 7");
        let record =
            "mkdir app old; chmod +x tool; mv tool old; PATH=$PWD/old:$PATH; cd app; faultrun test --seeds 1";
        shell(&project, &format!("{record} {command}")).expect(1, &[]);

        let replay = "mv old new; PATH=$PWD/new:$PATH; cd app; faultrun replay .faultrun/*.json";
        shell(&project, replay).expect(1, &["the command ends with exit status 7"]);
    }
}
