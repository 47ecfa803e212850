//! The title, links and forms of a page, and where a link leads.

use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};

use crate::plan::request::Field;

#[derive(Default)]
pub(crate) struct Html {
    pub(crate) links: Vec<String>,
    /// The link to the next page of a list.
    pub(crate) next: Option<String>,
    pub(crate) forms: Vec<Form>,
    /// Without scripts and styles.
    pub(crate) text: String,
}

#[derive(Default)]
pub(crate) struct Form {
    pub(crate) action: String,
    pub(crate) is_post: bool,
    pub(crate) is_multipart: bool,
    pub(crate) has_password: bool,
    /// Of all its controls.
    pub(crate) names: Vec<String>,
    /// What a browser sends if the user only presses the first button.
    pub(crate) fields: Vec<Field>,
    has_button: bool,
}

fn attribute(tag: &StartTag<()>, name: &str) -> Option<String> {
    tag.attributes.get(name.as_bytes()).map(|value| String::from_utf8_lossy(value).into_owned())
}

impl Html {
    pub(crate) fn parse(text: &str) -> Self {
        let (mut html, mut emitter) = (Self::default(), DefaultEmitter::default());
        emitter.naively_switch_states(true);
        let (mut form, mut open_tag) = (None::<Form>, Vec::new());
        for token in Tokenizer::new_with_emitter(text, emitter).flatten() {
            match token {
                Token::StartTag(tag) => {
                    match (&tag.name[..], &mut form) {
                        (b"a" | b"link", _) if attribute(&tag, "rel").is_some_and(|rel| rel == "next") => {
                            html.next = attribute(&tag, "href");
                        }
                        (b"a", _) => html.links.extend(attribute(&tag, "href")),
                        (b"form", None) => form = Some(Form::new(&tag)),
                        (b"input" | b"button" | b"select" | b"textarea", Some(form)) => {
                            form.add_control(&tag)
                        }
                        (b"option", Some(form)) => form.add_option(&tag),
                        _ => {}
                    }
                    open_tag = tag.name.to_vec();
                }
                Token::EndTag(tag) => {
                    html.forms.extend(form.take_if(|_| &tag.name[..] == b"form"));
                    open_tag.clear();
                }
                Token::String(text) => match (&open_tag[..], String::from_utf8_lossy(&text)) {
                    (b"script" | b"style", _) => {}
                    (b"textarea", text) => form.iter_mut().for_each(|form| form.set_last(&text, true)),
                    (_, text) => html.text.extend([&text, " "]),
                },
                _ => {}
            }
        }
        html.forms.extend(form);
        html
    }

    /// The form with the most of these fields, if it has any.
    pub(crate) fn form_with(&self, fields: &[Field]) -> Option<&Form> {
        let count = |form: &Form| fields.iter().filter(|field| form.names.contains(&field.name)).count();
        let best = self.forms.iter().rev().max_by_key(|form| (count(form), form.is_post))?;
        (count(best) > 0 || fields.is_empty()).then_some(best)
    }

    pub(crate) fn asks_for_password(&self) -> bool {
        self.forms.iter().any(|form| form.has_password)
    }
}

impl Form {
    fn new(tag: &StartTag<()>) -> Self {
        Self {
            action: attribute(tag, "action").unwrap_or_default(),
            is_post: attribute(tag, "method").is_some_and(|method| method.eq_ignore_ascii_case("post")),
            is_multipart: attribute(tag, "enctype").is_some_and(|name| name.starts_with("multipart")),
            ..Self::default()
        }
    }

    fn add_control(&mut self, tag: &StartTag<()>) {
        let usual = if &tag.name[..] == b"button" { "submit" } else { "text" };
        let kind = attribute(tag, "type").map_or(usual.to_owned(), |kind| kind.to_lowercase());
        self.has_password |= kind == "password";
        self.names.push(attribute(tag, "name").unwrap_or_default());
        let (is_sent, default) = match kind.as_str() {
            "submit" => (!std::mem::replace(&mut self.has_button, true), ""),
            "checkbox" | "radio" => (attribute(tag, "checked").is_some(), "on"),
            "button" | "reset" | "file" | "image" => (false, ""),
            _ => (&tag.name[..] != b"select", ""),
        };
        if let Some(name) = attribute(tag, "name").filter(|_| is_sent && attribute(tag, "disabled").is_none())
        {
            let value = attribute(tag, "value").unwrap_or_else(|| default.to_owned());
            self.fields.push(Field { name, value, file_name: None });
        }
    }

    fn add_option(&mut self, tag: &StartTag<()>) {
        self.set_last(&attribute(tag, "value").unwrap_or_default(), attribute(tag, "selected").is_some());
    }

    /// Gives the last control a value.
    fn set_last(&mut self, value: &str, replaces: bool) {
        let Some(name) = self.names.last().filter(|name| !name.is_empty()) else { return };
        match self.fields.last_mut().filter(|field| field.name == *name) {
            Some(field) if replaces => value.clone_into(&mut field.value),
            Some(_) => {}
            None => self.fields.push(Field { name: name.clone(), value: value.to_owned(), file_name: None }),
        }
    }
}

/// The host, if it names one, and the path of a `link` on the page at `from`. `None` for another scheme than `http`.
pub(crate) fn resolve<'a>(from: &str, link: &'a str) -> Option<(Option<&'a str>, String)> {
    let link = link.trim().split('#').next().unwrap_or_default();
    if let Some(rest) = link.strip_prefix("http://").or(link.strip_prefix("//")) {
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        return Some((Some(authority), format!("/{}", path.strip_prefix('/').unwrap_or(path))));
    }
    let (path, query) = link.split_at(link.find('?').unwrap_or(link.len()));
    let here = without_query(from);
    let joined = match path.split('/').next() {
        _ if link.is_empty() => return Some((None, from.to_owned())),
        _ if path.is_empty() => here.to_owned(),
        Some("") => path.to_owned(),
        Some(first) if first.contains(':') => return None,
        _ => format!("{}/{path}", here.rsplit_once('/').unwrap_or_default().0),
    };
    let mut segments = Vec::new();
    for segment in joined.split('/').skip(1) {
        match segment {
            "." => {}
            ".." => _ = segments.pop(),
            other => segments.push(other),
        }
    }
    segments.extend((joined.ends_with("/.") || joined.ends_with("/..")).then_some(""));
    Some((None, format!("/{}{query}", segments.join("/"))))
}

pub(crate) fn without_query(path: &str) -> &str {
    path.split(['?', ';']).next().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    /// The examples of RFC 3986, section 5.4.
    #[test]
    fn links_are_resolved_as_in_a_browser() {
        let pairs = "g /b/c/g,./g /b/c/g,g/ /b/c/g/,/g /g,?y /b/c/d?y,g?y#s /b/c/g?y,#s /b/c/d?q,. /b/c/,.. /b/,\
            ../g /b/g,../.. /,../../../g /g,g?y/../x /b/c/g?y/../x";
        for (link, path) in pairs.split(',').map(|pair| pair.split_once(' ').unwrap()) {
            assert_eq!(resolve("/b/c/d?q", link), Some((None, path.to_owned())), "{link}");
        }
        assert_eq!(resolve("/", "//g?y"), Some((Some("g"), "/?y".to_owned())));
        assert_eq!(resolve("/", "https://g/").or(resolve("/", "mailto:g")), None);
    }

    const PAGE: &str = "<form><input name=q></form><script>'<form>'</script><form method=POST action='/a?b&amp;c'>\
        <input type=hidden name=csrf value=7><input type=checkbox name=off><input type=checkbox name=on checked>\
        <select name=s><option value=1><option value=2 selected><option value=3></select>\
        <textarea name=t><b>é</textarea><button name=save value=1></button><input type=submit name=preview></form>";

    #[test]
    fn a_form_has_the_fields_that_a_browser_sends() {
        let html = Html::parse(PAGE);
        let form =
            html.form_with(&[Field { name: "t".into(), value: String::new(), file_name: None }]).unwrap();
        let fields: Vec<_> =
            form.fields.iter().map(|field| format!("{}={}", field.name, field.value)).collect();
        assert_eq!((&*form.action, &*fields.join(" ")), ("/a?b&c", "csrf=7 on=on s=2 t=<b>é save=1"));
    }

    #[test]
    fn any_page_and_link_is_read() {
        let mut random = Stream::derive(1, "pages");
        let pieces: Vec<_> =
            PAGE.split_inclusive(['>', ' ', '=', '/', '?']).chain(["..", "//", "#", ":"]).collect();
        for _ in 0..1_000 {
            let text: String = (0..random.below(30)).map(|_| *random.pick(&pieces)).collect();
            for form in Html::parse(&text).forms {
                assert!(form.fields.iter().all(|field| form.names.contains(&field.name)), "{text}");
            }
            assert!(resolve("/a", &text).is_none_or(|(_, path)| path.starts_with('/')), "{text}");
        }
    }
}
