//! The words of a message that are the same each time it is printed.

const DATES: &str =
    "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec Mon Tue Wed Thu Fri Sat Sun UTC GMT AM PM";
/// A short number after one of these words is a code, and no value.
const BEFORE_CODES: &str = "errno error code status sqlstate http signal";
const LONGEST_CODE: usize = 5;
/// Shorter words may look random by chance.
const SHORTEST_ID: usize = 6;

/// Without numbers, times, addresses, hashes and ids. Error codes and the names of exceptions stay.
pub(super) fn without_values(text: &str) -> Vec<&str> {
    let (mut words, mut previous) = (Vec::new(), "");
    for token in text.split([' ', '=']) {
        let bare = token.trim_matches(|c: char| !c.is_alphanumeric());
        // After `ERROR:` or `[error]`, which are levels, a number is a count or a process id.
        let key = previous.trim_start_matches(['[', '(']);
        let is_code = key != "ERROR" && is_among(key, BEFORE_CODES) || is_among(key, "code: errno: status:");
        let is_short = (1..=LONGEST_CODE).contains(&bare.len()) && bare.chars().all(char::is_alphanumeric);
        // Only their lines tell such panics apart.
        let is_place = previous == "at" && bare.contains(".rs:") && text.contains("`Option::unwrap()`");
        if is_code && is_short || is_place {
            words.push(bare);
        } else {
            let names = token.split(|c: char| !c.is_alphanumeric() && !"-_".contains(c));
            names.for_each(|name| add_name(name.trim_matches(['-', '_']), &mut words));
        }
        previous = token;
    }
    // Lists differ in length.
    words.dedup();
    words
}

fn add_name<'a>(name: &'a str, words: &mut Vec<&'a str>) {
    let is_temporary = name.starts_with("tmp") && name.len() > SHORTEST_ID;
    if name.is_empty() || is_temporary || DATES.split(' ').any(|date| date == name) {
        return;
    }
    let is_code = name.strip_prefix('E').is_some_and(|code| code.parse::<u16>().is_ok());
    if is_code || is_exception(name) || !name.contains(char::is_numeric) && !looks_random(name) {
        return words.push(name);
    }
    // `orders` of `orders-17`, and nothing of a UUID.
    let is_word = |part: &&str| part.chars().all(char::is_lowercase) && !is_hexadecimal(part);
    words.extend(name.split(['-', '_']).take_while(is_word));
}

fn is_hexadecimal(text: &str) -> bool {
    text.chars().all(|c| c.is_ascii_hexdigit())
}

/// Random letters change their case more often than a name in camel case does.
fn looks_random(name: &str) -> bool {
    let capitals = name.chars().skip(1).filter(char::is_ascii_uppercase).count();
    let is_mixed = name.contains(char::is_lowercase) && capitals * 4 > name.len();
    name.len() >= SHORTEST_ID && (is_mixed || is_hexadecimal(name))
}

pub(super) fn is_exception(name: &str) -> bool {
    name.ends_with("Error") || name.ends_with("Exception")
}

/// Whether `word` is in a list with spaces, in any case.
pub(super) fn is_among(word: &str, list: &str) -> bool {
    list.split(' ').any(|listed| listed.eq_ignore_ascii_case(word))
}
