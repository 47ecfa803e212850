//! The files and variables of a command, and what its timeline keeps of them.

use serde_json::Value;
use test_needs::needs;

use super::{assert_repeats, shell, timeline};
use crate::project::Project;

#[test]
fn the_command_changes_copies_of_the_real_folders() {
    let script = r#"#!/bin/sh -ex
        test "$(pwd) $(nproc)" = "$1 4"
        test "$(cat ../top ~/own "$2" link)" = "$(printf '1\n2\n3\n4')"
        test "$(stat -c %s large)" = 5368709120
        for file in ../top ~/own "$2" new /tmp/new; do echo changed >> "$file"; done
        rm script && test ! -e script"#;
    let project = Project::empty().with("script", script);
    let line = "mkdir -p repo/.git repo/part home named linked; mv script repo/part; T=$PWD; cd repo/part
        echo 1 > ../top; echo 2 > $T/home/own; echo 3 > $T/named/file; echo 4 > $T/linked/file
        ln -s $T/linked/file link; truncate -s 5G large; chmod +x script
        HOME=$T/home faultrun test --seeds 2 ./script $PWD $T/named/file && cat ../top $T/*/own $T/named/* && ls -A";
    shell(&project, line).expect(0, &["1\n2\n3\nlarge\nlink\nscript\n"]);
}

#[test]
fn a_timeline_stores_no_secret_and_repeats_in_another_shell() {
    let project =
        Project::empty().with("script", "ls -a; env | wc -c; echo $RUST_LOG $API_TOKEN $OLDPWD $1; false");
    let secrets = "export API_TOKEN=swordfish DB_PASSWORD=admin OTHER=unrecognised-and-long;";
    let test = format!("{secrets} RUST_LOG=bug faultrun test --seeds 1 --json all.json sh script $API_TOKEN");
    let found = shell(&project, &test).expect(1, &["bug *** ***"]);
    let file = timeline(&found);
    let stored = project.read(file);
    for secret in ["swordfish", "admin", "unrecognised"] {
        assert!(!stored.contains(secret) && !project.read("all.json").contains(secret), "{secret}");
    }
    shell(&project, &format!("{secrets} faultrun shrink {file} --html page.html")).expect(1, &[]);
    let again = shell(&project, &test);
    let expected = |text: &str| serde_json::from_str::<Value>(text).unwrap()["expected"]["behaviour"].clone();
    assert_eq!(expected(&project.read(timeline(&again))), expected(&stored), "saved files change no run");

    let replay = |before: &str| assert_repeats(&project, &format!("{secrets} {before}"), file);
    assert_eq!(replay("touch new.log; OLDPWD=/usr SHLVL=7 TMUX_PANE=%3").stderr, "");
    replay("unset OTHER; RUST_LOG=ok API_TOKEN=swordfish")
        .expect(1, &["changes them: RUST_LOG", "needs: OTHER"]);
    replay("OTHER=Unrecognised-and-long").expect(1, &["old values: OTHER"]);
    shell(&project, &format!("{secrets} faultrun replay {file} --set RUST_LOG=new")).expect(1, &["new ***"]);
}

#[test]
fn times_are_real_and_a_timeline_keeps_them_in_another_checkout() {
    let script = r#"test $(($(date +%s) - $1)) -lt $((33 * 86400)) && test $(date +%s) -ge $1 || exit 2
        echo "$(cat data) at $(stat -c %Y data)"; date; exit 1"#;
    let project = Project::empty().with("script", script);
    let line = "mkdir -p first/.git; mv script first; cd first; echo old > data; touch -d @1700000000 data
        faultrun test --seeds 8 sh script $(date +%s)";
    let found = shell(&project, line)
        .expect(1, &["8 of 8 runs: the command ends with exit status 1", "old at 1700000000"]);

    let file = format!("second/{}", timeline(&found));
    shell(&project, "cp -r first second; touch second/data").expect(0, &[]);
    assert_repeats(&project, "", &file).expect(1, &["old at 1700000000"]);
    let edited = format!("echo new > second/data; touch -d @1700000007 second/data; faultrun replay {file}");
    shell(&project, &edited).expect(1, &["new at 1700000007"]);
}

#[test]
fn a_timeline_follows_its_project_and_names_changed_files() {
    let line = "mkdir old; cd old; echo false > script; faultrun test --seeds 1 sh $PWD/script
        mv ../old ../new; echo true > script; faultrun replay .faultrun/sh-1.json";
    shell(&Project::empty(), line).expect(3, &["./script has changed"]);
}

#[needs(python3)]
#[test]
fn a_virtual_environment_with_an_editable_install_applies() {
    let module = "import socket\nserver = socket.create_server(('localhost', 0))\nsocket.create_connection(server.getsockname())";
    let line = "mkdir work source; mv own.py source; python3 -m venv --without-pip venv; . venv/bin/activate
        echo $PWD/source > $(echo venv/lib/*/site-packages)/own.pth; cd work; faultrun test --seeds 1 python -m own";
    shell(&Project::empty().with("own.py", module), line).expect(0, &[]);
}

/// An interrupted `shrink` saves such a timeline.
#[test]
fn a_timeline_without_checksums_calls_no_program_the_same() {
    let project = Project::empty().with("script", "false");
    let found = shell(&project, "env -i \"$(command -v faultrun)\" test --seeds 1 sh script").expect(1, &[]);
    let mut saved: Value = serde_json::from_str(&project.read(timeline(&found))).unwrap();
    saved.as_object_mut().unwrap().remove("files_read").unwrap();

    let project = project.with("bug.json", &saved.to_string()).with("script", "true");
    shell(&project, "faultrun replay bug.json").expect(3, &["the program may have changed"]);
}
