//! A program that is built from a file: its errors, and the checksums in its timeline files.

use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::{env, fs};

use sim_cli::{Program, ProgramFlags};
use sim_io::Simulation;
use tempfile::tempdir;

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    #[arg(short, long, default_value = "default.txt")]
    file: PathBuf,
}

fn simulation(Flags { file }: &Flags) -> Result<Simulation, String> {
    let text = fs::read_to_string(file).map_err(|_| format!("no {}\nhelp: write it", file.display()))?;
    let is_broken = text == "broken";
    Ok(Simulation::new("service").workloads(1, move |_| async move { assert!(!is_broken, "it is broken") }))
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    serve(&Program::try_new(simulation).with_inputs(|flags| vec![flags.file.clone()]));
}

/// Runs the command line that [`start`] has passed, and exits with its status.
pub(crate) fn serve<F: ProgramFlags>(program: &Program<F, ()>) {
    let line = env::var("COMMAND_LINE").unwrap();
    let arguments = line.split(' ').map(Into::into);
    let status = sim_cli::internal::run_alone(program, &Vec::from_iter(arguments));
    std::process::exit((0..=3).find(|code| ExitCode::from(*code) == status).unwrap().into());
}

/// The process of a command of the program in `module`.
pub(crate) fn start(module: &str, folder: &Path, line: &str) -> Command {
    let mut command = test_support::signals::command(env::current_exe().unwrap());
    command.args([&format!("{module}::command_line"), "--exact", "--ignored"]);
    // The same output for any number of cores. With one thread and without `--quiet`, the test's name would begin its first line.
    command.args(["--test-threads=1", "--quiet"]);
    command.env("COMMAND_LINE", format!("service {line}")).current_dir(folder);
    command
}

/// The output of such a command, which has to end with `status`.
#[track_caller]
pub(crate) fn output(module: &str, folder: &Path, line: &str, status: i32) -> String {
    let output = start(module, folder, line).output().unwrap();
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert_eq!(output.status.code(), Some(status), "{line}: {text}");
    text
}

#[test]
fn every_command_reports_a_program_that_cannot_be_built() {
    let folder = tempdir().unwrap();
    for command in ["campaign", "replay 1", "shrink 1", "explore", "check-determinism", "bench"] {
        let text = output("inputs", folder.path(), &format!("{command} -f a.txt"), 2);
        assert!(text.ends_with("error: no a.txt\nhelp: write it\n"), "{command}: {text}");
    }
}

#[test]
fn replay_names_the_input_that_has_changed() {
    let folder = tempdir().unwrap();
    let run = |line, status| output("inputs", folder.path(), line, status);
    let input = folder.path().join("a.txt");
    fs::write(&input, "broken").unwrap();
    let text = run("campaign --seeds 1 -f a.txt --corpus corpus --shrink --shrink-seeds 1", 1);
    assert!(text.contains("replay 1 --file a.txt"), "{text}");
    let mut files: Vec<_> = fs::read_dir(folder.path().join("corpus")).unwrap().flatten().collect();
    assert_eq!(files.len(), 2);
    for file in &files {
        assert!(fs::read_to_string(file.path()).unwrap().contains("\"a.txt\": \""));
    }
    fs::rename(files.remove(0).path(), folder.path().join("saved.json")).unwrap();
    assert!(!run("replay saved.json", 1).contains("a.txt has changed"));

    fs::write(&input, "repaired").unwrap();
    let text = run("replay saved.json", 3);
    assert!(text.contains("a.txt has changed") && !text.contains("the program is the same"), "{text}");

    fs::remove_file(&input).unwrap();
    let text = run("replay saved.json", 2);
    assert!(text.contains("error: cannot run saved.json: no a.txt\nhelp: write it"), "{text}");
}
