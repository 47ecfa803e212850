//! What Compose makes of a scalar without quotes: its YAML parser reads a boolean, number or date, and Go prints it again.

/// `None` if the scalar is text.
pub(crate) fn reprinted(text: &str) -> Option<String> {
    match text {
        "true" | "True" | "TRUE" | "false" | "False" | "FALSE" => Some(text.to_lowercase()),
        "-0" => None,
        _ if text.starts_with('.') && !has_underscores_between_digits(text) => None,
        _ if text.starts_with(|first: char| first.is_ascii_digit() || "+-.".contains(first)) => {
            let number = text.replace('_', "");
            timestamp(text).or_else(|| integer(&number)).or_else(|| float(&number))
        }
        _ => None,
    }
}

fn has_underscores_between_digits(text: &str) -> bool {
    let is_digit = |next: char| next.is_ascii_digit();
    text.match_indices('_')
        .all(|(at, _)| text[..at].ends_with(is_digit) && text[at + 1..].starts_with(is_digit))
}

fn integer(text: &str) -> Option<String> {
    let unsigned = text.trim_prefix(['+', '-']).to_lowercase();
    let prefixes = [("0x", 16), ("0o", 8), ("0b", 2), ("0", 8), ("", 10)];
    let (digits, radix) =
        prefixes.into_iter().find_map(|(prefix, radix)| Some((unsigned.strip_prefix(prefix)?, radix)))?;
    let size = match digits {
        "" if unsigned == "0" => 0,
        _ if digits.starts_with('+') => return None,
        _ => i128::from(u64::from_str_radix(digits, radix).ok()?),
    };
    let value = if text.starts_with('-') { -size } else { size };
    (i64::try_from(value).is_ok() || !text.starts_with(['+', '-'])).then(|| value.to_string())
}

/// The shortest digits that identify the number. Reading and printing them is exact, and so the same on every machine.
fn float(text: &str) -> Option<String> {
    let value = text.parse::<f64>().ok().filter(|value| value.is_finite())?;
    let scientific = format!("{value:e}");
    let (digits, exponent) = scientific.split_once('e')?;
    Some(match exponent.parse::<i32>().ok()? {
        -4..6 => value.to_string(),
        exponent => format!("{digits}e{exponent:+03}"),
    })
}

/// `2024-2-29`, `2024-02-29 10:00:00.5` or `2024-02-29T10:00:00+02:00`.
fn timestamp(text: &str) -> Option<String> {
    let (date, rest) = text.split_at(text.find(['T', 't', ' ']).unwrap_or(text.len()));
    let [year, month, day] = numbers(date, '-', [4..=4, 1..=2, 1..=2])?;
    let (time, zone) = match rest.split_at_checked(1) {
        None => ("0:0:0", "Z"),
        Some((" ", time)) => (time.trim_start_matches(' '), "Z"),
        Some((_, time)) => time.split_at(time.find(['Z', '+', '-'])?),
    };
    let (time, fraction) = time.split_once(['.', ',']).unwrap_or((time, "0"));
    let [hour, minute, second] = numbers(time, ':', [1..=2, 1..=2, 1..=2])?;
    let zone = match zone.split_at(1) {
        ("Z", "") => None,
        ("Z", _) => return None,
        (sign, offset) => match numbers(offset, ':', [2..=2, 2..=2])? {
            [0, 0] => None,
            [hours, minutes] => Some(format!("{sign}{hours:02}{minutes:02}")),
        },
    };
    let zone = zone.map_or("+0000 UTC".to_owned(), |offset| format!("{offset} {offset}"));
    if !is_day(year, month, day) || hour > 23 || minute > 59 || second > 59 || !is_number(fraction) {
        return None;
    }
    let fraction = format!(".{fraction:.9}");
    let fraction = fraction.trim_end_matches('0').trim_end_matches('.');
    Some(format!("{year:04}-{month:02}-{day:02} {hour:02}:{minute:02}:{second:02}{fraction} {zone}"))
}

fn numbers<const N: usize>(
    text: &str,
    separator: char,
    lengths: [std::ops::RangeInclusive<usize>; N],
) -> Option<[u32; N]> {
    let (mut parts, mut numbers) = (text.split(separator), [0; N]);
    for (number, length) in numbers.iter_mut().zip(lengths) {
        *number =
            parts.next().filter(|part| is_number(part) && length.contains(&part.len()))?.parse().ok()?;
    }
    parts.next().is_none().then_some(numbers)
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

pub(crate) fn is_day(year: u32, month: u32, day: u32) -> bool {
    let (Ok(year), Ok(month), Ok(day)) = (year.try_into(), month.try_into(), day.try_into()) else {
        return false;
    };
    jiff::civil::Date::new(year, month, day).is_ok()
}

#[cfg(test)]
mod tests {
    use super::reprinted;

    #[test]
    fn scalars_are_printed_as_by_compose() {
        let pairs = "True=true 3.0=3 3.10=3.1 007=7 0700=448 0080=80 -0x1F=-31 0o17=15 0b11=3 1_000=1000 +5=5 .5=0.5 .1_2=0.12 5.=5 1e3=1000 \
            100000.0=100000 1000000.0=1e+06 1234567.5=1.2345675e+06 0.0001=0.0001 0.00001=1e-05 -0.0=-0 00=0 \
            18446744073709551615=18446744073709551615 99999999999999999999=1e+20 -9223372036854775809=-9.223372036854776e+18";
        for (written, read) in pairs.split(' ').map(|pair| pair.split_once('=').unwrap()) {
            assert_eq!(reprinted(written).as_deref(), Some(read), "{written}");
        }
        for (written, read) in [
            ("2024-2-29", "2024-02-29 00:00:00 +0000 UTC"),
            ("2024-02-03 10:00:00", "2024-02-03 10:00:00 +0000 UTC"),
            ("2024-02-29t10:00:00.50+02:00", "2024-02-29 10:00:00.5 +0200 +0200"),
        ] {
            assert_eq!(reprinted(written).as_deref(), Some(read));
        }
        for text in "yes Off tRUE 1:30 1.0.0 1e 1e400 _1 ._5 .9_ .1__2 0x 0b-1 -inf +nan 2023-02-29 2024-02-29T10:00:00"
            .split(' ')
        {
            assert_eq!(reprinted(text), None, "{text}");
        }
    }
}
