//! Finds a secret whose middle or end a test runner has left out, as in `Zebra8fK...on77` or `Zebra8fK[37 chars]on77`.

/// A shorter beginning gives little away, and can be an ordinary word.
const SHORTEST_BEGINNING: usize = 8;

/// The length of such a form of `secret` at the start of `text`.
pub(super) fn length_in(text: &[u8], secret: &[u8]) -> Option<usize> {
    let beginning = text.iter().zip(secret).take_while(|(shown, real)| shown == real).count();
    if beginning < SHORTEST_BEGINNING {
        return None;
    }

    let rest = after_omission(&text[beginning..])?;
    let end = (beginning..=secret.len()).map(|from| &secret[from..]).find(|end| rest.starts_with(end))?;
    Some(text.len() - rest.len() + end.len())
}

fn after_omission(text: &[u8]) -> Option<&[u8]> {
    if let Some(count) = text.strip_prefix(b"[") {
        let digits = count.iter().take_while(|byte| byte.is_ascii_digit()).count();
        return count[digits..].strip_prefix(b" chars]");
    }
    text.strip_prefix(b"...").or_else(|| text.strip_prefix("…".as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::super::Secrets;

    #[test]
    fn both_ends_of_a_shortened_secret_are_masked() {
        let secrets = Secrets::new(vec!["Zebra8fK2mQ9xL4vB7nLion77".to_owned()]);
        for shown in ["'Zebra8fK2...ion77'", "'Zebra8fK2m[11 chars]on77'", "'Zebra8fK…'"] {
            assert_eq!(secrets.masked(shown), "'***'");
        }
        assert_eq!(secrets.masked("Zebra... Zebra8fK2x"), "Zebra... Zebra8fK2x");
    }
}
