//! Tells secrets by their names and their forms.

/// Endings of the name of a secret, as in `PGPASSWORD`.
const ENDINGS: &str =
    "password passwd pass passphrase _pwd _pw secret token apikey api_key access_key private_key secret_key";
/// With one of these words anywhere in its name, a variable may also be a setting, as in `TOKEN_TTL`.
const HINTS: &str = "password pass pwd secret secrets token tokens key keys auth authorization bearer credential credentials creds pat salt cookie";
/// Last words of the names of variables that identify something, and of other settings.
const NAMES: &str = "user username name db database host hostname";
const SETTINGS: &str = "file path dir method mode type algorithm prefix header version tag image";
/// The form of a name that the other functions take.
pub(super) fn normalised(name: &str) -> String {
    name.to_lowercase().replace(['-', '.'], "_")
}

fn last_word(name: &str) -> &str {
    name.rsplit('_').next().unwrap_or_default()
}

pub(super) fn is_identifier(name: &str) -> bool {
    is_in(NAMES, last_word(name))
}

pub(super) fn is_setting(name: &str) -> bool {
    is_in(SETTINGS, last_word(name))
}

/// Whether any value with this name is a secret.
pub(super) fn is_secret_name(name: &str) -> bool {
    is_in("pw pin passcode", name) || ENDINGS.split(' ').any(|ending| name.ends_with(ending))
}

/// Whether the name and the value together suggest a secret.
pub(super) fn is_hinted_key(name: &str, value: &str) -> bool {
    let is_hinted = name.split('_').any(|word| is_in(HINTS, word));
    is_hinted && !is_identifier(name) && !is_setting(name) && may_be_key(value)
}

/// Of `user:password@host`. An image with a digest and Kafka's `1@a:9093,2@b:9093` have that form, too.
pub(super) fn password_of_address(text: &str) -> Option<&str> {
    let (login, host) = text.rsplit_once('@')?;
    let (user, password) = login.split_once(':')?;
    let is_list = user.contains('@') && password.contains(',');
    (!is_list && !host.starts_with("sha256:")).then_some(password)
}

pub(super) fn is_in(list: &str, word: &str) -> bool {
    list.split(' ').any(|known| known == word)
}

/// False for a number, a word, a path and a URL.
fn may_be_key(value: &str) -> bool {
    let is_word = value.len() < 12 && value.chars().all(char::is_alphabetic);
    let is_place = value.starts_with(['/', '.']) && !looks_random(value) || value.contains("://");
    value.len() >= 8 && value.parse::<u64>().is_err() && !is_word && !is_place
}

/// Names such as `e2e-tests-database` and `release-2024-01` have fewer digits, or have them apart from their letters.
pub(super) fn looks_random(text: &str) -> bool {
    let is_mixed =
        |pair: &&[u8]| pair.iter().any(u8::is_ascii_digit) && pair.iter().any(u8::is_ascii_alphabetic);
    let changes = text.as_bytes().windows(2).filter(is_mixed).count();
    text.len() >= 12 && text.bytes().filter(u8::is_ascii_digit).count() >= 3 && changes >= 2
}
