//! Random projects, most of which Compose accepts. The program of each service is `sh`.

use sim_runtime::rng::Stream;

use super::{ClusterFlags, Folder};

pub(super) struct RandomProject {
    pub(super) files: Vec<(&'static str, String)>,
    /// The values of `-f`.
    pub(super) named: Vec<&'static str>,
    pub(super) profiles: Vec<String>,
}

impl RandomProject {
    pub(super) fn new(seed: u64) -> Self {
        let mut draw = Draw { stream: Stream::derive(seed, "Compose projects"), lists: 0 };
        let mut files: Vec<_> =
            [".env", "sub/.env"].map(|name| (name, draw.env_file(&["V", "W", "A"]))).into();
        files.extend(
            ["one.env", "two.env", "sub/one.env", "sub/two.env"].map(|name| (name, draw.env_file(&NAMES))),
        );
        files[0].1 += draw.one(&[
            "",
            "",
            "\nCOMPOSE_PROFILES=p",
            "\nCOMPOSE_PROFILES=r, q",
            "\nCOMPOSE_PROJECT_NAME=given",
        ]);
        let base = format!(
            "services:\n  root:\n{}  base:\n    extends: root\n{}",
            draw.keys(Role::First, &[]),
            draw.keys(Role::Later, &[])
        );
        let included = format!("services:\n  i:\n{}{}", draw.service(&[]), draw.definitions("i-"));
        files.extend([
            ("sub/base.yaml", base),
            ("sub/included.yaml", included),
            ("compose.yaml", draw.main_file()),
        ]);
        let mut named = vec!["compose.yaml"];
        for name in ["later.yaml", "sub/last.yaml"] {
            if draw.percent(50) {
                files.push((name, draw.later_document()));
                named.push(name);
            }
        }
        files.extend(["data/file", "sub/data/file", "word", "sub/word"].map(|name| (name, String::new())));
        Self {
            files,
            named,
            profiles: Vec::from_iter(draw.percent(20).then(|| draw.one(&["p", "q", "*"]).to_owned())),
        }
    }

    /// A folder whose cache has the images of all projects. The working directory of each is its name.
    pub(super) fn images() -> Folder {
        let folder = Folder::new(&[]);
        for name in ["x", "y"] {
            folder.add_image(name, &serde_json::json!({"WorkingDir": format!("/{name}")}));
        }
        folder
    }

    pub(super) fn write(&self, images: &Folder) -> (Folder, ClusterFlags) {
        let mut folder =
            Folder::new(&self.files.iter().map(|(name, text)| (*name, text.as_str())).collect::<Vec<_>>());
        folder.cache.clone_from(&images.cache);
        let flags = ClusterFlags { profile: self.profiles.clone(), ..folder.flags(&self.named) };
        (folder, flags)
    }

    pub(super) fn listing(&self) -> String {
        let files = self.files.iter().filter(|(_, text)| !text.is_empty());
        let files: String = files.map(|(name, text)| format!("==> {name}\n{text}\n")).collect();
        format!("{files}-f {:?} --profile {:?}", self.named, self.profiles)
    }
}

const NAMES: [&str; 5] = ["A", "B", "C", "V", "LEVEL"];

const VARIABLES: [&str; 12] = [
    "$V",
    "${W}",
    "$A",
    "${B:-d}",
    "${V-$W}",
    "${W:+x}",
    "${U:-${V:-{y}}}",
    "$$",
    "$${V}",
    "$LEVEL",
    "${COMPOSE_PROJECT_NAME}",
    "$1",
];

#[derive(Copy, Clone, PartialEq)]
enum Role {
    /// Defines a service.
    First,
    /// Is merged into another.
    Later,
}

struct Draw {
    stream: Stream,
    /// The number of lists of mounts so far.
    lists: usize,
}

impl Draw {
    fn percent(&mut self, percent: u32) -> bool {
        self.stream.chance(percent * 10_000)
    }

    fn one(&mut self, choices: &[&'static str]) -> &'static str {
        self.stream.pick::<&str>(choices)
    }

    fn some(&mut self, most: u64, separator: &str, mut item: impl FnMut(&mut Self) -> String) -> String {
        (0..self.stream.range(1, most)).map(|_| item(self)).collect::<Vec<_>>().join(separator)
    }

    /// In their order, without repetitions.
    fn subset(
        &mut self,
        all: &[&'static str],
        mut item: impl FnMut(&mut Self, &'static str) -> String,
    ) -> String {
        let mut items = Vec::new();
        for name in all {
            if self.percent(50) {
                items.push(item(self, name));
            }
        }
        items.join(", ")
    }

    /// Pieces and variables.
    fn text(&mut self, pieces: &[&'static str]) -> String {
        self.some(4, "", |draw| {
            if draw.percent(25) { draw.one(&VARIABLES) } else { draw.one(pieces) }.to_owned()
        })
    }

    fn env_file(&mut self, names: &[&'static str]) -> String {
        let end = self.one(&["\n", "\n", "\r\n"]);
        let statement = |draw: &mut Self| {
            let value = match draw.stream.below(4) {
                0 => format!("'{}'", draw.text(&["a", " ", "#", r"\'", r"\\", r"\n", "\n", "é"])),
                1 => format!(
                    "\"{}\"",
                    draw.text(&[
                        "a", " #", r#"\""#, r"\\", r"\n", r"\t", r"\$V", r"\q", r"\0101", r"\01 ", "\n"
                    ])
                ),
                _ => draw.text(&["a", "b c", " #c", "#", "=", ":", r"\n", "é", "x\"y\"", " "]),
            };
            let (prefix, name) = (draw.one(&["", "", "", "export ", "  "]), draw.one(names));
            match draw.stream.below(10) {
                0 => format!("{prefix}{name}"),
                1 => format!("# {name}='"),
                _ => format!(
                    "{prefix}{name}{}{value}{}",
                    draw.one(&["=", "=", " = ", ":", ": "]),
                    draw.one(&["", "", " ", " # c"])
                ),
            }
        };
        self.some(4, end, statement) + end
    }

    fn command(&mut self) -> String {
        const PIECES: [&str; 20] = [
            "a",
            "-x",
            " ",
            " ",
            " ",
            "\n",
            "#",
            "''",
            "'b c'",
            r"'\n'",
            r#""d\"\te""#,
            r"\ ",
            r"\n",
            r"\q",
            "`f 'g'`",
            r#"$$(h "i")"#,
            "é",
            "{}",
            "\"'\"",
            "\t",
        ];
        let end =
            if self.percent(20) { self.one(&[";a", " && b", " 2>f", "1>f", "x>f", "|a", " <f"]) } else { "" };
        quoted(&(self.some(3, " ", |draw| draw.text(&PIECES)) + end))
    }

    fn scalar(&mut self) -> String {
        const WORDS: [&str; 12] = [
            "True",
            "FALSE",
            "yes",
            "null",
            "",
            "!!str 1.0",
            "2024-2-9",
            "2024-02-30",
            "2024-02-09 1:02:03.40",
            "2024-02-09T10:00:00-03:30",
            "2024-02-09T10:00:00Z",
            "99999999999999999999",
        ];
        const PARTS: [&str; 14] = ["0", "0", "1", "7", "9", "10", "000", ".", ".", "_", "e", "e-", "x", "b"];
        match self.stream.below(4) {
            0 => self.one(&WORDS).to_owned(),
            1 => quoted(&self.text(&["a", " ", "007", "="])),
            _ => {
                self.one(&["", "", "", "-", "+"]).to_owned()
                    + &self.some(5, "", |draw| draw.one(&PARTS).to_owned())
            }
        }
    }

    fn environment(&mut self, role: Role) -> String {
        if self.percent(50) {
            let item = |draw: &mut Self, name| match draw.percent(25) {
                true => quoted(name),
                false => quoted(&format!("{name}={}", draw.text(&["a", "=", " "]))),
            };
            return format!("[{}]", self.subset(&NAMES, item));
        }
        let entry = |draw: &mut Self, name| match role == Role::Later && draw.percent(15) {
            true => format!("{name}: !reset null"),
            false => format!("{name}: {} ", draw.scalar()),
        };
        format!("{{{}}}", self.subset(&NAMES, entry))
    }

    /// The closing bracket, and the items, may stand in any column.
    fn list(&mut self, items: &[&'static str]) -> String {
        let gap = self.one(&["", "", "\n", "\n    ", "\n      "]);
        format!("[{gap}{}{gap}]", self.subset(items, |_, item| item.to_owned()))
    }

    fn value(&mut self, key: &str, role: Role, others: &[&'static str]) -> String {
        const DURATIONS: [&str; 6] = ["0s", "1.5s", "500ms", "1m", "2s500ms", "1500us"];
        match key {
            "command" if self.percent(25) => self.one(&["[a, 'b c', $V]", "[]", "null", "''"]).to_owned(),
            "command" => self.command(),
            "environment" => self.environment(role),
            "env_file" if self.percent(25) => self.one(&["one.env", "two.env"]).to_owned(),
            "env_file" => self.list(&["two.env", "one.env", "{path: none.env, required: false}"]),
            // Compose skips an item that equals an earlier one, even if a third has replaced that. So no two are spelt alike.
            "volumes" | "secrets" => {
                let items: &[_] = match key {
                    "volumes" => &[
                        "HERE/data:/one",
                        "'HERE/new:/two:ro'",
                        "{type: volume, target: /one, UNIQUE}",
                        "/four/",
                        "{type: bind, source: ./word, target: /two, UNIQUE}",
                        "../My.Project/../x:/three",
                    ],
                    _ => &["s", "{source: t, target: /etc/s, UNIQUE}", "{source: s, target: /etc/s, UNIQUE}"],
                };
                self.lists += 1;
                self.list(items)
                    .replace("HERE/", &"./".repeat(self.lists))
                    .replace("UNIQUE", &format!("x-list: {}", self.lists))
            }
            "configs" => self.list(&["c", "{source: c, target: /etc/c}"]),
            "depends_on" if self.percent(50) => self.list(others),
            "depends_on" => {
                let conditions =
                    ["service_started", "service_completed_successfully", "service_started, required: false"];
                format!(
                    "{{{}}}",
                    self.subset(others, |draw, name| format!(
                        "{name}: {{condition: {}}}",
                        draw.one(&conditions)
                    ))
                )
            }
            "links" => self.list(others),
            "networks" => self
                .one(&[
                    "[default]",
                    "{default: {aliases: [x]}}",
                    "{default: {aliases: [y]}}",
                    "{default: }",
                    "[back]",
                    "{back: {aliases: [z]}}",
                ])
                .to_owned(),
            "profiles" => self.list(&["p", "q"]),
            "hostname" => self.one(&["h", "'${U:-g}'", "\"h\\\n  i\""]).to_owned(),
            "user" => self.one(&["root", "'1000'", "'${U:-db}:7'"]).to_owned(),
            "stop_signal" => self.one(&["SIGQUIT", "INT"]).to_owned(),
            "tmpfs" if self.percent(30) => "/run".to_owned(),
            "tmpfs" => self.list(&["/run", "'/tmp:size=1m'"]),
            "extra_hosts" => self
                .one(&[
                    "['e:1.1.1.1']",
                    "['e=2.2.2.2', 'f:[::1]']",
                    "{f: 3.3.3.3}",
                    "{e: [1.1.1.1, 4.4.4.4]}",
                ])
                .to_owned(),
            "working_dir" => self.one(&["/a", "/b/c"]).to_owned(),
            "restart" => self.one(&["no", "always", "on-failure", "'on-failure:3'"]).to_owned(),
            "stop_grace_period" => self.one(&["0s", "1.5s", "1h30m", "1d"]).to_owned(),
            "deploy" => format!("{{replicas: {}}}", self.one(&["0", "1", "2", "02", "'${U:-3}'"])),
            "healthcheck" => {
                let test = self.one(&["a b", "[CMD, sh, $LEVEL]", "[CMD-SHELL, a]", "[NONE]"]);
                format!(
                    "{{test: {test}, {}}}",
                    self.subset(&["interval", "timeout"], |draw, key| format!(
                        "{key}: {}",
                        draw.one(&DURATIONS)
                    ))
                )
            }
            _ => unreachable!("{key}"),
        }
    }

    /// The lines of a service, which may depend on `others`.
    fn keys(&mut self, role: Role, others: &[&'static str]) -> String {
        const KEYS: [(&str, u32); 20] = [
            ("command", 60),
            ("environment", 70),
            ("env_file", 40),
            ("volumes", 30),
            ("secrets", 15),
            ("configs", 15),
            ("depends_on", 30),
            ("links", 10),
            ("networks", 20),
            ("profiles", 8),
            ("hostname", 20),
            ("working_dir", 20),
            ("restart", 20),
            ("stop_grace_period", 20),
            ("deploy", 20),
            ("healthcheck", 20),
            ("user", 15),
            ("stop_signal", 15),
            ("tmpfs", 15),
            ("extra_hosts", 15),
        ];
        let mut lines =
            if role == Role::First { "    entrypoint: [sh]\n    image: x\n" } else { "    image: y\n" }
                .to_owned();
        for (key, percent) in KEYS {
            if self.percent(percent) {
                let value = self.value(key, role, others);
                // Within `!override`, Compose takes `!reset null` for the text `null`.
                let tag = if role == Role::Later && value != "null" && !value.contains("!reset") {
                    self.one(&["", "", "", "", "!reset ", "!override "])
                } else {
                    ""
                };
                lines += &format!("    {key}: {tag}{value}\n");
            }
        }
        lines
    }

    fn service(&mut self, others: &[&'static str]) -> String {
        self.keys(Role::First, others)
    }

    fn definitions(&mut self, prefix: &str) -> String {
        let content = quoted(&self.text(&["a", "\n"]));
        format!(
            "secrets: {{{prefix}s: {{file: word}}, {prefix}t: {{file: data/file}}}}\nconfigs: {{{prefix}c: {{content: {content}}}}}\n"
        )
    }

    fn main_file(&mut self) -> String {
        let mut text = self.one(&["", "", "name: shop-${U:-x}\n"]).to_owned();
        let include = self.one(&[
            "",
            "",
            "sub/included.yaml",
            "{path: sub/included.yaml, project_directory: ., env_file: one.env}",
        ]);
        if !include.is_empty() {
            text += &format!("include: [{include}]\n");
        }
        text += &format!("x-common: &common\n{}services:\n  a:\n{}", self.service(&[]), self.service(&[]));
        for (name, others) in [("b", &["a"][..]), ("c", &["a", "b"])] {
            text += &match self.one(&[
                "",
                "<<: *common",
                "extends: a",
                "extends: {file: sub/base.yaml, service: base}",
            ]) {
                "" => format!("  {name}:\n{}", self.service(others)),
                first => format!("  {name}:\n    {first}\n{}", self.keys(Role::Later, others)),
            };
        }
        if !include.is_empty() && self.percent(50) {
            text += &format!("  i:\n{}", self.keys(Role::Later, &["a"]));
        }
        // One service always runs, and two profiles always exist.
        text += "  main: {image: x, command: sh}\n  spare: {image: x, command: sh, profiles: [p, q]}\nx-faultrun: {client: sh}\n";
        text += "networks: {back: {}}\n";
        text += &self.definitions("");
        if self.percent(20) { format!("{text}---\n{}", self.later_document()) } else { text }
    }

    fn later_document(&mut self) -> String {
        let c = match self.stream.below(10) {
            0 => " !reset null\n".to_owned(),
            1 => format!(" !override\n{}", self.service(&["a"])),
            2 => format!(
                "\n    extends: {{file: sub/base.yaml, service: root}}\n{}",
                self.keys(Role::Later, &["a"])
            ),
            _ => format!("\n{}", self.service(&["a", "b"])),
        };
        format!(
            "services:\n  a:\n{}  b:\n{}  c:{c}",
            self.keys(Role::Later, &[]),
            self.keys(Role::Later, &["a"])
        )
    }
}

/// JSON's strings are YAML's.
fn quoted(text: &str) -> String {
    serde_json::to_string(text).unwrap()
}
