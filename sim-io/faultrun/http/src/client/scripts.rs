//! Looks for signs that a script takes part in a request. The client runs none, so a browser may then send another request.

use super::form::Scripting;
use super::markup::{Element, Markup};

/// The beginnings of the attributes by which libraries attach behaviour.
const HOOKS: [&str; 11] =
    ["on", "@", "x-", "v-", "ng-", "hx-", "wire:", "phx-", "data-controller", "data-action", "data-remote"];
/// A script with one of these reaches forms without naming them.
const ABOUT_FORMS: [&str; 5] = ["submit", "formdata", ".forms", "'form", "\"form"];

/// For the form at `position`.
pub(super) fn scripting_of(markup: &Markup, position: usize) -> Scripting {
    let form = &markup.elements[position];
    let own = || markup.elements.iter().filter(|it| it.form == Some(position));
    if own().any(|it| it.is_custom_control() || has_hook(it)) {
        return Scripting::Likely;
    }

    let is_code = |it: &&Element| it.name() == "script" && !it.text("type").contains("json");
    let scripts = Vec::from_iter(markup.elements.iter().filter(is_code));
    let names = own().map(|it| it.text("id")).chain([form.text("name"), form.text("action")]);
    let names = Vec::from_iter(names.filter(|it| it.len() > 1).chain(ABOUT_FORMS).map(str::to_lowercase));
    let concerns_form = |script: &&Element| {
        let code = script.content.to_lowercase();
        names.iter().any(|name| code.contains(name))
    };

    match &scripts[..] {
        [] => Scripting::Absent,
        _ if scripts.iter().any(concerns_form) => Scripting::Likely,
        _ => Scripting::Possible,
    }
}

/// Whether a click on `link` loads just its address.
pub(super) fn is_plain_link(link: &Element) -> bool {
    let is_template = link.text("href").contains(['{', '$']) || link.text("href").contains("__");
    !is_template && !has_hook(link) && link.attributes().all(|(name, _)| !name.starts_with("data-"))
}

fn has_hook(element: &Element) -> bool {
    element.attributes().any(|(name, code)| {
        let only_asks = code.trim_start_matches("return ").starts_with("confirm(");
        !only_asks && HOOKS.iter().any(|hook| name.starts_with(hook))
    })
}
