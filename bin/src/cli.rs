//! The protocols, and the commands that only this program has.
//!
//! ```text
//!   --protocol, or that of a timeline file ──► Raft, Paxos, HotStuff ──► commands for any program, `mutants`
//! ```

use std::ffi::OsString;
use std::process::ExitCode;

use clap::builder::PossibleValue;
use clap::{Arg, Args, Command};
use raft_simulation::{Parameters, Raft};
use sim_cli::Program;
use sim_cli::internal::app::{App, Examples, OwnCommand, Selector, Subject};
use sim_cli::internal::out::print_error;
use sim_cli::internal::{ProgramExt, Status};
use sim_io::Simulation;
use sim_io::byzantine::{Behaviour, Traitors};

use crate::mutants::{self, example};
use crate::protocols::{Example, ExampleFlags, HotStuff, Paxos, Premises};
use crate::stored;

/// Flags of Raft.
#[derive(Args, Clone, Debug)]
struct RaftFlags {
    #[command(flatten)]
    raft: Raft,
    /// One server restarts from old copies of its disk; Raft does not tolerate this Byzantine fault.
    #[arg(long)]
    old_disk: bool,
    #[command(flatten)]
    premises: Premises,
}

impl RaftFlags {
    fn simulation(&self) -> Simulation<Parameters> {
        let raft = self.premises.apply(self.raft.simulation().strict_premises());
        if self.old_disk { raft.traitors(Traitors::up_to(1).only(&[Behaviour::OldDisk])) } else { raft }
    }
}

const ABOUT: &str =
    "Tests Raft, Paxos and HotStuff under simulated faults: finds, replays, shrinks and explains failures";

const DETAILS: &str = "\
One thread runs a whole cluster on a simulated network, disk and clock, and a run is determined by its seed. The protocols are \
correct unless --mutant plants one of their known defects, which shows how a failure is found and explained.";

const EXAMPLES: Examples = &[
    (
        "raft-sim",
        "# Plant a defect in the Raft, find it, and explain it\n\
         raft-sim campaign --profile reference --mutant double_vote --seeds 20\n\
         raft-sim replay 6 --profile reference --mutant double_vote --trace",
    ),
    (
        "campaign",
        "# Test the correct Raft with 2,000 seeds\n\
         raft-sim campaign\n\
         # Find a defect of Paxos, and shrink the failure\n\
         raft-sim campaign --protocol paxos --mutant half_is_enough --shrink",
    ),
    (
        "replay",
        "# Explain how a server that votes twice leads to two leaders\n\
         raft-sim replay 6 --profile reference --mutant double_vote --trace\n\
         # Print the faults of seed 1\n\
         raft-sim replay 1 --plan",
    ),
    ("logs", "# Print the faults, restarts and operations of seed 1\nraft-sim logs 1"),
    (
        "shrink",
        "# Save the smallest run with the failure of seed 1 as shrunk-1.json\n\
         raft-sim shrink 1 --profile reference --mutant kv_no_dedup",
    ),
    (
        "sweep",
        "# Try one fault in each run, at 500 points of seed 1\n\
         raft-sim sweep 1 --no-planned-faults --runs 500",
    ),
    ("explore", "# Search for one defect\nraft-sim explore --mutant double_vote --fail-fast"),
    (
        "check-determinism",
        "# Repeat seeds 1 to 5, and compare their runs\nraft-sim check-determinism --seeds 5",
    ),
    ("bench", "# Measure with the same cluster in every seed\nraft-sim bench --profile reference"),
    (
        "mutants",
        "# Measure one defect of Raft, then those of part A of HotStuff\n\
         raft-sim mutants --only double_vote\n\
         raft-sim mutants --protocol hotstuff --only a",
    ),
    (
        "merge",
        "# Run one half of the seeds on each of two machines, then combine them\n\
         raft-sim campaign --shard 1/2 --json 1.json\n\
         raft-sim campaign --shard 2/2 --json 2.json\n\
         raft-sim merge 1.json 2.json --json all.json",
    ),
    (
        "check-history",
        "# Check a history that Jepsen has recorded\nraft-sim check-history history.edn --model set",
    ),
];

/// Runs the command line and returns the exit status.
pub fn main(args: impl IntoIterator<Item = OsString>) -> ExitCode {
    let args = Vec::from_iter(args);
    if asks_for_engine(&args) {
        print_error(
            "error: raft-sim does not test storage engines: `faultrun engine` does, with the same options",
        );
        return Status::Unusable.into();
    }
    app().run(&args)
}

/// Stored results and users' scripts have such command lines.
fn asks_for_engine(args: &[OsString]) -> bool {
    let has_flag =
        args.windows(2).any(|pair| pair == ["--protocol", "engine"] || pair[1] == "--protocol=engine");
    has_flag || args.get(1).is_some_and(|command| command == "engine")
}

/// The command line, for the test that writes its page of the manual.
#[doc(hidden)]
pub fn app() -> App {
    let root = Command::new("raft-sim").version(env!("CARGO_PKG_VERSION"));
    let root = root.about(ABOUT).long_about(format!("{ABOUT}.\n\n{DETAILS}"));
    let subjects = vec![
        raft(),
        example::<Paxos>("Paxos", "Multi-decree Paxos"),
        example::<HotStuff>("HotStuff", "Two-chain HotStuff, with replicas that lie"),
    ];
    let help =
        "Protocol to test; each has its own options, such as --traitors in `--protocol hotstuff --help`";
    App::new(root, EXAMPLES, subjects)
        .chosen_by(Arg::new("protocol").long("protocol").value_name("PROTOCOL").help(help))
        .command(OwnCommand::check_history())
}

fn named(name: &'static str, help: &'static str) -> Selector {
    Selector::Name(PossibleValue::new(name).help(help))
}

fn raft() -> Subject {
    let program = Program::new(RaftFlags::simulation).with_migration(stored::migrate);
    Subject::new("Raft", named("raft", "Raft, with sessions and a key-value store"), Box::new(program))
        .with_waivers()
        .command(mutants::of_raft())
}

fn example<E: Example>(title: &'static str, help: &'static str) -> Subject {
    let program = Program::try_new(|ExampleFlags::<E> { mutant, example, premises }| {
        example.check().map(|()| premises.apply(example.simulation(*mutant)))
    });
    Subject::new(title, named(E::NAME, help), Box::new(program))
        .with_waivers()
        .command(example::command::<E>())
}
