//! The changes in the guide to extending the Raft apply to its sources.

use std::path::Path;

const GUIDE: &str = include_str!("../../../sim-io/docs/guides/extending_raft.md");

#[test]
#[allow(clippy::disallowed_methods, reason = "the sources are real files")]
fn each_change_of_the_guide_has_one_place() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
    let blocks =
        GUIDE.split("```diff\n").skip(1).map(|rest| rest.split_once("```").expect("the block ends").0);
    let files = Vec::from_iter(blocks.flat_map(|block| block.split("--- ").skip(1)));
    assert!(!files.is_empty());

    for file in files {
        let (path, changes) = file.split_once('\n').expect("a path, and its changes");
        let source = std::fs::read_to_string(root.join(path)).expect(path);
        for change in changes.split("@@\n") {
            // A reader who has followed the guide has the new text.
            let text_without = |sign| {
                String::from_iter(
                    change
                        .split_inclusive('\n')
                        .filter(|line| !line.starts_with(sign))
                        .map(|line| &line[1..]),
                )
            };
            let is_made = source.contains(&text_without('-'));
            assert!(
                is_made || source.matches(&text_without('+')).count() == 1,
                "{path} has no single place for:\n{change}"
            );
        }
    }
}
