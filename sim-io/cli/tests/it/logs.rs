//! `logs` for a program without node processes, whose flags have the names of later options.

use std::time::Duration;

use sim_cli::Program;
use sim_io::{Category, PlanConfig, Simulation};
use sim_runtime::Handle;
use sim_runtime::time::sleep;
use tempfile::tempdir;

use crate::inputs::{output, serve};

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    #[arg(long, default_value = "nobody")]
    host: String,
    #[arg(long)]
    twice: bool,
}

fn simulation(Flags { host, twice }: &Flags) -> Simulation {
    let (host, twice) = (host.clone(), *twice);
    Simulation::new("service").faults(PlanConfig::none()).workloads(2, move |me| {
        tracing::warn!(host, twice, "greets");
        async move {
            sleep(Duration::from_secs(me.workload().into())).await;
            if me.workload() == 1 {
                Handle::current().fail(Category::Invariant, "politeness", "", "no answer".to_owned());
            }
            sleep(Duration::from_secs(1)).await;
            tracing::info!("leaves");
        }
    })
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    serve(&Program::new(simulation));
}

#[test]
fn the_log_ends_with_the_failure_unless_more_is_asked_for() {
    let folder = tempdir().unwrap();
    let run = |line| output("logs", folder.path(), line, 1);
    let text = run("logs 1");
    assert!(text.contains("failure invariant: politeness: no answer\nnote: `--all` adds 4 lines"), "{text}");
    assert_eq!(
        ["logs 1", "logs 1 --until 2500ms", "logs 1 --all"]
            .map(|line| run(line).matches("INFO    leaves").count()),
        [0, 1, 2]
    );
    assert!(!run("replay 1").contains("logs: "));
}

#[test]
fn a_flag_of_the_program_keeps_its_name() {
    let folder = tempdir().unwrap();
    let text = output("logs", folder.path(), "logs 1 --host ada --twice --sim-host n2", 1);
    assert!(text.contains(r#"n2   WARN    greets host="ada" twice=true"#) && !text.contains("n1"), "{text}");
    let text = output("logs", folder.path(), "check-determinism --seeds 1 --sim-twice", 0);
    assert!(text.contains("1 seed, 2 runs"), "{text}");
}
