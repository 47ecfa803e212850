//! The files that a build reads: those that its Dockerfile copies, unless `.dockerignore` excludes them.
//!
//! Invariant: a Dockerfile or a source that is not understood stands for the whole context.

use std::path::Path;

use glob::{MatchOptions, Pattern};

use crate::file::Build;

/// Its paths are relative to the context.
pub(super) struct BuildContext {
    sources: Vec<Glob>,
    /// The sources from this index on follow the last `RUN` and `FROM`, so the image has their files unchanged.
    first_verbatim: usize,
    /// The lines of `.dockerignore`. The last that matches decides.
    rules: Vec<Rule>,
}

struct Rule {
    glob: Glob,
    is_exception: bool,
}

impl BuildContext {
    pub(super) fn of(build: &Build) -> Self {
        let read =
            |file: &Path| file.is_file().then(|| sim_cli::internal::files::read_text(file).ok()).flatten();
        let dockerfile = build.dockerfile_inline.clone().or_else(|| read(&build.dockerfile));
        let own_rules = read(format!("{}.dockerignore", build.dockerfile.display()).as_ref());
        let rules = own_rules.or_else(|| read(&build.context.join(".dockerignore")));
        let mut context = Self::parse(&dockerfile.unwrap_or_default(), &rules.unwrap_or_default());
        if build.has_target {
            context.first_verbatim = context.sources.len();
        }
        context
    }

    fn parse(dockerfile: &str, rules: &str) -> Self {
        let (mut sources, mut first_verbatim) = (Vec::new(), 0);
        let instructions = lines(dockerfile).collect::<Vec<_>>().join("\n").replace("\\\n", " ");
        for (keyword, rest) in instructions.lines().filter_map(|line| line.split_once([' ', '\t'])) {
            let (flags, words): (Vec<_>, Vec<_>) =
                rest.split_whitespace().partition(|word| word.starts_with("--"));
            let keyword = keyword.to_uppercase();
            let paths = match &*keyword {
                "COPY" | "ADD" if !flags.iter().any(|flag| flag.starts_with("--from=")) => {
                    copied(&words.join(" "))
                }
                "RUN" | "FROM" => flags.iter().copied().filter_map(mounted).collect(),
                _ => continue,
            };
            let globs: Vec<_> =
                paths.iter().map(|path| Glob::new(path).filter(|_| !path.contains('$'))).collect();
            let is_verbatim =
                keyword == "COPY" && globs.iter().all(Option::is_some) && !rest.contains("--exclude");
            sources.extend(globs.into_iter().map(Option::unwrap_or_default));
            if !is_verbatim {
                first_verbatim = sources.len();
            }
        }
        if sources.is_empty() {
            // The base image can copy files with `ONBUILD`.
            (sources, first_verbatim) = (vec![Glob::default()], 1);
        }
        let rule = |line: &str| {
            let glob = Glob::new(line.trim_prefix('!').trim())?;
            (!glob.0.as_str().is_empty()).then(|| Rule { glob, is_exception: line.starts_with('!') })
        };
        Self { sources, first_verbatim, rules: lines(rules).filter_map(rule).collect() }
    }

    pub(super) fn has(&self, file: &Path) -> bool {
        let rule = self.rules.iter().rfind(|rule| rule.glob.covers(file));
        rule.is_none_or(|rule| rule.is_exception) && self.sources.iter().any(|source| source.covers(file))
    }

    pub(super) fn may_have_files_in(&self, folder: &Path) -> bool {
        let applies = |rule: &&Rule| {
            if rule.is_exception { rule.glob.may_reach(folder) } else { rule.glob.covers(folder) }
        };
        self.rules.iter().rfind(applies).is_none_or(|rule| rule.is_exception)
            && self.sources.iter().any(|source| source.may_reach(folder))
    }

    /// Whether a build puts this file of the context into the image as it is.
    pub(super) fn is_verbatim(&self, file: &Path) -> bool {
        self.sources[self.first_verbatim..].iter().any(|source| source.covers(file))
    }
}

fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// The sources among the arguments of `COPY`.
fn copied(arguments: &str) -> Vec<String> {
    let paths = serde_json::from_str(arguments).ok().or_else(|| shlex::split(arguments));
    match paths.as_deref() {
        Some([sources @ .., _]) if !sources.is_empty() => sources.to_vec(),
        _ => vec![".".to_owned()],
    }
}

/// The part of the context that a flag of `RUN` mounts.
fn mounted(flag: &str) -> Option<String> {
    let options = flag.strip_prefix("--mount=")?;
    let option = |key| options.split(',').find_map(|option| option.strip_prefix(key));
    let is_of_context = option("type=").is_none_or(|kind| kind == "bind") && option("from=").is_none();
    is_of_context.then(|| option("source=").or(option("src=")).unwrap_or(".").to_owned())
}

/// A pattern of Docker's. The default is the context itself.
#[derive(Default)]
struct Glob(Pattern);

impl Glob {
    fn new(text: &str) -> Option<Self> {
        // The library takes `**` only as a whole name.
        let name = |name: &str| match name.strip_prefix("**") {
            Some("") => name.to_owned(),
            Some(rest) => format!("**/*{rest}"),
            None => name.replace("**", "*"),
        };
        let names: Vec<_> =
            text.split('/').filter(|name| !["", ".", ".."].contains(name)).map(name).collect();
        Pattern::new(&names.join("/").replace("[^", "[!")).ok().map(Self)
    }

    /// Whether it matches `path` or a folder above it.
    fn covers(&self, path: &Path) -> bool {
        let options = MatchOptions { require_literal_separator: true, ..MatchOptions::new() };
        path.ancestors().any(|path| self.0.matches_path_with(path, options))
    }

    /// False if it covers nothing in `folder`.
    fn may_reach(&self, folder: &Path) -> bool {
        let plain_names =
            self.0.as_str().split_terminator('/').take_while(|name| !name.contains(['*', '?', '[']));
        plain_names.zip(folder).all(|(name, actual)| actual == name)
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    const FILES: [&str; 4] = ["a.md", "b", "src/a.md", "src/deep/c"];

    fn files(is_wanted: impl Fn(&Path) -> bool) -> String {
        FILES.into_iter().filter(|file| is_wanted(file.as_ref())).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn the_last_matching_line_of_dockerignore_decides() {
        for (rules, expected) in [
            ("*.md\n#b\n.\ndeep", "b src/a.md src/deep/c"),
            ("**/*.md", "b src/deep/c"),
            ("**.md\r\n[^a]", "src/deep/c"),
            ("/src/\n ./b ", "a.md"),
            ("*\n! src\n*/deep", "src/a.md"),
            ("!b\n**\n!src/**/c", "src/deep/c"),
        ] {
            let context = BuildContext::parse("COPY . .", rules);
            assert_eq!(files(|file| context.has(file)), expected, "{rules}");
        }
    }

    #[test]
    fn the_dockerfile_names_the_sources() {
        let all = &*FILES.join(" ");
        for (dockerfile, read, verbatim) in [
            ("copy --chown=1 b \\\n# c\n ./src/deep/ a.md", "b src/deep/c", "b src/deep/c"),
            ("COPY [\"*.md\", \"/\"]\nRUN make\nCOPY b /", "a.md b", "b"),
            ("COPY b /\nFROM x\nCOPY --from=0 src /", "b", ""),
            ("RUN --mount=type=cache,target=/c --mount=source=b,target=/b make", "b", ""),
            ("COPY b /\nCOPY $APP /", all, ""),
            ("", all, ""),
        ] {
            let context = BuildContext::parse(dockerfile, "");
            let found = [files(|file| context.has(file)), files(|file| context.is_verbatim(file))];
            assert_eq!(found, [read, verbatim], "{dockerfile}");
        }
    }

    #[test]
    fn no_folder_with_a_source_is_skipped() {
        let pieces =
            ["\nCOPY ", "\n", "\n!", " ", "/", "*", "src", "deep", ".", "[", "]", "\\", "\"", "é", "?"];
        let mut random = Stream::derive(1, "patterns");
        let mut text = || (0..random.below(12)).map(|_| *random.pick(&pieces)).collect::<String>();
        for _ in 0..3_000 {
            let (dockerfile, rules) = (text(), text());
            let context = BuildContext::parse(&dockerfile, &rules);
            let is_reached =
                ["src", "src/deep"].iter().all(|folder| context.may_have_files_in(folder.as_ref()));
            assert!(is_reached || !context.has("src/deep/c".as_ref()), "{dockerfile:?} {rules:?}");
        }
    }
}
