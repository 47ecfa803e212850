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
