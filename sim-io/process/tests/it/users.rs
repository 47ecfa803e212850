//! The user of a program, and a node as a container. `tests/linux/user_*.c` compare the system calls with Linux.

use std::process::Command;
use std::time::Duration;

use sim_io::{FaultKind, Incident, PlanConfig, Scenario, Simulation};
use sim_process::{Process, exec};
use sim_runtime::time::sleep;
use sim_runtime::verdict::RunReport;

use crate::errors::{expect_words, shell};

/// `test` for a command and the text that it must print.
const PRINTS: &str =
    r#"prints() { got=$(eval "$1"); [ "$got" = "$2" ] || { echo "$1: $got" >&2; exit 1; }; }; set -e"#;

fn script(text: &str) -> Process {
    shell(&format!("{PRINTS}; {text}"))
}

fn count(report: &RunReport, event: &str) -> u64 {
    report.events.events().find(|(name, _)| *name == event).map_or(0, |(_, count)| count)
}

#[sim_io::test(seeds = 1)]
fn a_user_comes_from_the_files_of_the_node() -> Simulation {
    Simulation::new("users").workloads(1, |_| async {
        script("prints 'id -u; echo $HOME' 1000").await?;
        script("prints 'echo $(id -un) $HOME' 'root /root'").user("").await?;
        script("prints 'echo $(id -u) $(id -G) $HOME' '999 998 5 101 /db'")
            .initial_file("/etc/passwd", "db:x:999:998::/db:/bin/sh\n")
            .initial_file("/etc/group", "ssl:x:101:db\n")
            .user("db")
            .group("5")
            .await?;
        exec(Command::new("sh").args(["-c", "[ $HOME = /given ]"]).env("HOME", "/given")).user("db").await?;
        let error = shell("true").user("root").await.unwrap_err();
        expect_words(&error.to_string(), &["unknown user `root`", "/etc/passwd"]);
        Ok::<_, sim_process::ProcessError>(())
    })
}

#[sim_io::test(seeds = 1)]
fn an_initial_file_belongs_to_whoever_asks_until_it_gets_an_owner() -> Simulation {
    Simulation::new("users").workloads(1, |_| async {
        script("prints 'stat -c %u key' 7; cat key").user("7").initial_file("key", "").await?;
        script("prints 'stat -c %u key' 0; chown 8 key /dev/stdout").user("root").await?;
        script("prints 'stat -c %u key' 8; [ ! -r key ]; echo reopened > /dev/stdout").user("7").await
    })
}

#[sim_io::test]
fn owners_survive_a_power_loss() {
    let text = "if [ -e done ]; then prints 'stat -c %u:%g f' 7:8; echo checked; else touch f; chown 7:8 f; sync; touch done; sync; fi; \
                sleep 1000";
    let simulation = Simulation::new("users").processes(1, move |_| script(text).user("root"));
    let report = simulation.faults(PlanConfig::only(&[FaultKind::PowerOff])).run_seed(1);
    assert_eq!(report.findings.first(), None);
    assert!(count(&report, "stdout") > 0);
}

#[sim_io::test(seeds = 1)]
fn a_container_has_a_cgroup_and_a_current_processor() -> Simulation {
    Simulation::new("users").workloads(1, |_| async {
        script("prints 'ls /sys/fs/cgroup' ''; prints 'grep -cw aes /proc/cpuinfo || :' 0").await?;
        script(
            "prints 'cat /sys/fs/cgroup/memory.max' max; prints 'stat -fc %t /sys/fs/cgroup' 63677270; \
             grep -q ' /sys/fs/cgroup .* cgroup2 ' /proc/self/mountinfo; prints 'grep -cw aes /proc/cpuinfo' 4; \
             [ ! -w /proc/sys/vm/swappiness ]",
        )
        .user("root")
        .await
    })
}

#[sim_io::test(seeds = 2, check_determinism)]
fn other_programs_reach_the_command_as_process_one_and_end_with_it() -> Simulation {
    Simulation::new("users").workloads(1, |_| async {
        for (role, parent) in [(Process::process_one as fn(_) -> _, 0), (Process::init, 1)] {
            let command = role(shell("trap 'exit 3' USR1; sleep 1000 & wait"));
            let other = async {
                sleep(Duration::from_secs(20)).await;
                let text = format!(
                    "prints 'echo $PPID' {parent}; echo log > /proc/1/fd/1; kill -USR1 1; sleep 1000"
                );
                script(&text).process_one().await
            };
            let (command, other) = futures::join!(command, other);
            assert_eq!([command, other].map(|result| result.unwrap_err().status()), [Some(3), Some(137)]);
        }
    })
}

#[sim_io::test(seeds = 1)]
fn process_one_can_abort() -> Simulation {
    Simulation::new("users").workloads(1, |_| async {
        let error = sim_process::process(|| -> () { std::process::abort() }).process_one().await.unwrap_err();
        expect_words(&error.to_string(), &["SIGABRT"]);
    })
}

#[sim_io::test]
fn a_stop_signal_is_obeyed_or_ignored_without_a_failure() {
    type Setup = fn(Process) -> Process;
    let cases: [(&str, Setup, u64, u64); 6] = [
        ("exec sleep 100", Process::process_one, 0, 1),
        ("exec sleep 100", |process| process.init().process_one(), 0, 0),
        ("exec sleep 100", |process| process.stop_signal(libc::SIGQUIT), 0, 0),
        ("exec sleep 100", |process| process.process_one().stop_signal(libc::SIGKILL), 0, 0),
        (
            "trap 'echo >&2 drained; exit' INT; sleep 100 & wait",
            |it| it.process_one().stop_signal(libc::SIGINT),
            1,
            0,
        ),
        ("trap exit TERM; sleep 100 & wait", Process::process_one, 0, 0),
    ];
    for (case, (text, setup, drained, killed)) in cases.into_iter().enumerate() {
        let server = move |_| async move {
            let is_command = case != 2;
            let beside = shell(if is_command { "trap '' TERM; exec sleep 100" } else { "exec sleep 100" });
            futures::try_join!(setup(shell(&format!("echo starts; {text}"))), beside).map(drop)
        };
        let simulation = Simulation::new("deploy").processes(1, server).settle_for(Duration::from_secs(1));
        let report = simulation.faults(PlanConfig::none().with(Incident::RollingDeploy)).run_seed(1);
        assert_eq!(report.findings.first(), None, "case {case}");
        let kills = report.coverage.get("processes killed after their grace period");
        assert_eq!(
            (count(&report, "stdout"), count(&report, "stderr"), kills),
            (2, drained, killed),
            "case {case}"
        );
    }
}
