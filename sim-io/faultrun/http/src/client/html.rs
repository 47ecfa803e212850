//! The title, links and forms of a page, and where a link leads.

use super::controls::{Reader, is_about_error, method_of_link};
use super::form::Form;
use super::markup::Markup;
use super::scripts::is_plain_link;
use crate::plan::request::Field;
use crate::plan::words_of;

#[derive(Default)]
pub(crate) struct Html {
    pub(crate) links: Vec<String>,
    /// The text of each of the `links`.
    pub(crate) link_texts: Vec<String>,
    /// Those of the `links` that a script may load in another way.
    pub(crate) scripted_links: Vec<String>,
    /// The link to the next page of a list.
    pub(crate) next: Option<String>,
    /// What scripts and frames load, and where forms lead that only open a page.
    pub(crate) parts: Vec<String>,
    pub(crate) forms: Vec<Form>,
    /// The links and buttons that scripts send like forms.
    pub(crate) actions: Vec<Form>,
    /// Without scripts and styles.
    pub(crate) text: String,
    /// The parts of that text which are marked as errors.
    pub(crate) errors: String,
}

impl Html {
    pub(crate) fn parse(text: &str) -> Self {
        let markup = Markup::parse(text);
        let reader = Reader::new(&markup);
        let mut html = Self { forms: reader.forms(), ..Self::default() };

        for (position, element) in markup.elements.iter().enumerate() {
            let owned = |name| element.get(name).map(str::to_owned);
            match element.name() {
                "a" | "link" if element.text("rel") == "next" => html.next = owned("href"),
                "a" if element.has("href") && method_of_link(element).is_none() => {
                    html.links.extend(owned("href"));
                    html.link_texts.push(markup.text_of(element));
                    html.scripted_links.extend(owned("href").filter(|_| !is_plain_link(element)));
                }
                "turbo-frame" | "iframe" | "frame" => html.parts.extend(owned("src")),
                _ => {}
            }
            html.parts.extend(owned("hx-get").or_else(|| owned("data-href")));
            html.actions.extend(reader.action(position));
            if is_about_error(element) {
                html.errors.extend([&markup.text_of(element), " "]);
            }
        }

        let openers = html.forms.iter().filter(|form| !form.is_post && form.fields().is_empty());
        html.parts.extend(openers.map(|form| form.action.clone()));
        Self { text: markup.text, ..html }
    }

    /// The form with the most of these fields, if it has any.
    pub(crate) fn form_with(&self, fields: &[Field]) -> Option<&Form> {
        self.form_near(fields, None)
    }

    /// The same, but of equally good forms it takes the one at `position`.
    pub(crate) fn form_near(&self, fields: &[Field], position: Option<usize>) -> Option<&Form> {
        let count = |form: &Form| fields.iter().filter(|field| form.names.contains(&field.name)).count();
        let forms = self.forms.iter().enumerate().rev();
        let (_, best) = forms.max_by_key(|(at, form)| (count(form), form.is_post, position == Some(*at)))?;
        (count(best) > 0 || fields.is_empty()).then_some(best)
    }

    pub(crate) fn offers_logout(&self) -> bool {
        let actions = self.forms.iter().chain(&self.actions).map(|form| &form.action);
        self.links.iter().chain(&self.link_texts).chain(actions).any(|text| is_logout(text))
    }

    pub(crate) fn asks_for_password(&self) -> bool {
        self.forms.iter().any(|form| form.has_password)
    }
}

/// Whether a link with this path or text ends the session.
pub(crate) fn is_logout(text: &str) -> bool {
    let words = words_of(text);
    let mut phrases = words.windows(1).chain(words.windows(2)).map(<[String]>::concat);
    phrases.any(|it| ["logout", "logoff", "signout"].contains(&it.as_str()))
}

/// The host, if it names one, and the path of a `link` on the page at `from`. `None` for another scheme than `http`.
pub(crate) fn resolve<'a>(from: &str, link: &'a str) -> Option<(Option<&'a str>, String)> {
    let link = link.trim().split('#').next().unwrap_or_default();
    if let Some(rest) = link.strip_prefix("http://").or(link.strip_prefix("//")) {
        let (authority, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        return Some((Some(authority), format!("/{}", path.trim_prefix('/'))));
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
            form.fields().iter().map(|field| format!("{}={}", field.name, field.value)).collect();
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
                assert!(form.fields().iter().all(|field| form.names.contains(&field.name)), "{text}");
            }
            assert!(resolve("/a", &text).is_none_or(|(_, path)| path.starts_with('/')), "{text}");
        }
    }
}
