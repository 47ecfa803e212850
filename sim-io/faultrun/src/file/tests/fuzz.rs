//! Edits valid projects at random places.

use sim_runtime::rng::Stream;
use test_support::quick_or_full;

use super::COMPOSE;
use super::random::RandomProject;

const PIECES: [&str; 36] = [
    "\n",
    "\r",
    " ",
    "\t",
    ":",
    ",",
    "- ",
    "? ",
    "{",
    "}",
    "[",
    "]",
    "'",
    "\"",
    "`",
    "\\",
    "#",
    "=",
    "$",
    "${",
    "$$(",
    "&a ",
    "*common",
    "<<: ",
    "é",
    "\u{85}",
    "\\0",
    "~",
    "99999",
    "\n---\n",
    " |\n",
    "!reset ",
    "!override ",
    "\n    extends: ",
    "\ninclude: ",
    "../",
];

#[test]
fn no_text_panics_or_lacks_a_line() {
    let (seeds, mut accepted) = (quick_or_full(200, 20_000), 0);
    let images = RandomProject::images();
    for seed in 1..=seeds {
        let (mut stream, mut project) = (Stream::derive(seed, "edits"), RandomProject::new(seed));
        project.profiles.clear();
        if seed % 4 == 0 {
            project.files = vec![("compose.yaml", COMPOSE.to_owned())];
            project.named.truncate(1);
        }
        project.files.sort_by_key(|(_, text)| text.is_empty());
        for _ in 0..stream.range(1, 3) {
            let texts = project.files.iter().filter(|(_, text)| !text.is_empty()).count().max(1);
            let text = &mut project.files[stream.below(texts as u64) as usize].1;
            let mut parts: Vec<String> = text.chars().map(String::from).collect();
            let at = stream.below(parts.len() as u64 + 1) as usize;
            let piece = stream.chance(700_000).then(|| (*stream.pick(&PIECES)).to_owned());
            parts.splice(at..parts.len().min(at + stream.below(8) as usize), piece);
            *text = parts.concat();
        }
        let (folder, flags) = project.write(&images);
        match folder.read_with(&flags) {
            Ok(_) => accepted += 1,
            Err(error) => {
                let place = error.split_once(": ").and_then(|(place, _)| place.rsplit_once(':'));
                let has_line = place.is_some_and(|(_, line)| line.parse::<usize>().is_ok());
                assert!(
                    has_line && error.contains("\nhelp: "),
                    "seed {seed}: {error}\n{}",
                    project.listing()
                );
            }
        }
    }
    assert!((seeds / 10..seeds * 9 / 10).contains(&accepted), "{accepted}");
}
