//! A command line as a simulation, for the example `run_node` and the programs in `tests/linux`.

use std::process::Command;
use std::time::Duration;

use sim_io::fs::DiskConfig;
use sim_io::{Cursor, FaultKind, Findings, Invariant, PlanConfig, Simulation, View};
use sim_process::{Process, exec};

const USAGE: &str = "\
usage: run_node [OPTION..] -- PROGRAM [ARGUMENT..]

  seeds=1,1,5-9    the seeds (default: 1)
  reads=PATH       a real file or folder that the program may read
  env=NAME=VALUE   an environment variable
  input=LINE       a line of standard input
  user=USER        the user, as for Docker
  one              run the program as process 1
  power, kill      restart the program under this fault
  server           with a fault: run `PROGRAM server` under it, and `PROGRAM client` as the workload
  between          let crashes come between calls
  journalled       use a disk that orders changes as ext4 does
  capacity=BYTES   the size of the disk
  calm             never delay the node, as on an idle machine
  quiet            print no output of the node";

/// A program with the options of [`USAGE`].
#[derive(Clone, Default)]
pub struct NodeCommand {
    pub seeds: Vec<u64>,
    command: Vec<String>,
    readable: Vec<String>,
    variables: Vec<(String, String)>,
    input: Vec<String>,
    user: Option<String>,
    is_process_one: bool,
    fault: Option<FaultKind>,
    disk: DiskConfig,
    has_server: bool,
    crashes_between_calls: bool,
    is_calm: bool,
    is_quiet: bool,
}

impl NodeCommand {
    pub fn parse(words: impl IntoIterator<Item = String>) -> Result<Self, String> {
        let (mut parsed, mut words) = (Self { seeds: vec![1], ..Self::default() }, words.into_iter());
        for option in words.by_ref().take_while(|word| word != "--") {
            parsed.set(&option).ok_or_else(|| format!("invalid option `{option}`\n{USAGE}"))?;
        }
        parsed.command = words.collect();
        if parsed.command.is_empty() {
            return Err(format!("no program\n{USAGE}"));
        }
        if parsed.has_server && parsed.fault.is_none() {
            return Err("`server` needs `power` or `kill`".to_owned());
        }
        Ok(parsed)
    }

    fn set(&mut self, option: &str) -> Option<()> {
        match option.split_once('=').unwrap_or((option, "")) {
            ("seeds", list) => self.seeds = parse_seeds(list)?,
            ("reads", path) => self.readable.push(path.to_owned()),
            ("env", pair) => self.variables.push(pair.split_once('=').map(|(a, b)| (a.into(), b.into()))?),
            ("input", line) => self.input.push(line.to_owned()),
            ("user", user) => self.user = Some(user.to_owned()),
            ("one", "") => self.is_process_one = true,
            ("power", "") => self.fault = Some(FaultKind::PowerOff),
            ("kill", "") => self.fault = Some(FaultKind::Kill),
            ("server", "") => self.has_server = true,
            ("between", "") => self.crashes_between_calls = true,
            ("journalled", "") => self.disk.journalled = true,
            ("capacity", bytes) => self.disk.capacity_bytes = Some(bytes.parse().ok()?),
            ("calm", "") => self.is_calm = true,
            ("quiet", "") => self.is_quiet = true,
            _ => return None,
        }
        Some(())
    }

    fn node(&self, role: Option<&str>) -> Process {
        let mut command = Command::new(&self.command[0]);
        command.args(&self.command[1..]).args(role).envs(self.variables.clone());
        let node = self.readable.iter().fold(exec(&mut command), Process::reads).input(self.input.clone());
        let node = self.user.iter().fold(node, Process::user);
        let node = if self.is_process_one { node.process_one() } else { node };
        if self.crashes_between_calls { node.crashes_between_calls() } else { node }
    }

    pub fn simulation(&self) -> Simulation {
        let node = |role: Option<&'static str>| {
            let command = self.clone();
            move |_| command.node(role)
        };
        let mut simulation =
            Simulation::new("node").disk(self.disk.clone()).grace(Duration::from_secs(3_600));
        simulation = match self.fault.map(|kind| PlanConfig::only(&[kind])) {
            Some(faults) if self.has_server => simulation
                .processes(1, node(Some("server")))
                .workloads(1, node(Some("client")))
                .faults(faults),
            Some(faults) => simulation.processes(1, node(None)).faults(faults),
            None => simulation.workloads(1, node(None)),
        };
        if self.is_calm {
            simulation = simulation
                .configure(|config| (config.hold_per_million, config.long_hold_per_million) = (0, 0));
        }
        if self.is_quiet { simulation } else { simulation.invariant(Printer::default) }
    }
}

fn parse_seeds(list: &str) -> Option<Vec<u64>> {
    let mut seeds = Vec::new();
    for range in list.split(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        seeds.extend(first.parse::<u64>().ok()?..=last.parse().ok()?);
    }
    (!seeds.is_empty()).then_some(seeds)
}

/// Prints the output of nodes as it is, and other events after `#`.
#[derive(Default)]
struct Printer(Cursor);

impl Invariant for Printer {
    fn name(&self) -> &'static str {
        "printer"
    }

    fn observe(&mut self, view: &View<'_>, _: &mut Findings) {
        for event in view.events(&mut self.0) {
            let fields: Vec<_> = event.fields().iter().map(|(_, value)| value.to_string()).collect();
            match event.name.as_str() {
                "stdout" | "stderr" => println!("{}", event.text("line").unwrap_or_default()),
                name => println!("# {name}: {}", fields.join(" ")),
            }
        }
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        self.observe(view, found);
    }
}
