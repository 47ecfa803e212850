//! Finds the secrets that stand in a command.
//!
//! | form | examples |
//! |---|---|
//! | a name and a value | `--password X`, `--token=X`, `PGPASSWORD=X`, `host=db;Pwd=X`, `{"secret": "X"}`, `Authorization: Bearer X` |
//! | an address | `postgres://ann:X@db`, `https://X@example.com` |
//! | a short option | `-u ann:X`, `mysql -pX`, `redis-cli -a X` |
//! | a token with a known prefix | `ghp_X` |
//!
//! A word can itself be a command, as after `sh -c`. Too long a place does little harm, so doubts are settled that way.

use std::ops::Range;

use super::rules::{is_hinted_key, is_in, is_secret_name, looks_random, normalised, password_of_address};

/// It joins the words of a command, since none can contain it.
pub const SEPARATOR: char = '\0';

const QUOTES: [char; 2] = ['"', '\''];
/// Of commands within commands.
const MOST_LEVELS: usize = 4;

/// Names that are secrets in a command, but too often something else in an environment.
const SHORT_NAMES: &str = "pwd authorization proxy_authorization cookie bearer oauth2_bearer";
const SWITCHES: &str = "true false none null";
const SCHEMES: [&str; 3] = ["bearer ", "basic ", "token "];
/// Options whose value is `USER:PASSWORD`.
const LOGINS: &str = "-u -U -a --user --proxy-user --login";
/// Programs, with their option for a password.
const SHORT_OPTIONS: [(&str, &str); 4] = [
    ("sshpass mongo mongosh mongodump mongorestore login", "-p"),
    ("redis-cli valkey-cli redis-benchmark", "-a"),
    ("sqlcmd mosquitto_pub mosquitto_sub", "-P"),
    ("ldapsearch ldapadd ldapmodify", "-w"),
];
const TOKEN_PREFIXES: &str = "ghp_ gho_ ghs_ ghu_ github_pat_ glpat- xoxb- xoxp- sk- sk_live_ sk_test_ AKIA ASIA AIza npm_ pypi- hf_ eyJ";

/// The places of the secrets in `command`, whose words are joined by [`SEPARATOR`]. They are in order, and do not overlap.
pub fn secret_places(command: &str) -> Vec<Range<usize>> {
    let mut search = Search { command, found: Vec::new(), scripts: Vec::new() };
    search.words(&Vec::from_iter(command.split(SEPARATOR)), 0);
    search.pairs();
    search.addresses();
    search.tokens();

    let mut places = Vec::from_iter(search.found.iter().filter_map(|value| search.place_of_secret(value)));
    places.sort_by_key(|place| place.start);
    places.dedup_by(|later, earlier| {
        let overlaps = later.start < earlier.end;
        if overlaps {
            earlier.end = earlier.end.max(later.end);
        }
        overlaps
    });
    places
}

/// All its texts are parts of `command`.
struct Search<'a> {
    command: &'a str,
    found: Vec<&'a str>,
    /// The words in which a shell expands variables.
    scripts: Vec<Range<usize>>,
}

impl<'a> Search<'a> {
    fn place(&self, part: &str) -> Range<usize> {
        let start = part.as_ptr().addr() - self.command.as_ptr().addr();
        assert!(start + part.len() <= self.command.len(), "it is a part of the command");
        start..start + part.len()
    }

    /// `None` if `value` is a switch, or only names a variable.
    fn place_of_secret(&self, value: &str) -> Option<Range<usize>> {
        let scheme = SCHEMES
            .iter()
            .find(|it| value.get(..it.len()).is_some_and(|start| start.eq_ignore_ascii_case(it)));
        let value = value[scheme.map_or(0, |it| it.len())..].trim();
        let place = self.place(value);

        let is_placeholder =
            value.strip_prefix("${").and_then(|it| it.strip_suffix('}')).is_some_and(is_name);
        let is_expanded = value.starts_with('$')
            && !self.command[..place.start].ends_with('\'')
            && self.scripts.iter().any(|script| script.contains(&place.start));
        let is_switch = value.is_empty() || is_in(SWITCHES, &value.to_lowercase());
        (!is_placeholder && !is_expanded && !is_switch).then_some(place)
    }

    /// The values that end with their word.
    fn words(&mut self, words: &[&'a str], level: usize) {
        let programs = Vec::from_iter(words.iter().filter_map(|word| word.rsplit('/').next()));
        let has_mysql = programs.iter().any(|name| name.starts_with("mysql") || name.starts_with("mariadb"));
        let is_named = |names: &str| programs.iter().any(|name| is_in(names, name));
        let short = Vec::from_iter(SHORT_OPTIONS.iter().filter(|(names, _)| is_named(names)).map(|it| it.1));

        for (previous, word) in [""].iter().chain(words).zip(words) {
            let option = previous.strip_prefix('-').filter(|name| is_name(name) && !word.starts_with("--"));
            let is_script =
                option.is_some_and(|it| it.len() <= 4 && it.ends_with('c') && !it.starts_with('-'));

            if option.is_some_and(|name| names_secret(name, word)) || short.contains(previous) {
                self.found.push(word);
            } else if is_in(LOGINS, previous) {
                self.found.extend(password_of_login(word));
            } else if let Some(password) = word.strip_prefix("-p").filter(|_| has_mysql) {
                self.found.push(unquoted(password));
            } else if is_script && level < MOST_LEVELS {
                self.scripts.push(self.place(word));
                self.words(&split(word), level + 1);
            } else if level < MOST_LEVELS {
                self.word(word, level);
            }
        }
    }

    fn word(&mut self, word: &'a str, level: usize) {
        match word.split_once('=').filter(|(name, _)| is_name(name)) {
            Some((name, value)) if names_secret(name, unquoted(value)) => self.found.push(unquoted(value)),
            Some((name, value)) if is_in(LOGINS, name) => {
                self.found.extend(password_of_login(unquoted(value)))
            }
            Some((_, value)) => self.words(&[unquoted(value)], level + 1),
            None if word.contains(char::is_whitespace) => self.words(&split(word), level + 1),
            None => self.found.extend(word.strip_prefix("-u").and_then(password_of_login)),
        }
    }

    /// The values within queries, connection strings, headers, JSON and code.
    fn pairs(&mut self) {
        let mut done = 0;
        for (at, sign) in self.command.match_indices(['=', ':']) {
            if at < done {
                continue;
            }
            let before = self.command[..at].trim_end_matches([' ', '"', '\'', '\\']);
            let name = &before[before.trim_end_matches(is_of_name).len()..];
            let after = &self.command[at + 1..];
            let rest = after.trim_start_matches([' ', '\\']);
            if !names_secret(name, "a-possible-key") {
                continue;
            }

            let is_adjacent = before.len() == at;
            let is_header =
                after.starts_with(' ') || name.contains('-') || name.eq_ignore_ascii_case("authorization");
            let value = match rest.chars().next() {
                Some(quote) if QUOTES.contains(&quote) => until(&rest[1..], &[quote]).trim_end_matches('\\'),
                _ if after.starts_with([':', '=']) || !is_adjacent => continue,
                _ if sign == "=" => until(after, &['&', ';', ' ', '\n', '"', '\'']),
                _ if is_header => until(rest, &['\n', '"', '\'']),
                _ => continue,
            };
            if names_secret(name, value) {
                done = self.place(value).end;
                self.found.push(value);
            }
        }
    }

    fn addresses(&mut self) {
        let words = self.command.split(|letter: char| letter.is_whitespace() || letter == SEPARATOR);
        for word in words.map(|word| word.trim_matches(QUOTES)) {
            // As in the `ann:X@tcp(db)/shop` of Go. The name of a package can have a colon and a version, too.
            if !word.contains("://") {
                let has_version = word.rsplit('@').next().is_some_and(|end| end.parse::<f32>().is_ok());
                let is_path = word.split(':').next().is_some_and(|user| user.contains('/'));
                let password = password_of_address(word).filter(|it| !it.starts_with(':'));
                self.found.extend(password.filter(|_| !has_version && !is_path));
            }

            for (scheme, address) in word.split("://").zip(word.split("://").skip(1)) {
                let Some((login, _)) = address.rsplit_once('@') else { continue };
                let (user, password) = login.split_once(':').unwrap_or((login, ""));
                // A server of HTTP has no use for a name without a password.
                let is_alone = password.is_empty() || password == "x-oauth-basic";
                let is_word = user.len() < 12 && user.chars().all(|it| it.is_ascii_lowercase() || it == '_');
                let is_token = looks_random(user) || is_alone && (scheme.contains("http") || !is_word);
                self.found.extend((is_token && !user.contains('/')).then_some(user));
                self.found.extend(password_of_address(address).filter(|_| !is_alone && !user.contains('/')));
            }
        }
    }

    fn tokens(&mut self) {
        let is_token = |word: &&str| {
            let rest = TOKEN_PREFIXES.split(' ').find_map(|prefix| word.strip_prefix(prefix));
            rest.is_some_and(|rest| {
                rest.len() >= 16 && rest.contains(|it: char| it.is_ascii_uppercase()) || looks_random(rest)
            })
        };
        self.found.extend(self.command.split(|letter| !is_of_name(letter)).filter(is_token));
    }
}

/// Whether `value` is a secret if an option, a variable or a field has this `name`.
fn names_secret(name: &str, value: &str) -> bool {
    let name = normalised(name.trim_start_matches('-'));
    let is_switch = name.starts_with("no_") || name.ends_with("bypass");
    let is_short = is_in(SHORT_NAMES, &name) && !value.starts_with('/');
    !is_switch && (is_secret_name(&name) || is_short || is_hinted_key(&name, value))
}

/// Of `ann:X`, but not of the `1000:1000` of a container.
fn password_of_login(login: &str) -> Option<&str> {
    let (user, password) = login.split_once(':')?;
    (user.parse::<u32>().is_err() && !password.starts_with([':', '/'])).then_some(password)
}

fn is_of_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "_-.".contains(letter)
}

fn is_name(text: &str) -> bool {
    !text.is_empty() && text.chars().all(is_of_name)
}

fn until<'a>(text: &'a str, ends: &[char]) -> &'a str {
    &text[..text.find(|letter| letter == SEPARATOR || ends.contains(&letter)).unwrap_or(text.len())]
}

fn unquoted(word: &str) -> &str {
    let within = |quote| word.strip_prefix(quote)?.strip_suffix(quote).filter(|text| !text.contains(quote));
    QUOTES.into_iter().find_map(within).unwrap_or(word)
}

/// The words of a script. A library would return copies of them, and lose their places.
fn split(script: &str) -> Vec<&str> {
    let mut quote = None;
    let mut is_escaped = false;
    let mut is_end = |letter: char| {
        match (std::mem::take(&mut is_escaped), quote, letter) {
            (true, ..) => {}
            (_, None | Some('"'), '\\') => is_escaped = true,
            (_, None, '"' | '\'') => quote = Some(letter),
            (_, Some(open), _) => quote = (letter != open).then_some(open),
            _ => return letter.is_whitespace() || ";&|".contains(letter),
        }
        false
    };
    let words = script.split(&mut is_end).filter(|word| !word.is_empty() && *word != "\\\n");
    words.map(unquoted).collect()
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    /// `|` separates the words.
    fn found(command: &str) -> Vec<&str> {
        secret_places(&command.replace('|', "\0")).into_iter().map(|place| &command[place]).collect()
    }

    #[test]
    fn a_secret_is_found_in_each_form() {
        for command in [
            "t|--password|X",
            "t|-db-pass|X|tests",
            "t|--api-key=X",
            "java|-Ddb.password=X",
            "env|PGPASSWORD=X|t",
            "t|--env=API_TOKEN=X",
            "t|--options=--token X -v",
            "sh|-ec|PASSWORD=X t --fast",
            "sh|-c|cd a && t --secret 'X'; true",
            "sh|-c|bash -c \"t --password X\"",
            "t|postgres://ann:X@db/shop",
            "t|--index=https://X@example.test/simple",
            "t|https://X:x-oauth-basic@example.test",
            "t|https://example.test/?a=1&access_token=X&b=2",
            "t|ann:X@tcp(db)/shop",
            "t|Server=db;Pwd=X;Port=1",
            "t|host=db password=X port=1",
            r#"t|{"user": "ann", "password": "X"}"#,
            "python3|-c|connect(password = 'X')",
            "curl|-H|Authorization: Bearer X",
            "sh|-c|curl -H 'X-Api-Key: X' web",
            "curl|-u|ann:X",
            "mysql|-pX",
            "redis-cli|-a|X",
        ] {
            for secret in ["Blue-Horse7", "a1"] {
                let command = command.replace("X-Api", "x-Api").replace('X', secret);
                assert_eq!(found(&command), [secret], "{command}");
            }
        }
        assert_eq!(found("t|--password|$a b;c"), ["$a b;c"]);
        assert_eq!(found("t|ghp_aB3dE6gH9jK2mN5pQ8"), ["ghp_aB3dE6gH9jK2mN5pQ8"]);
    }

    #[test]
    fn settings_and_variables_are_no_secrets() {
        for command in [
            "cargo|test|-p|auth|auth::token::expires|--|--skip|password",
            "target/debug/deps/pool-0a1b2c3d4e5f6a7b|--seed=7",
            "pytest|-p|no:randomly|-k|token and not password|test_a.py::test_token",
            "t|--password-file|/run/db|--no-password|tests|--use-token=false|--max-tokens|100",
            "t|postgres://ann@db/shop|ssh://git@example.test/a|http://web:80/a|--user|1000:1000",
            "sh|-c|t --password \"$PASSWORD\" --token=$(cat file) pg://ann:${PW}@db",
            "t|--password|${PASSWORD}|-H|Authorization: Bearer ${TOKEN}",
        ] {
            assert_eq!(found(command), [""; 0], "{command}");
        }
    }

    #[test]
    fn any_text_gives_separate_places_within_its_words() {
        let mut random = Stream::derive(1, "commands");
        let pieces = [
            "\0", " ", "'", "\"", "\\", "=", ":", "@", "://", "--", "-c", "-u", "token", "é", "$", "Bearer ",
        ];
        for _ in 0..3_000 {
            let command = String::from_iter((0..12).map(|_| *random.pick(&pieces)));
            let places = secret_places(&command);
            assert!(places.is_sorted_by(|one, next| one.end <= next.start), "{command:?}");
            assert!(places.into_iter().all(|place| !command[place].contains(SEPARATOR)), "{command:?}");
        }
    }
}
