//! The formats of texts: proposals for each, and a check. An unknown format allows any text.

use std::net::{Ipv4Addr, Ipv6Addr};

use crate::plan::has_word;

/// The format that the `name` of a property suggests.
pub(super) fn of_name(name: &str, has_pattern: bool) -> &'static str {
    if has_word(name, "email mail") {
        "email"
    } else if has_word(name, "uri url website homepage") {
        "uri"
    } else if is_password(name) {
        "strong password"
    } else if has_pattern && has_word(name, "date birthday dob") {
        "date"
    } else {
        ""
    }
}

pub(super) fn is_password(name: &str) -> bool {
    name.to_lowercase().contains("passw")
}

/// Whether an example of the document is better than our proposals, since servers differ in the forms that they take.
pub(super) fn prefers_example(format: &str) -> bool {
    ["time", "duration", "decimal", "int64"].contains(&format)
}

/// Texts with `format` for the property `name`, the most usual first.
pub(super) fn proposals(format: &str, name: &str) -> Vec<String> {
    let forms = match if format.starts_with("timestamp") { "date-time" } else { format } {
        // The second has no letters, so it suits either case.
        "uuid" | "uuid4" | "guid" => "{uuid} 10000000-0000-4000-8000-0000000{number}",
        "date" => "YEAR-01-01 YEAR0101 01/01/YEAR 01-01-YEAR 01.01.YEAR YEAR-01-01T00:00:00Z",
        "date-time" => {
            "YEAR-01-01T00:00:00Z YEAR-01-01T00:00:00.000Z YEAR-01-01T00:00:00+00:00 \
             YEAR-01-01T00:00:00.000+00:00 YEAR-01-01T00:00:00.000000Z YEAR-01-01T00:00:00"
        }
        "time" => "12:00:00Z 12:00:00+00:00 12:00:00 12:00",
        "duration" => "P1D PT24H",
        "decimal" | "int64" | "uint64" | "int32" | "double" | "float" => "1 1.00",
        // These addresses are reserved for examples.
        "ipv4" | "ip" | "ipvanyaddress" => "192.0.2.1{~02}",
        "ipv6" => "2001:db8::1{~02} 2001:0db8:0000:0000:0000:0000:0000:{~04}",
        "hostname" | "idn-hostname" => "{marker}.example.com {marker}.test",
        "json-pointer" => "/{marker}",
        "relative-json-pointer" => "0/{marker}",
        "email" | "idn-email" => "{marker}@example.com {marker}@a.test {~a4}@example.com {~a3}@a.test",
        "uri" | "url" | "iri" => {
            "http://example.com/{marker} https://example.com/{marker} https://{marker}.example.com http://{~a3}.test"
        }
        "strong password" => "Only-for-7-tests Only4Tests!@ Only4Te! Only4Tests",
        _ => return Vec::new(),
    };

    // An item must not expire in a run.
    let year =
        if has_word(name, "birth birthday dob") { 1990 } else { 2036 + u32::from(has_word(name, "end")) };
    forms.split(' ').map(|form| form.replace("YEAR", &year.to_string())).collect()
}

pub(super) fn allows(format: &str, text: &str) -> bool {
    match format {
        "uuid" => {
            let has_lengths = text.split('-').map(str::len).eq([8, 4, 4, 4, 12]);
            has_lengths && text.chars().all(|it| it == '-' || it.is_ascii_hexdigit())
        }
        "date" => is_date(text),
        "date-time" => text.split_once('T').is_some_and(|(date, time)| is_date(date) && is_time(time)),
        // Most servers take a time of day without the zone that the standard demands.
        "time" => is_time(text) || is_time(&format!("{text}Z")),
        "duration" => text.starts_with('P'),
        "ipv4" => text.parse::<Ipv4Addr>().is_ok(),
        "ipv6" => text.parse::<Ipv6Addr>().is_ok(),
        "hostname" => is_host(text),
        "email" => text.split_once('@').is_some_and(|(user, host)| is_word(user, "._+-") && is_host(host)),
        "uri" | "url" => text.split_once(':').is_some_and(|(scheme, rest)| {
            is_word(scheme, "+.-") && allows("uri-reference", rest.trim_start_matches('/'))
        }),
        "uri-reference" => is_word(text, "-._~:/?#@!$&'()*+,;=%"),
        "json-pointer" => text.starts_with('/'),
        "byte" => text.len().is_multiple_of(4) && is_word(text.trim_end_matches('='), "+/"),
        _ => true,
    }
}

fn is_word(text: &str, signs: &str) -> bool {
    !text.is_empty() && text.chars().all(|it| it.is_ascii_alphanumeric() || signs.contains(it))
}

fn is_host(text: &str) -> bool {
    text.trim_end_matches('.').split('.').all(|label| is_word(label, "-") && label.len() < 64)
}

/// Whether `text` consists of one number for each of the `ranges`, with as many digits as its ends have.
fn has_numbers(text: &str, separator: char, ranges: &[[&str; 2]]) -> bool {
    let fits = |(part, [least, most]): (&str, &[&str; 2])| {
        part.len() == most.len() && part.parse::<u16>().is_ok() && (*least..=*most).contains(&part)
    };
    text.split(separator).count() == ranges.len() && text.split(separator).zip(ranges).all(fits)
}

fn is_date(text: &str) -> bool {
    has_numbers(text, '-', &[["0001", "9999"], ["01", "12"], ["01", "31"]])
}

fn is_time(text: &str) -> bool {
    const CLOCK: [[&str; 2]; 3] = [["00", "23"], ["00", "59"], ["00", "59"]];
    let Some((time, offset)) = text.split_once(['Z', '+', '-']) else { return false };

    let has_zone = text.ends_with('Z') || has_numbers(offset, ':', &CLOCK[..2]);
    has_zone && has_numbers(time.split('.').next().unwrap_or_default(), ':', &CLOCK)
}
