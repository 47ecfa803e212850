//! Campaigns in shards: schedulers, stops, corpora, and results that do not belong together.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{env, fs};

use serde_json::{Value, json};
use sim_cli::Program;
use sim_io::Simulation;
use sim_runtime::Handle;
use tempfile::{TempDir, tempdir};

use crate::inputs::{serve, start};

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    /// Multiples of 5 fail in one way, and other multiples of 7 in another.
    #[arg(long)]
    broken: bool,
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    let last_seed: Option<u64> = env::var("SIGTERM_IN_SEED").ok().map(|seed| seed.parse().unwrap());
    let simulation = move |&Flags { broken }: &Flags| {
        Simulation::new("service").workloads(1, move |_| async move {
            let seed = Handle::current().seed();
            if Some(seed) == last_seed {
                signal_hook::low_level::raise(libc::SIGTERM).unwrap();
            }
            assert!(!broken || !seed.is_multiple_of(5), "the lock is lost");
            assert!(!broken || !seed.is_multiple_of(7), "the queue is empty");
        })
    };
    serve(&Program::new(simulation).with_inputs(|_| vec![PathBuf::from("cluster.yaml")]));
}

struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        Self(tempdir().unwrap())
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// The output of a command, which may begin with variables and has to end with `status`.
    #[track_caller]
    fn run(&self, line: &str, status: i32) -> String {
        let (variables, words): (Vec<_>, Vec<_>) = line.split(' ').partition(|word| word.contains('='));
        let mut command = start("shards", self.0.path(), &words.join(" "));
        command.env_remove("SLURM_ARRAY_TASK_ID").env_remove("JOB_COMPLETION_INDEX");
        let output = command.envs(variables.iter().flat_map(|pair| pair.split_once('='))).output().unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(status), "{line}: {text}");
        text.replace("\n    ", " ")
    }

    #[track_caller]
    fn says(&self, line: &str, status: i32, expected: &str) {
        let text = self.run(line, status);
        assert!(text.contains(expected), "{line}: {text}");
    }

    fn read(&self, name: &str) -> Value {
        serde_json::from_slice(&fs::read(self.path(name)).unwrap()).unwrap()
    }

    /// A result without its times.
    fn result(&self, name: &str) -> Value {
        let mut value = self.read(name);
        (value["wall_ms"], value["seeds_per_second"]) = (json!(0), json!(0));
        value
    }

    fn edit(&self, name: &str, copy: &str, key: &str, new: Value) {
        let mut value = self.read(name);
        value[key] = new;
        fs::write(self.path(copy), value.to_string()).unwrap();
    }
}

fn contents(folder: &Path) -> BTreeMap<String, String> {
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap());
    files
        .map(|file| (file.file_name().into_string().unwrap(), fs::read_to_string(file.path()).unwrap()))
        .collect()
}

#[test]
fn stopped_shards_and_their_remaining_seeds_give_the_result_of_one_process() {
    let folder = Folder::new();
    let campaign = "campaign --seeds 24 --broken --jobs 1";
    folder.run(&format!("{campaign} --json whole.json"), 1);
    folder.run(&format!("{campaign} --shard 1/3 --json 1.json --resume-from 1.json"), 1);
    folder.run(&format!("SIGTERM_IN_SEED=8 {campaign} --shard 2/3 --json 2.json"), 1);
    folder.run(&format!("{campaign} --shard 3/3 --json 3.json --reverse --fail-fast"), 1);

    let text = folder.run("merge 1.json 2.json 3.json --json all.json", 1);
    for line in [
        "shard 2/3 was stopped after 3 of 8 seeds",
        "3/3 was stopped after 2 of",
        "13 of 24 seeds run",
        "replay 5 --broken",
    ] {
        assert!(text.contains(line), "{text}");
    }
    folder.says("merge --missing 1.json 2.json 3.json", 3, "\n2-3\n");
    folder.says(&format!("{campaign} --resume-from all.json"), 2, "it is the result of `merge`");
    folder.says(&format!("{campaign} --shard 3/3 --resume-from 3.json"), 2, "`--reverse`");
    folder.says(&format!("{campaign} --shard 1/3 --resume-from 2.json"), 2, "it is of shard 2/3");
    folder.says("campaign --seeds 24 --shard 2/3 --resume-from 2.json", 2, "this campaign has seeds 1..25");

    // Seed 8 is not run again, or it would stop the shard again.
    folder.run(&format!("SIGTERM_IN_SEED=8 {campaign} --shard 2/3 --resume-from 2.json --json 2b.json"), 1);
    for _ in 0..2 {
        folder.run(&format!("{campaign} --shard 3/3 --reverse --resume-from 3.json --json 3.json"), 1);
    }
    folder.run("merge --missing 1.json 2b.json 3.json", 0);
    folder.run("merge 1.json 2.json 2b.json 3.json --json all.json", 1);
    assert_eq!(folder.result("all.json"), folder.result("whole.json"));

    folder.edit("2b.json", "forgetful.json", "failures", json!([]));
    folder.says("merge 1.json 2.json forgetful.json 3.json", 2, "seed 5 did not pass, but forgetful.json");
}

#[test]
fn a_stopped_shard_without_failures_is_not_a_pass() {
    let folder = Folder::new();
    folder.run("campaign --seeds 6 --shard 1/2 --json 1.json", 0);
    folder.run("SIGTERM_IN_SEED=2 campaign --seeds 6 --jobs 1 --shard 2/2 --json 2.json", 3);
    folder.says("merge 1.json 2.json", 3, "interrupted: 4 of 6 seeds run");
    folder.says(
        "campaign --seeds 6 --shard 2/2 --resume-from 2.json --json 2.json",
        0,
        "no failure in 3 runs",
    );
    folder.says("merge 1.json 2.json --json all.json", 0, "no failure in ");
}

#[test]
fn missing_shards_are_named_as_their_scheduler_numbers_them() {
    let folder = Folder::new();
    let campaign = "campaign --seeds 6 --shard auto --json";
    folder.says(&format!("{campaign} none.json"), 2, "neither SLURM_ARRAY_TASK_ID nor");

    folder.run(&format!("SIM_SHARDS=6 SLURM_ARRAY_TASK_ID=2 {campaign} slurm.json"), 0);
    let help = "help: submit the job again with SIM_SHARDS=6 and `--array=1,3-6`";
    folder.says("merge slurm.json", 2, &format!("error: missing results of shards 1,3-6 of 6\n{help}"));

    folder.run(&format!("SIM_SHARDS=6 JOB_COMPLETION_INDEX=2 {campaign} pod.json"), 0);
    assert_eq!(folder.read("pod.json")["shard"], "3/6");
    folder.says("merge pod.json", 2, "these completion indexes have runs left: 0-1,3-5");
    folder.says("merge --missing pod.json", 3, "\n0-1,3-5\n");
}

#[test]
fn shards_of_other_programs_or_settings_are_refused() {
    let folder = Folder::new();
    fs::write(folder.path("cluster.yaml"), "replicas: 3").unwrap();
    folder.run("campaign --seeds 4 --shard 1/2 --json 1.json", 0);
    for (arguments, why) in [
        ("--seeds 3 --shard 2/2", "it has seeds 1..4 and flags ``, but 1.json has seeds 1..5"),
        ("--seeds 4 --shard 2/2 --broken", "flags `--broken`"),
        ("--seeds 4 --shard 2/3", "it is one of 3 shards, but 1.json is one of 2"),
        ("--seeds 4 --shard 2/2 --corpus corpus", "differ in `--corpus`"),
    ] {
        folder.run(&format!("campaign {arguments} --json other.json"), 0);
        folder.says("merge 1.json other.json", 2, why);
    }

    folder.run("campaign --seeds 4 --shard 2/2 --json 2.json", 0);
    for (key, value, why) in [
        ("runs", json!(3), "it has 3 runs for 2 seeds"),
        ("digest", json!("x"), "invalid digest"),
        ("program", Value::Null, "different releases"),
        ("program", json!("0123abcd"), "another executable than 1.json (checksum 0123abcd, not "),
    ] {
        folder.edit("2.json", "other.json", key, value);
        folder.says("merge 1.json other.json", 2, why);
    }
    folder.run("merge 1.json other.json --allow-different-builds", 0);

    fs::write(folder.path("cluster.yaml"), "replicas: 5").unwrap();
    folder.run("campaign --seeds 4 --shard 2/2 --json other.json", 0);
    folder.says("merge 1.json other.json --allow-different-builds", 2, "cluster.yaml has changed");
    folder.says("campaign --seeds 4 --shard 2/2 --resume-from 2.json", 2, "cluster.yaml has changed");
}

#[test]
fn joined_corpora_are_the_corpus_of_one_process() {
    let folder = Folder::new();
    let options = "--broken --shrink --shrink-seeds 1 --quiet";
    for corpus in ["whole", "c1", "c2"] {
        // Two old failures of one kind, which both stay.
        folder.run(&format!("campaign --seeds 100..101 --broken --corpus {corpus}"), 1);
        folder.run(&format!("campaign --seeds 110..111 --broken --corpus {corpus}"), 1);
    }
    folder.run(&format!("campaign --seeds 15 {options} --corpus whole --json whole.json"), 1);
    folder.run(&format!("campaign --seeds 15 {options} --corpus c1 --shard 2/2 --json 1.json"), 1);
    folder.run(&format!("campaign --seeds 15 {options} --corpus c2 --shard 1/2 --json 2.json"), 1);
    let whole = contents(&folder.path("whole"));
    assert_eq!((whole.len(), contents(&folder.path("c1")).len()), (6, 6));

    let merge = "merge 1.json 2.json c1 c2 --corpus joined --json all.json";
    folder.says(merge, 1, "saved: joined/");
    assert_eq!(contents(&folder.path("joined")), whole);
    assert_eq!(folder.read("all.json")["corpus"]["files"], 2);
    assert!(!folder.run(merge, 1).contains("saved: "));

    // A file of the same name with other contents is kept, and one that is no timeline is reported.
    let name = whole.keys().next().unwrap();
    fs::write(folder.path("joined").join(name), "mine").unwrap();
    fs::write(folder.path("c1/notes.json"), "{}").unwrap();
    folder.says(merge, 1, "c1/notes.json is skipped: not a timeline");
    let joined = contents(&folder.path("joined"));
    assert_eq!((joined.len(), &joined[name][..]), (7, "mine"));
    assert_eq!(joined[&name.replace(".json", "-2.json")], whole[name]);

    folder.says("merge 1.json 2.json c1", 2, "cannot merge c1: it is a folder");
    folder.says("merge 1.json 2.json --corpus joined", 2, "needs the corpus folders");
    folder.says("merge c1 --corpus joined", 2, "only folders were given");
}

#[test]
fn a_shard_runs_the_same_corpus_files_after_another_has_added_some() {
    let folder = Folder::new();
    folder.run("campaign --seeds 7 --broken --corpus shared", 1);
    let files = |shard: &str| {
        start(
            "shards",
            folder.0.path(),
            &format!("campaign --seeds 2 --corpus shared --shard {shard} --json r.json"),
        )
        .output()
        .unwrap();
        let failures = folder.read("r.json")["corpus"]["failures"].as_array().unwrap().clone();
        failures.iter().map(|failed| failed["file"].as_str().unwrap().to_owned()).collect::<Vec<_>>()
    };
    let first = files("1/2");
    let old = contents(&folder.path("shared"));
    fs::write(folder.path("shared/0.json"), old.values().next().unwrap()).unwrap();
    let mut all = [first, files("2/2")].concat();
    all.retain(|file| file != "shared/0.json");
    all.sort_unstable();
    assert_eq!(all, old.keys().map(|name| format!("shared/{name}")).collect::<Vec<_>>());
}

#[test]
#[cfg(unix)]
fn a_result_can_come_through_a_pipe() {
    use std::io::Write;
    use std::process::Stdio;

    let folder = Folder::new();
    folder.run("campaign --seeds 2 --json 1.json", 0);
    let mut merge = start("shards", folder.0.path(), "merge /dev/stdin");
    let mut merge = merge.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().unwrap();
    merge.stdin.take().unwrap().write_all(&fs::read(folder.path("1.json")).unwrap()).unwrap();
    assert!(merge.wait().unwrap().success());
}
