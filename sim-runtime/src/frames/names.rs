//! The name of a function without its type arguments.
//!
//! rustc writes the arguments of each instance into its symbol. They can have thousands of characters, and they name other crates
//! than that of the function, so a search in the whole name would mistake whose code it is.

/// The name of the function that drops a value, before its type.
pub const DROP: &str = "core::ptr::drop_in_place";
const DROP_OF_COMPILER: &str = "core::ptr::drop_glue::";

/// | as demangled | result |
/// |---|---|
/// | `<a::B<u8>>::get::<u8>::{closure#0}` | `a::B::get::{{closure}}` |
/// | `<a::B<u8> as c::D<u8>>::get` | `<a::B as c::D>::get` |
/// | `<a::get::{closure#0} as c::D>::call` | `c::D::call`, since no code can name that type |
/// | `core::ptr::drop_glue::<a::B<u8>>` | `core::ptr::drop_in_place<a::B<u8>>` |
///
/// A name without a path stays. Line tables have those, as in `poll<a::get::{async_fn_env#0}>`, and only their arguments tell more.
pub fn plain_name(function: &str) -> String {
    if let Some(of_type) = function.strip_prefix(DROP_OF_COMPILER) {
        return format!("{DROP}{of_type}");
    }
    let bare = without_arguments(function);
    if function.starts_with(DROP) || !bare.contains("::") {
        return function.to_owned();
    }

    let (mut name, rest) = match bare.strip_prefix('<').and_then(|inner| inner.rsplit_once(">::")) {
        Some((owner, method)) => (of_owner(owner), method),
        None => (String::new(), &*bare),
    };
    for part in rest.split("::").filter(|part| !part.starts_with("{shim:")) {
        if !name.is_empty() {
            name.push_str("::");
        }
        name.push_str(if part.starts_with("{closure") { "{{closure}}" } else { part });
    }
    name
}

/// `owner` is `Type` or `Type as Trait`.
fn of_owner(owner: &str) -> String {
    match owner.rsplit_once(" as ") {
        Some((of_type, of_trait)) if of_type.ends_with('}') => of_trait.to_owned(),
        None if owner.starts_with(char::is_alphabetic) && !owner.contains(' ') => owner.to_owned(),
        _ => format!("<{owner}>"),
    }
}

/// Removes the angle brackets that follow a name, with their contents.
fn without_arguments(function: &str) -> String {
    let mut bare = String::new();
    let (mut depth, mut previous) = (0_usize, ' ');
    for letter in function.chars() {
        let follows_name = previous.is_alphanumeric() || matches!(previous, '_' | ':');
        match letter {
            '<' if depth > 0 => depth += 1,
            '<' if follows_name => {
                bare.truncate(bare.trim_end_matches("::").len());
                depth = 1;
            }
            '>' if depth > 0 && previous != '-' => depth -= 1,
            _ if depth == 0 => bare.push(letter),
            _ => {}
        }
        previous = letter;
    }
    bare
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Stream;

    #[test]
    fn a_name_has_only_the_path_of_its_function() {
        for (function, expected) in [
            ("<a::B<u8>>::get::<fn() -> c::D<u8>>::{closure#1}", "a::B::get::{{closure}}"),
            ("a::get::<sim_runtime::executor::Task>", "a::get"),
            ("<a::B<<u8 as e::F>::G> as c::D<u8>>::get::{closure#0}", "<a::B as c::D>::get::{{closure}}"),
            ("<a::get::<u8>::{closure#0} as c::D<()>>::call::{shim:vtable#0}", "c::D::call"),
            ("<&mut a::B<u8> as c::D>::get", "<&mut a::B as c::D>::get"),
            ("<[a::B<u8>]>::len", "<[a::B]>::len"),
            ("core::ptr::drop_glue::<a::B<u8>>", "core::ptr::drop_in_place<a::B<u8>>"),
            ("a::B<K,V>::get::{{closure}}", "a::B::get::{{closure}}"),
        ] {
            assert_eq!(plain_name(function), expected);
            assert_eq!(plain_name(expected), expected);
        }
        for function in ["poll<a::get::{async_fn_env#0}>", "{closure#0}", "<unknown>", "start_thread", ""] {
            assert_eq!(plain_name(function), function);
        }
    }

    #[test]
    fn any_text_has_a_name() {
        let parts = ["<", ">", "::", " as ", "->", "é", "a", "{closure#0}", "{shim:", DROP_OF_COMPILER];
        let mut stream = Stream::derive(1, "names");
        for len in (0..12).cycle().take(5_000) {
            let text = String::from_iter((0..len).map(|_| *stream.pick(&parts)));
            assert!(plain_name(&text).len() <= 2 * text.len(), "{text}");
        }
    }
}
