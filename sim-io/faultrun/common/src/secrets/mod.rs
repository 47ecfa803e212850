//! Decides which values of a project are secrets, which [runs mask](sim_runtime::secrets).
//!
//! Env files also hold ports, names and levels of logging, and a report without those words would be unreadable. So a variable is
//! a secret by its name or its form. Its source does not count: a run is the same with `--set` and with `.env`.
#![expect(clippy::disallowed_methods, reason = "the files of secrets are real")]

mod rules;
mod commands;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::Read;
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use percent_encoding::percent_decode_str;
use serde_json::Value;
use sim_runtime::secrets::Secrets;

pub use self::commands::{SEPARATOR, secret_places};
use self::rules::{
    is_hinted_key, is_identifier, is_in, is_secret_name, is_setting, looks_random, normalised,
    password_of_address,
};
use crate::command::Environment;

/// Switches, and passwords of examples that messages also have as words.
const COMMON_WORDS: &str =
    "true false none null password pass secret token admin root user guest test example default";

/// How programs print a password beside its name.
const PASSWORD_NAMES: [&str; 7] = ["password", "Password", "PASSWORD", "passwd", "pwd", "secret", "token"];
const ASSIGNMENTS: [&str; 10] = ["=", "='", "=\"", " = ", ": ", ": '", ": \"", "': '", "\": \"", "\":\""];

/// Docker's limit for a secret is half of this.
const MAX_FILE_BYTES: u64 = 1 << 20;

/// The values that may be secrets.
#[derive(Default)]
pub struct Candidates {
    secret: BTreeSet<String>,
    /// Names of services, images, users and databases. Projects for development reuse them as passwords.
    public: BTreeSet<String>,
    /// Those from a shell or a command line, each with the variables that have it.
    outer: BTreeMap<String, Vec<String>>,
    /// Each is read once, however many services have it.
    files: BTreeSet<PathBuf>,
}

impl Candidates {
    /// Adds a name that is no secret, such as that of a service or an image.
    pub fn add_public(&mut self, name: &str) {
        self.public.extend(name.split(['/', ':']).map(str::to_owned));
    }

    /// Adds the secrets in a variable.
    pub fn add_variable(&mut self, name: &str, value: &str) {
        self.add_pair(name, value);
        self.add_embedded(value);
        // It can hold the options of a program.
        self.add_places(value);
    }

    /// Adds the secrets in the words of a command.
    pub fn add_command(&mut self, words: &[String]) {
        self.add_places(&words.join(&SEPARATOR.to_string()));
    }

    fn add_places(&mut self, command: &str) {
        let values = secret_places(command).into_iter().map(|place| &command[place]);
        for value in values.filter(|value| !value.starts_with("/run/secrets/")) {
            self.add_lines(value);
            self.add_lines(&percent_decode_str(value).decode_utf8_lossy());
            // A shell removes these, and a program may read only a part of the word as the secret.
            self.add_lines(&value.replace(['\\', '"', '\''], ""));
            self.add_lines(value.split([';', '&']).next().unwrap_or_default());
        }
    }

    /// The contents of one of Compose's `secrets`.
    pub fn add_text(&mut self, text: &str) {
        self.add_lines(text);
        self.add_embedded(text);
        self.add_json("", &serde_json::from_str(text).unwrap_or_default());
        let unquoted = |text: &str| text.trim().trim_matches(['"', '\'', ',']).to_owned();
        for (name, value) in text.lines().filter_map(|line| line.split_once(['=', ':'])) {
            self.add_pair(&unquoted(name), &unquoted(value));
        }
    }

    /// The same for a file, or the files of a folder.
    pub fn add_file(&mut self, path: &Path) {
        if !self.files.insert(path.to_owned()) {
            return;
        }
        let in_folder = fs::read_dir(path).into_iter().flatten().flatten().map(|entry| entry.path());
        for path in in_folder.chain([path.to_owned()]).filter(|path| path.is_file()) {
            let mut bytes = Vec::new();
            // No program can print a file that cannot be read.
            let _ = File::open(path).and_then(|file| file.take(MAX_FILE_BYTES).read_to_end(&mut bytes));
            self.add_text(&String::from_utf8_lossy(&bytes));
        }
    }

    fn add_json(&mut self, name: &str, value: &Value) {
        match value {
            Value::String(text) => self.add_variable(name, text),
            Value::Array(items) => items.iter().for_each(|item| self.add_json(name, item)),
            Value::Object(fields) => fields.iter().for_each(|(name, value)| self.add_json(name, value)),
            _ => {}
        }
    }

    /// Passwords in URLs, and the pairs of queries, options and connection strings.
    fn add_embedded(&mut self, text: &str) {
        for word in text.split_whitespace() {
            for password in word.split("://").filter_map(password_of_address) {
                self.add_lines(password);
                self.add_lines(&percent_decode_str(password).decode_utf8_lossy());
            }
            for (name, value) in word.split(['?', '&', ';']).filter_map(|pair| pair.split_once('=')) {
                self.add_pair(name, value.trim_matches(['"', '\'']));
            }
        }
    }

    fn add_pair(&mut self, name: &str, value: &str) {
        let name = normalised(name);
        if is_identifier(&name) {
            self.public.insert(value.to_owned());
        } else if is_secret_name(&name) && !value.starts_with("/run/secrets/") {
            self.add_lines(value);
        } else if !is_setting(&name) {
            if is_hinted_key(&name, value) {
                self.add_lines(value);
            }
            let parts = value.split(|c: char| !c.is_ascii_alphanumeric() && !"-_+".contains(c));
            self.secret.extend(
                parts.filter(|part| !value.starts_with('/') && looks_random(part)).map(str::to_owned),
            );
        }
    }

    /// Output is masked line by line.
    fn add_lines(&mut self, text: &str) {
        self.secret.extend(text.lines().map(|line| line.trim().to_owned()));
    }

    /// Notes the secrets that come from outside the project's files. Even an ordinary one is masked where a text marks it as a password.
    pub fn add_outer(&mut self, words: &[String], environment: &Environment) {
        for text in candidates_of(words, environment).secret.into_iter().filter(|text| !text.is_empty()) {
            let variables = environment.iter().filter(|(_, value)| **value == text);
            let names = Vec::from_iter(variables.map(|(name, _)| name.clone()));
            self.outer.entry(text).or_default().extend(names);
        }
    }

    /// Leaves out the ordinary ones, and adds the encoded forms of the others.
    pub fn into_secrets(self) -> Secrets {
        let distinct = self.secret.iter().filter(|text| !self.is_ordinary(text));
        let ordinary = self.outer.iter().filter(|(text, _)| self.is_ordinary(text));
        let marked = ordinary.flat_map(|(text, variables)| marked_spellings(text, variables));
        Secrets::new(distinct.flat_map(|text| spellings(text)).chain(marked).collect())
    }

    /// Whether a text also occurs where it is no secret. Masks in those places would ruin the output, and give the text away.
    fn is_ordinary(&self, text: &str) -> bool {
        let is_small_number = text.parse::<u16>().is_ok();
        let is_public = self.public.contains(text) && !looks_random(text);
        text.len() < 4 || is_small_number || is_public || is_in(COMMON_WORDS, &text.to_lowercase())
    }
}

/// The secrets among the variables of a shell.
pub fn secrets_of(environment: &Environment) -> Secrets {
    secrets_of_command(&[], environment)
}

/// The secrets in the `words` and the `environment` of a command.
pub fn secrets_of_command(words: &[String], environment: &Environment) -> Secrets {
    candidates_of(words, environment).into_secrets()
}

/// The same and `others`, for the output of that command.
pub fn secrets_of_output(words: &[String], environment: &Environment, others: &[String]) -> Secrets {
    let mut candidates = candidates_of(words, environment);
    others.iter().for_each(|secret| candidates.add_lines(secret));
    candidates.add_outer(words, environment);
    candidates.into_secrets()
}

fn candidates_of(words: &[String], environment: &Environment) -> Candidates {
    let mut candidates = Candidates::default();
    candidates.add_command(words);
    environment.iter().for_each(|(name, value)| candidates.add_variable(name, value));
    candidates
}

/// Whether a variable is or contains a secret. That may be one which output keeps, such as `admin`.
pub fn has_secret(name: &str, value: &str) -> bool {
    let secrets = secrets_of(&[(name.to_owned(), value.to_owned())].into());
    secrets.masked(value) != value || !secret_places(&format!("{name}={value}")).is_empty()
}

/// The secret itself, and those of its encoded forms that [`Secrets`] does not find by undoing escapes.
fn spellings(secret: &str) -> Vec<String> {
    let hexadecimal = String::from_iter(secret.bytes().map(|byte| format!("{byte:02x}")));
    let mut all = vec![secret.to_owned(), STANDARD.encode(secret), hexadecimal.to_uppercase(), hexadecimal];

    // Forms and the text of a page change spaces. SQL, CSV and shells change quotes.
    all.push(Vec::from_iter(secret.split_whitespace()).join(" "));
    let changes = [(' ', "+"), ('\'', "''"), ('"', "\"\""), ('\'', r"'\''"), ('\'', r#"'"'"'"#)];
    all.extend(changes.map(|(letter, written)| secret.replace(letter, written)));

    // Some encoders leave `%` or `&` as it is, so a decoder also undoes what only looks like an escape in the secret.
    let in_ascii = |c: char| if c.is_ascii() { c.to_string() } else { format!("&#{};", u32::from(c)) };
    all.push(secret.chars().map(in_ascii).collect());
    all.extend(percent_decode_str(secret).decode_utf8().map(String::from));

    // Base64 encodes groups of three bytes, which can begin anywhere in the secret.
    let groups = [0, 1, 2].map(|start| secret.as_bytes()[start..].as_chunks::<3>().0.as_flattened());
    for alphabet in [STANDARD_NO_PAD, URL_SAFE_NO_PAD] {
        all.push(alphabet.encode(secret));
        all.extend(groups.iter().map(|bytes| alphabet.encode(bytes)).filter(|text| text.len() >= 8));
    }
    all
}

/// `secret` with the surroundings that show it to be a password, such as the name of one of its `variables`.
fn marked_spellings(secret: &str, variables: &[String]) -> Vec<String> {
    let names = variables.iter().map(String::as_str).chain(PASSWORD_NAMES);
    let assigned = names.flat_map(|name| ASSIGNMENTS.map(|assignment| format!("{name}{assignment}{secret}")));
    assigned.chain([format!(":{secret}@"), format!("--password {secret}")]).collect()
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    fn masked(variables: &str, file: &str, text: &str) -> String {
        let mut candidates = Candidates::default();
        candidates.add_public("library/postgres:16");
        for (name, value) in variables.split(' ').filter_map(|pair| pair.split_once('=')) {
            candidates.add_variable(name, value);
        }
        candidates.add_text(file);
        candidates.into_secrets().masked(text).into_owned()
    }

    #[test]
    fn settings_and_names_are_no_secrets() {
        let variables = "A_TOKEN=1 ALLOW_EMPTY_PASSWORD=True A_PASSWORD=postgres B_PASSWORD=shop B_USER=shop \
            C_PASSWORD=password MODE=production LEVEL=debug TOKEN_TTL=86400000 AUTH_METHOD=scram-sha-256 AUTH=disabled \
            PASSWORD_FILE=/run/secrets/db AUTH_URL=http://auth:80/login LOCK_KEY=leader TOPIC=e2e-tests-orders \
            PEERS=1@kafka:9093,2@other:9093 JAVA_HOME=/usr/lib/jdk8u292-b10";
        assert_eq!(masked(variables, "{\n\"type\": \"production\"\n}\n", variables), variables);
    }

    #[test]
    fn secrets_are_known_by_name_form_or_file_in_each_spelling() {
        for (variables, file, text, expected) in [
            ("PGPASSWORD=lion SECRET_KEY_BASE=two-lions", "", "lion two-lions", "*** ***"),
            ("URL=pg://me:a%40bc@db/x?token=lion", "", "me:a%40bc@db a@bc lion", "me:***@db *** ***"),
            ("HOOK=https://a.test/T0a1B2c3D4e5", "", "a.test/T0a1B2c3D4e5", "a.test/***"),
            ("A_SECRET=a\"b&c", "", r#"a\"b&c a\"b\u0026c a%22b%26c"#, "*** *** ***"),
            ("A_SECRET=a%41<bc", "", "a%41%3Cbc a%2541%3cbc", "*** ***"),
            ("A_PASS=swordfish", "", "Basic Ym9iOnN3b3JkZmlzaA==", "Basic Ym9iOnN3***aA=="),
            ("", "first line\r\npassword: 'lion'\n", "first line, lion", "***, ***"),
            ("", r#"{"a":[{"private_key":"lion\ntiger"}]}"#, "tiger", "***"),
        ] {
            assert_eq!(masked(variables, file, text), expected);
        }
    }

    #[test]
    fn a_password_that_is_a_word_leaves_only_names_readable() {
        let masked = |password: &str, text: &str| {
            secrets_of(&[("A_PASS".to_owned(), password.to_owned())].into()).masked_output(text).into_owned()
        };
        for name in [
            "unleash-server: at getToken (/unleash/node_modules/unleash-server/lib/unleash.js:7:1)",
            "at file:///app/node_modules/@unleash/core/a.mjs:3",
            "cannot open '/var/lib/unleash'",
        ] {
            assert_eq!(masked("unleash", name), name);
        }
        for credential in [
            "pg://me:unleash@db/x redis://unleash@db /a.js?p=unleash&b -punleash is unleash.",
            "/hook/unleash/send https://a.test/unleash/a.js me/unleash@db.rs p=unleash-prod",
            "\"GET /unleash/a.js HTTP/1.1\"",
            "wrong password: unleash-prod",
            "/etc/a.conf:unleash /var/keys/unleash",
        ] {
            assert_eq!(masked("unleash", credential), credential.replace("unleash", "***"));
        }
        assert_eq!(masked("unleash7", "/usr/unleash7/a.js"), "/usr/***/a.js");
    }

    #[test]
    fn an_encoded_secret_is_masked_wherever_it_is_cut() {
        let secrets = secrets_of(&[("A_PASS".to_owned(), "a!bc d&e".to_owned())].into());
        let text = b"p=a%21bc+d%26e";
        for length in "p=a%21bc".len()..=text.len() {
            let mut bytes = text[..length].to_vec();
            secrets.overwrite_beginning(&mut bytes);
            assert_eq!(bytes, format!("{:*<length$}", "p=").as_bytes());
        }
    }

    #[test]
    fn a_secret_of_any_form_is_masked() {
        let mut random = Stream::derive(1, "secrets");
        let pieces = ["://", ":", "@", "=", "%", "%ff", "é", " ", "\"", "\\", "pass", "user", "&", "{"];
        for _ in 0..1_000 {
            let secret = format!("ab{}cd", (0..8).map(|_| *random.pick(&pieces)).collect::<String>());
            assert_eq!(masked("", &secret, &secret), "***", "{secret}");
        }
    }
}
