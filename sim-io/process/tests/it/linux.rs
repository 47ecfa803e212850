//! Runs each C program in `tests/linux` on Linux and in a node. It must exit with 0 in both, and equal seeds must give equal digests.
//!
//! Of the seeds that must pass, only `.ci/long full` runs more than four.
//!
//! A new file needs no entry here. `CASE=text` selects the files whose names contain `text`. Two comments change how a file runs:
//!
//! | comment | meaning |
//! |---|---|
//! | `// options: power seeds=1-20` | options of `run_node`; the default is `seeds=1,1` |
//! | `// test: node-only` | the program does not run on Linux |
//! | `// options: user=root` | on Linux, too, it is root in a container; without root's rights, it runs only in a node |
//! | `// options: user=root one` | the same as process 1, which needs the right to make a PID namespace |
//! | `// test: fails` | an assertion of the program must fail in some seed |
//! | `// test: short-hang` | `SIM_HUNG_AFTER=1` |
//! | `// test: may-hang` | the verdict may be `hung` |
//! | `// test: real-folder` | the argument is a readable real folder with `kept` and `../beside`, which must not change |
#![allow(unsafe_code, reason = "`pre_exec`")]
#![expect(clippy::disallowed_methods, reason = "the compiler and the native runs are real")]

use std::collections::BTreeMap;
use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs, io, thread};

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use sim_io::Scenario;
use test_support::quick_or_full;

use crate::native;
use crate::node_command::NodeCommand;

const FLAGS: [&str; 5] = ["node-only", "fails", "short-hang", "may-hang", "real-folder"];

/// The variable with the arguments of [`simulate`], one a line.
const ARGUMENTS: &str = "ARGUMENTS_OF_NODE";

/// The variable with the number of those seeds that it runs.
const MOST_SEEDS: &str = "MOST_SEEDS_OF_NODE";

/// One test for each prefix of the file names, so that they run side by side.
macro_rules! areas {
    ($($area:ident)*) => {
        $(#[test]
        fn $area() {
            check_all(|prefix| prefix == stringify!($area));
        })*

        #[test]
        fn others() {
            check_all(|prefix| ![$(stringify!($area)),*].contains(&prefix));
        }
    };
}
areas!(crash file hang host missed net process real thread time user);

fn check_all(is_in_area: fn(&str) -> bool) {
    // Read when the test runs, so that a copy of the executable finds a copy of the sources.
    let package = env::var("CARGO_MANIFEST_DIR").unwrap_or(env!("CARGO_MANIFEST_DIR").to_owned());
    let (folder, filter) = (Path::new(&package).join("tests/linux"), env::var("CASE").unwrap_or_default());
    let files = fs::read_dir(&folder).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<_> = files.filter(|name| name.ends_with(".c") && name.contains(&filter)).collect();
    assert!(!names.is_empty(), "no program matches `{filter}`");
    names.retain(|name| is_in_area(name.split('_').next().unwrap()));
    names.sort();
    names.retain(|name| check(&folder.join(name)).inspect_err(|error| println!("{name}: {error}")).is_err());
    assert!(names.is_empty(), "failed: {}", names.join(" "));
}

fn check(source: &Path) -> Result<(), String> {
    let text = fs::read_to_string(source).unwrap();
    let words = |prefix| {
        text.lines().filter_map(move |line| line.strip_prefix::<&str>(prefix)).flat_map(str::split_whitespace)
    };
    if let Some(unknown) = words("// test:").find(|word| !FLAGS.contains(word)) {
        return Err(format!("unknown flag `{unknown}`: expected one of {FLAGS:?}"));
    }
    let [is_node_only, must_fail, has_short_hang, may_hang, has_real_folder] =
        FLAGS.map(|flag| words("// test:").any(|word| word == flag));

    let folder = native::folder();
    let program = folder.path().join("program");
    run("cc", Command::new("cc").args(["-O1", "-w", "-pthread", "-o"]).args([&program, source]).arg("-lm"))?;
    share(&program);
    let real = has_real_folder.then(|| real_folder(folder.path()));
    let [is_root, is_process_one] =
        ["user=root", "one"].map(|option| words("// options:").any(|word| word == option));
    if !is_node_only && (!is_root || native::can_make_container(is_process_one)) {
        native::with_longer_pauses(|pause| {
            let (home, mut command) = (native::folder(), limited(&program));
            // SAFETY: the function only makes system calls.
            unsafe {
                command.pre_exec(move || {
                    if is_root { native::enter_container(is_process_one) } else { native::leave_root() }
                })
            };
            run("Linux", command.args(&real).current_dir(&home)).inspect_err(|_| thread::sleep(pause))
        })?;
    }

    let mut arguments: Vec<String> =
        ["seeds=1,1"].into_iter().chain(words("// options:")).map(Into::into).collect();
    arguments.extend(real.iter().map(|real| format!("reads={}", real.display())));
    arguments.push("--".to_owned());
    arguments.extend([&program].into_iter().chain(&real).map(|path| path.display().to_string()));
    let mut command = limited(&env::current_exe().unwrap());
    command
        .args(["linux::simulate", "--exact", "--ignored", "--nocapture"])
        .env(ARGUMENTS, arguments.join("\n"));
    let most_seeds = if must_fail { usize::MAX } else { quick_or_full(4, usize::MAX) };
    command.env(MOST_SEEDS, most_seeds.to_string());
    command.envs(has_short_hang.then_some(("SIM_HUNG_AFTER", "1"))).env("RUST_BACKTRACE", "0");
    let simulated = run("node", &mut command);
    if real.is_some_and(|real| {
        fs::read_dir(&real).unwrap().count() != 1 || fs::read(real.join("kept")).unwrap() != b"kept"
    }) {
        return Err("the node changed a real file".to_owned());
    }
    match simulated {
        Ok(()) if must_fail => Err("no seed fails".to_owned()),
        Err(output) if must_fail && output.contains("\nline ") && output.contains("exit status 1") => Ok(()),
        Err(output) if may_hang && output.to_lowercase().contains("hung") => Ok(()),
        result => result,
    }
}

fn real_folder(parent: &Path) -> PathBuf {
    let folder = parent.join("real");
    fs::create_dir(&folder).unwrap();
    fs::write(folder.join("kept"), "kept").unwrap();
    fs::write(parent.join("beside"), "beside").unwrap();
    [folder.clone(), folder.join("kept"), parent.join("beside")].iter().for_each(|path| share(path));
    folder
}

/// Lets the user of native programs read and execute `path`, whatever the umask.
fn share(path: &Path) {
    let mode = fs::metadata(path).unwrap().permissions().mode();
    fs::set_permissions(path, Permissions::from_mode(mode | mode >> 6 & 0o5)).unwrap();
}

/// A command with limited time and memory, and the usual limit on descriptors.
fn limited(program: &Path) -> Command {
    let set_limits = || -> io::Result<()> {
        for (resource, limit) in [(Resource::As, 4 << 30), (Resource::Core, 0), (Resource::Nofile, 1_024)] {
            setrlimit(resource, Rlimit { current: Some(limit), ..getrlimit(resource) })?;
        }
        Ok(())
    };
    let mut command = test_support::signals::command("timeout");
    command.args(["--signal=KILL", "180"]).arg(program);
    // SAFETY: the function only makes system calls.
    unsafe { command.pre_exec(set_limits) };
    command
}

/// The error has the end of the output.
fn run(place: &str, command: &mut Command) -> Result<(), String> {
    let output = command.stdin(Stdio::null()).output().map_err(|error| format!("{place}: {error}"))?;
    let [stdout, stderr] = [&output.stdout, &output.stderr]
        .map(|all| String::from_utf8_lossy(&all[all.len().saturating_sub(8_000)..]));
    let stdout = stdout.split("\nfailures:").next().unwrap_or_default();
    if output.status.success() {
        Ok(())
    } else {
        Err(format!("{place}: {}\n{stdout}{stderr}", output.status))
    }
}

#[sim_io::test]
#[ignore = "the other tests start it, once for each program"]
fn simulate() {
    let command = NodeCommand::parse(env::var(ARGUMENTS).unwrap().lines().map(Into::into)).unwrap();
    let (simulation, mut digests) = (command.simulation(), BTreeMap::new());
    println!();
    for seed in command.seeds.into_iter().take(env::var(MOST_SEEDS).unwrap().parse().unwrap()) {
        let report = simulation.run_seed(seed);
        if let Some(failure) = report.findings.first() {
            panic!("seed {seed}: {:?}: {}", failure.category, failure.evidence);
        }
        assert_eq!(
            *digests.entry(seed).or_insert(report.digest()),
            report.digest(),
            "digests of seed {seed}"
        );
    }
}
