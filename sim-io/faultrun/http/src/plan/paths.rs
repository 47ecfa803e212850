//! Compares the paths of two installations, whose random ids differ.

const SEPARATORS: [char; 5] = ['/', '?', '&', '=', ';'];
/// Stands for a random id.
const ANY: &str = "*";

/// A UUID, a hash or a token. A slug has words, and few changes between letters and digits.
fn is_random(part: &str) -> bool {
    let class = |byte: &u8| (byte.is_ascii_digit(), byte.is_ascii_uppercase());
    let runs = part.as_bytes().chunk_by(|one, next| class(one) == class(next)).count();
    let is_hex = part.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    part.len() >= 8 && (is_hex || runs * 3 > part.len() + 3)
}

pub(crate) fn has_random_id(path: &str) -> bool {
    path.split(SEPARATORS).any(is_random)
}

/// A pattern for [`matches()`], with `*` for each random id.
pub(crate) fn pattern_of(path: &str) -> String {
    let masked = |piece: &str| match piece.trim_end_matches(SEPARATORS) {
        part if is_random(part) => piece.replace(part, ANY),
        _ => piece.to_owned(),
    };
    path.split_inclusive(SEPARATORS).map(masked).collect()
}

pub(crate) fn matches(pattern: &str, path: &str) -> bool {
    let [expected, parts] = [pattern, path].map(|text| Vec::from_iter(text.split(SEPARATORS)));
    expected.len() == parts.len() && expected.iter().zip(parts).all(|(it, part)| *it == ANY || *it == part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_random_ids_may_differ() {
        let pattern = pattern_of("/projects/0b7e52c1-77aa/first-steps-2?key=aZ3kQ9xLw2");
        assert_eq!(pattern, "/projects/*/first-steps-2?key=*");
        assert!(matches(&pattern, "/projects/7/first-steps-2?key=b"));
        assert!(!matches(&pattern, "/projects/7/first-steps-3?key=b"));
        assert!(!matches(&pattern, "/projects/7"));
    }
}
