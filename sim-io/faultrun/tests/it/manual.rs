//! The tutorial of the manual works as it is written, and the commands of the other pages are accepted.

use std::fs;
use std::path::Path;

use test_needs::needs;
use test_support::quick_or_full;

use crate::project::{Ended, Project};

const MANUAL: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs");

/// The searches of the tutorial, and shorter ones for this test.
const BUDGETS: [(&str, &str); 3] =
    [("--time 1m", "--time 1ms"), ("--nearby", "--nearby 8"), ("--seeds 50", "--seeds 2")];

/// The parts of the tutorial's explanation that do not depend on how far shrinking gets.
const EXPLANATION: [&str; 5] = [
    "powered off (unsynced data is at risk)",
    "loses unsynced data of /app/values.log",
    "the file was never synced",
    "was acknowledged, but the final read",
    "had not synced the write of",
];

/// Arguments that need a shell, a scheduler or a program of the reader, and others in their place.
const STAND_INS: [(&str, &str); 5] = [
    ("$first..$((first + 1000000))", "1..2"),
    ("--shard auto", "--shard 1/2"),
    ("--driver leveldb", "--driver /bin/true"),
    ("./driver", "/bin/true"),
    ("/path/to/driver", "/bin/true"),
];

fn replace_all(command: &str, pairs: &[(&str, &str)]) -> String {
    pairs.iter().fold(command.to_owned(), |command, (old, new)| command.replace(old, new))
}

/// The language and the text of each block of code.
pub fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    page.split("```").skip(1).step_by(2).filter_map(|block| block.split_once('\n'))
}

/// `text` in one line and without its numbers, which depend on the version of Python, and without the columns of nodes.
fn words(text: &str) -> String {
    let letters: String = text.chars().filter(|letter| !letter.is_ascii_digit() && *letter != '│').collect();
    letters.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Checks that `ended` has printed `shown`, in which `..` stands for any text.
#[track_caller]
pub fn assert_prints(ended: &Ended, shown: &str) {
    let printed = format!("{}{}", ended.stdout, ended.stderr);
    // A report names the command as it was started.
    for part in shown.replace("faultrun", "..").lines().flat_map(|line| line.split("..")) {
        assert!(words(&printed).contains(&words(part)), "no `{part}` in:\n{printed}");
    }
}

/// Applies a diff with one hunk, whose first line names the file.
pub fn edit(project: Project, diff: &str) -> Project {
    let (file, hunk) = diff.strip_prefix("# ").and_then(|diff| diff.split_once('\n')).expect(diff);
    let without = |sign| -> String {
        hunk.split_inclusive('\n').filter(|line| !line.starts_with(sign)).map(|line| &line[1..]).collect()
    };
    let (text, old, new) = (project.read(file), without('+'), without('-'));
    assert_eq!(text.matches(&old).count(), 1, "{file} must contain once:\n{old}");
    project.with(file, &text.replace(&old, &new))
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_tutorial_leads_from_init_to_a_checked_fix() {
    let page = fs::read_to_string(format!("{MANUAL}/start/cluster.md")).unwrap();
    let (mut project, mut ran) = (Project::empty(), Vec::<Ended>::new());
    let mut statuses = Vec::new();
    for (language, block) in blocks(&page) {
        match language {
            "diff" => project = edit(project, block),
            "yaml" => assert!(project.read("cluster.yaml").contains(block), "{block}"),
            "console" => {
                let (command, shown) = block.strip_prefix("$ faultrun ").unwrap().split_once('\n').unwrap();
                let mut command = replace_all(command, &BUDGETS);
                if command == "campaign" && quick_or_full(true, false) {
                    // The search begins at the seed that the page shows.
                    let seed = shown.split("FAIL  seed ").nth(1).unwrap().split(' ').next().unwrap();
                    command += &format!(" --seeds {seed}..200 --fail-fast --jobs 1");
                }
                if let ["shrink", seed, ..] = command.split(' ').collect::<Vec<_>>()[..] {
                    // As the page says, the seed is that of the reader's own campaign.
                    let own_seed = ran.last().unwrap().reproduction().trim_start_matches("replay ");
                    // Each fault costs the explanation several runs, so the quick size starts from a timeline with one.
                    project = project.with("stored.json", include_str!("power_loss.json"));
                    let is_stored =
                        quick_or_full(true, false) && project.run("replay stored.json").status == 1;
                    command = command.replacen(seed, if is_stored { "stored.json" } else { own_seed }, 1);
                }
                let ended = project.run(&command);
                assert_prints(&ended, &shown.replace(" faults, ", "..").replace(" runs", " run.."));
                statuses.push(format!("{} {}", command.split(' ').next().unwrap(), ended.status));
                ran.push(ended);
            }
            "text" => {
                for part in EXPLANATION {
                    assert!(words(block).contains(part), "the page lacks `{part}`");
                    assert_prints(ran.last().unwrap(), part);
                }
            }
            _ => {}
        }
    }
    assert_eq!(statuses, ["init 0", "campaign 1", "shrink 1", "replay 3", "replay 0", "campaign 0"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_introduction_shows_the_failure_of_the_example() {
    let page = fs::read_to_string(format!("{MANUAL}/README.md")).unwrap();
    let (_, block) = blocks(&page).find(|(language, _)| *language == "console").expect("an output");
    let shown = block.strip_prefix("$ faultrun campaign\n").expect(block);
    let seed = shown.strip_prefix("FAIL  seed ").and_then(|rest| rest.split(':').next()).expect(shown);

    let project = Project::empty();
    project.run("init").expect(0, &[]);
    let first_seed = quick_or_full(seed, "1");
    let ended = project.run(&format!("campaign --seeds {first_seed}..200 --fail-fast --jobs 1"));
    assert_prints(&ended.expect(1, &[]), shown);
}

#[test]
#[ignore = "takes ten minutes, and needs the packages that the guide names"]
fn the_guide_for_applications_leads_to_a_checked_fix() {
    let page = fs::read_to_string(format!("{MANUAL}/guides/applications.md")).unwrap();
    let (mut project, mut ran) = (Project::empty(), Vec::<Ended>::new());
    for (language, block) in blocks(&page) {
        match language {
            "diff" => project = edit(project, block),
            "yaml" => assert!(project.read("cluster.yaml").contains(block), "{block}"),
            "console" => {
                let (command, shown) = block.strip_prefix("$ faultrun ").unwrap().split_once('\n').unwrap();
                let own_seed = ran.get(1).map_or("", Ended::reproduction).trim_start_matches("replay ");
                // With the guide's own budgets: the search around an unshrunk timeline cannot show that a fix works.
                let ended = project.run(&command.replace(" 5 --", &format!(" {own_seed} --")));
                assert_prints(&ended, shown);
                ran.push(ended);
            }
            _ => {}
        }
    }
    assert_eq!(ran.iter().map(|ended| ended.status).collect::<Vec<_>>(), [0, 1, 1, 1, 0]);
    assert!(project.read("logs/web-1/log.txt").contains("failed: "));
    project.run("campaign --seeds 12").expect(0, &[]);
}

#[test]
fn the_guide_shows_the_client_of_the_tutorial() {
    let page = fs::read_to_string(format!("{MANUAL}/guides/servers.md")).unwrap();
    let (_, client) = blocks(&page).find(|(language, _)| *language == "python").expect("a client");
    assert!(include_str!("../../examples/store/client.py").ends_with(client));
}

/// The arguments of each command `faultrun ..` in the blocks for a shell, and in code within the text.
fn commands(page: &str) -> Vec<&str> {
    let scripts = blocks(page).filter(|(language, _)| *language == "sh").flat_map(|(_, block)| block.lines());
    let spans = page.split("```").step_by(2).flat_map(|text| text.split('`').skip(1).step_by(2));
    let commands = scripts.chain(spans).flat_map(|line| line.split(" && "));
    commands.filter_map(|command| command.trim().strip_prefix("faultrun ")).collect()
}

#[test]
fn documented_commands_are_accepted() {
    let manual = Path::new(MANUAL);
    let parts = ["start", "guides", "reference", "design"].map(|part| manual.join(part).read_dir().unwrap());
    let pages = parts
        .into_iter()
        .flatten()
        .map(|entry| entry.unwrap().path())
        .chain([manual.join("README.md"), manual.join("../../README.md")]);
    // The list of commands is generated from the parser.
    let pages =
        pages.filter(|page| page.extension() == Some("md".as_ref()) && !page.ends_with("faultrun.md"));
    let (project, mut accepted) = (Project::empty(), 0);
    for page in pages {
        for command in commands(&fs::read_to_string(&page).unwrap()) {
            // Leaves out comments, redirections, and the program of `exec`.
            let own = [" #", " >", " -- "].iter().fold(command, |own, end| own.split(end).next().unwrap());
            let own = replace_all(own, &STAND_INS);
            // `--help` comes last: the arguments before it are checked, and nothing is run.
            let ended = project.run(&format!("{own} --help"));
            assert_eq!(ended.status, 0, "{}: faultrun {command}: {}", page.display(), ended.stderr);
            accepted += 1;
        }
    }
    assert!(accepted > 30, "only {accepted} commands were found");
}
