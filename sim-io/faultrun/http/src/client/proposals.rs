//! The values that a user might enter in one control, judged by its type, its name and its bounds.

use super::form::{Control, Form, Kind};
use crate::openapi::{matches_whole, text_for_pattern};
use crate::plan::markers::{has_marker, marker};
use crate::plan::request::{MARKER, NUMBER, VALUE, codes, filled_json, text_of};
use crate::plan::{has_word, words_of};

/// It passes the usual rules for passwords.
const PASSWORD: &str = "Only-for-47-tests!";

/// Words in the name of a text field that stand for a type.
const KINDS: [(&str, Kind); 9] = [
    ("name title subject description note comment body message", Kind::Text),
    ("email mail emailaddress", Kind::Email),
    ("url uri website homepage link webhook endpoint", Kind::Url),
    ("phone tel telephone mobile fax", Kind::Phone),
    ("date birthday birthdate dob deadline due on at until", Kind::Date),
    ("color colour", Kind::Color),
    ("amount price quantity qty count number num total cost hour minute day age size weight", Kind::Number),
    ("limit position priority rating score seat stock point capacity credit bid id", Kind::Number),
    ("time", Kind::Time),
];
/// Words in the name of a field, and its values.
const SPECIAL: [(&str, &str); 10] = [
    ("tz timezone zone", "UTC|Europe/London"),
    ("timeout grace period interval second ttl duration", "3600|60|1"),
    ("cron schedule", "0 0 1 1 *"),
    ("locale language lang", "en|en-US"),
    ("currency", "USD|EUR"),
    ("country", "US|GB"),
    ("zip postcode postal zipcode", "{number}"),
    ("year", "2020|2036"),
    ("ip", "192.0.2.1"),
    ("domain host hostname", "{marker}.example.com"),
];

/// The type of a control, or that which the name or the value of a text field suggests.
pub(crate) fn kind_of(control: &Control) -> Kind {
    if !matches!(control.kind, Kind::Text | Kind::Hidden) {
        return control.kind;
    }
    let example = if control.is_empty() { &control.placeholder } else { control.value() };
    let name = control.short_name().trim_end_matches(|it: char| it.is_ascii_digit());

    match KINDS.iter().find(|(words, _)| has_word(name, words)) {
        _ if example.starts_with("http") => Kind::Url,
        Some((_, kind)) => *kind,
        None if example.contains('@') && !example.contains(' ') => Kind::Email,
        None if example.parse::<f64>().is_ok() => Kind::Number,
        None => Kind::Text,
    }
}

fn special(control: &Control) -> Option<&'static str> {
    SPECIAL.iter().find(|(words, _)| has_word(control.short_name(), words)).map(|(_, values)| *values)
}

/// Whether `control` seems to take any word.
pub(crate) fn is_free_text(control: &Control) -> bool {
    control.kind.is_typed()
        && matches!(kind_of(control), Kind::Text | Kind::TextArea)
        && special(control).is_none()
}

/// Whether the user must copy a word from the page, as to confirm a delete or to redeem a code.
pub(super) fn asks_for_copy(control: &Control) -> bool {
    let is_named =
        has_word(control.short_name(), "confirm confirmation verify verification coupon voucher promo")
            || has_word(&control.label, "confirm");
    control.kind == Kind::Text && is_free_text(control) && control.is_empty() && is_named
}

/// The likeliest first. Their number and order do not depend on `number`, which is that of the marker.
pub(super) fn for_control(form: &Form, control: &Control, number: u64) -> Vec<String> {
    let others =
        || control.options.iter().filter(|it| !it.is_empty() && !control.values.contains(it)).cloned();
    if !control.options.is_empty() {
        return others().take(2).chain(others().skip(2).last()).collect();
    }

    let usual = match kind_of(control) {
        Kind::Email => "{marker}@example.com|{marker}@mail.example.org",
        Kind::Url => "https://example.com/{marker}|{marker}|http://{marker}.example.com",
        Kind::Phone => "+120255{number}|20255{number}",
        Kind::Number => "1|2|10|100",
        Kind::Date if has_word(&control.name, "birth birthday birthdate dob") => "1990-01-01|01/01/1990",
        Kind::Date if has_word(&control.name, "end due until to out") => "2036-02-02|2020-02-02|02/02/2036",
        Kind::Date => "2036-01-01|2020-01-01|01/01/2036|2036-01-01 12:00",
        Kind::Time if has_word(&control.name, "end until to") => "13:00|2036-01-01 13:00",
        Kind::Time => "12:00|2036-01-01 12:00",
        Kind::DateTime if has_word(&control.name, "end until to") => "2036-01-01T13:00|2020-01-01T13:00",
        Kind::DateTime => "2036-01-01T12:00|2020-01-01T12:00",
        Kind::Month => "2036-01|2020-01",
        Kind::Color => "#336699|336699",
        Kind::Password => PASSWORD,
        Kind::Choice => "1",
        Kind::File => MARKER,
        _ => {
            "{marker}|{marker} is a text that was written for a test.|1|frq{~a4}|{~A3}|{marker}@example.com|\
            {marker}.example.com|https://example.com/{marker}"
        }
    };
    let own = special(control).filter(|_| !matches!(kind_of(control), Kind::Email | Kind::Url | Kind::Date));
    let mut templates =
        Vec::from_iter(own.into_iter().chain([usual]).flat_map(|it| it.split('|')).map(str::to_owned));
    templates.extend(control.pattern.as_ref().and_then(|it| text_for_pattern(&format!("^(?:{it})$"))));
    templates.extend(control.min.iter().chain(&control.max).cloned());

    let mut values = codes(number);
    values.insert(MARKER.to_owned(), marker(number).into());
    values.insert(VALUE.to_owned(), format!("{}text", marker(number)).into());
    values.insert(NUMBER.to_owned(), format!("{number:05}").into());
    let least = control.min_length.unwrap_or(0).min(1_000);
    let filled = |template: String| format!("{:x<least$}", text_of(&filled_json(&template.into(), &values)));

    let mut proposals = if asks_for_copy(control) { words_to_copy(form, control) } else { Vec::new() };
    proposals.extend(templates.into_iter().map(filled));
    proposals.retain(|value| fits(control, value) && value != control.value());
    proposals
}

/// Whether `value` has a format that the `message` of a refusal names.
pub(super) fn is_asked_for(value: &str, message: &str) -> bool {
    let words = match value {
        _ if value.contains('@') => "email mail",
        _ if value.starts_with("http") => "url uri",
        _ if value.ends_with(".com") => "domain hostname",
        _ if value.parse::<u64>().is_ok() && !has_word(message, "letter") => "number numeric integer",
        _ => return false,
    };
    has_word(message, words)
}

fn fits(control: &Control, value: &str) -> bool {
    // Dates and times are ordered as texts.
    let is_ordered = |low: &str, high: &str| match (low.parse::<f64>(), high.parse::<f64>()) {
        (Ok(low), Ok(high)) => low <= high,
        _ => low <= high,
    };
    control.max_length.is_none_or(|most| value.len() <= most)
        && control.min.as_ref().is_none_or(|min| is_ordered(min, value))
        && control.max.as_ref().is_none_or(|max| is_ordered(value, max))
        && control.pattern.as_ref().is_none_or(|pattern| matches_whole(pattern, value) != Some(false))
}

/// The words that stand out in the text of `form`. Those that follow "type" or "enter" come first.
fn words_to_copy(form: &Form, control: &Control) -> Vec<String> {
    const MOST: usize = 3;
    const QUOTES: [char; 8] = ['`', '"', '“', '”', '(', ')', '«', '»'];

    let lower = form.text.to_ascii_lowercase();
    let demand = ["type ", "enter "].iter().filter_map(|verb| lower.rfind(verb)).max().unwrap_or(0);
    let stands_out = |word: &&str| {
        let is_capitals = word.len() > 2 && word.to_uppercase() == *word && word.to_lowercase() != *word;
        has_marker(word) || word.contains('@') || is_capitals
    };

    let mut found = Vec::<String>::new();
    for text in [&form.text[demand..], &control.placeholder, &form.text] {
        let quoted = text.split(QUOTES).skip(1).step_by(2).filter(|it| (1..5).contains(&words_of(it).len()));
        let words = text.split_whitespace().map(|it| it.trim_matches(|it: char| !it.is_alphanumeric()));
        for word in quoted.chain(words.filter(stands_out)).map(|it| it.trim().to_owned()) {
            if found.len() < MOST && !found.contains(&word) {
                found.push(word);
            }
        }
    }
    found
}
