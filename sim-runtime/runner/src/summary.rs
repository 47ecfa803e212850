//! Summary: a failure as Markdown, for the page of a workflow or a comment in a pull request.
//!
//! Invariant: text from a program stays text: it has no control character, and none of it is read as Markdown or HTML.

use std::fmt;

use sim_runtime::words::{escaped, printable};

/// A failing run, in the words of a pull request.
#[derive(Clone, Debug)]
pub struct FailureSummary {
    /// The test or program.
    pub program: String,
    /// The seed, or the file of a past failure.
    pub run: String,
    /// What is violated, with the evidence.
    pub what: String,
    /// The command that runs it again.
    pub reproduce: String,
    /// What happened, one line each.
    pub story: Vec<String>,
}

impl fmt::Display for FailureSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { program, run, what, reproduce, story } = self;
        writeln!(f, "**{} fails with {}**\n", code(program), inline(run))?;
        block(f, [what, &format!("reproduce: {reproduce}")])?;
        if !story.is_empty() {
            writeln!(f, "<details><summary>What happened</summary>\n")?;
            block(f, story)?;
            writeln!(f, "</details>\n")?;
        }
        Ok(())
    }
}

/// Text as it is. Its fence is longer than any in the text.
fn block<'a>(f: &mut fmt::Formatter<'_>, lines: impl IntoIterator<Item = &'a String> + Clone) -> fmt::Result {
    let longest = lines.clone().into_iter().map(|line| most_backticks(line)).max();
    let fence = "`".repeat(longest.unwrap_or_default().max(2) + 1);
    writeln!(f, "{fence}text")?;
    lines.into_iter().try_for_each(|line| writeln!(f, "{}", printable(line)))?;
    writeln!(f, "{fence}\n")
}

/// `text` for a line of Markdown: as it is if it has only plain words, and else as code.
pub fn inline(text: &str) -> String {
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || " -,".contains(c));
    if is_plain { text.to_owned() } else { code(text) }
}

fn code(text: &str) -> String {
    let (text, backticks) = (escaped(text), most_backticks(text));
    let (fence, space) = ("`".repeat(backticks + 1), if backticks > 0 { " " } else { "" });
    format!("{fence}{space}{text}{space}{fence}")
}

fn most_backticks(text: &str) -> usize {
    text.split(|c| c != '`').map(str::len).max().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_no_markup_and_nothing_has_a_control_character() {
        let summary = FailureSummary {
            program: "a`b".to_owned(),
            run: "the past failure <img>\n*.json".to_owned(),
            what: "\x1b[2J\r```".to_owned(),
            reproduce: String::new(),
            story: Vec::new(),
        };
        let expected =
            "**`` a`b `` fails with `the past failure <img>\\n*.json`**\n\n````text\n\\u{1b}[2J\\r```\n";
        assert!(summary.to_string().starts_with(expected), "{summary}");
    }

    #[test]
    fn a_story_with_a_fence_stays_in_its_block() {
        let summary = FailureSummary {
            program: "shop".to_owned(),
            run: "seed 6".to_owned(),
            what: "at most once: ..".to_owned(),
            reproduce: "SIM_SEED=6 cargo test".to_owned(),
            story: vec!["n1 says ```".to_owned(), "</details>".to_owned()],
        };
        let expected = "\
**`shop` fails with seed 6**

```text
at most once: ..
reproduce: SIM_SEED=6 cargo test
```

<details><summary>What happened</summary>

````text
n1 says ```
</details>
````

</details>

";
        assert_eq!(summary.to_string(), expected);
    }
}
