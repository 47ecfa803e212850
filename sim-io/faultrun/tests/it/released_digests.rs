//! Seeds keep their timelines, byte for byte. `tests/released/digests.txt` of the workspace has the checksums.
//!
//! Not here: digests of runs, which depend on the programs and the processor of the machine.

use test_released::{assert_digests, checksum};

use crate::released::{FAULTRUN, released};

#[test]
fn timelines_of_clusters() {
    let cases = [
        ("replay 1 --plan", &[][..]),
        ("replay 4 --plan", &["io: new class#"]),
        (
            "replay 4 -f 48ba09c/every-key/cluster.yaml --plan",
            &["\"id\": 1000000000", "\"probing\"", "\"upgrade\""],
        ),
    ];
    let case = |(line, parts): (&str, &[&str])| {
        let timeline = FAULTRUN.stdout(&released(""), line);
        parts.iter().for_each(|part| assert!(timeline.contains(part), "`{line}` has no `{part}`"));
        (line.to_owned(), checksum(&timeline))
    };
    assert_digests("faultrun", &cases.map(case));
}
