//! What the words of a name or a path say.

/// The words of a path or a name, in lower case: `userLogout` and `user-logout` have two.
pub fn words_of(text: &str) -> Vec<String> {
    let (mut spaced, mut follows_lower) = (String::new(), false);
    for letter in text.chars() {
        spaced.extend((follows_lower && letter.is_uppercase()).then_some(' '));
        spaced.push(if letter.is_alphanumeric() { letter.to_ascii_lowercase() } else { ' ' });
        follows_lower = letter.is_lowercase();
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

/// Whether `text` has one of the words in `list`, or its plural.
pub fn has_word(text: &str, list: &str) -> bool {
    let is_listed =
        |word: &String| list.split(' ').any(|known| word == known || word.strip_suffix('s') == Some(known));
    words_of(text).iter().any(is_listed)
}

/// What `work_pools` and `workPool`, or `categories` and `category`, have in common.
pub(crate) fn noun(name: &str) -> String {
    /// The endings of irregular plurals, each with that of its singular.
    const IRREGULAR: [(&str, &str); 14] = [
        ("children", "child"),
        ("people", "person"),
        ("men", "man"),
        ("mice", "mouse"),
        ("indices", "index"),
        ("vertices", "vertex"),
        ("matrices", "matrix"),
        ("criteria", "criterion"),
        ("media", "medium"),
        ("corpora", "corpus"),
        ("schemata", "schema"),
        ("elves", "elf"),
        ("knives", "knife"),
        ("zzes", "z"),
    ];
    let name = words_of(name).concat();
    let singular = IRREGULAR
        .iter()
        .find_map(|(plural, singular)| Some(format!("{}{singular}", name.strip_suffix(plural)?)));
    singular.unwrap_or(name).trim_end_matches(['s', 'e', 'i', 'y']).to_owned()
}

/// Whether a request for `path` may stop the server, remove data or end the session, whatever its method.
pub fn may_harm(path: &str) -> bool {
    const WORDS: &str = "logout logoff signout out delete remove destroy drop purge flush clear reset wipe truncate \
        shutdown quit quitquitquit exit stop kill crash abort panic restart reload drain disable pprof heapdump";
    has_word(path, WORDS)
}

/// Whether a field or a header with this name holds a secret.
pub fn is_secret(name: &str) -> bool {
    let is_key = has_word(name, "key") && !has_word(name, "idempotency") && name != "key";
    let parts = ["passw", "passphrase", "secret", "token", "apikey", "credential"];
    is_key
        || has_word(name, "pass pwd pin jwt auth authorization cookie")
        || parts.iter().any(|it| name.to_lowercase().contains(it))
}
