//! A page as a list of elements with their attributes and texts. It is no exact tree: end tags are often missing or surplus.

use std::ops::Range;

use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};

use crate::plan::has_word;

const WITHOUT_CONTENT: &str = "area base br col embed hr img input link meta source track wbr";
/// A start tag of one of these ends the previous element of its name.
const NEVER_NESTED: [&str; 6] = ["option", "li", "p", "td", "tr", "a"];
/// It bounds the work for each end tag.
const MOST_LEVELS: usize = 128;

#[derive(Default)]
pub(super) struct Markup {
    /// In the order of their start tags.
    pub(super) elements: Vec<Element>,
    /// Without scripts, styles and the contents of text areas.
    pub(super) text: String,
}

pub(super) struct Element {
    tag: StartTag<()>,
    parent: Option<usize>,
    /// The position of the form that was open at its start.
    pub(super) form: Option<usize>,
    /// Its part of the text of the page.
    pub(super) span: Range<usize>,
    /// The content of a text area or a script.
    pub(super) content: String,
}

impl Element {
    pub(super) fn name(&self) -> &str {
        str::from_utf8(&self.tag.name).unwrap_or_default()
    }

    pub(super) fn is_custom(&self) -> bool {
        self.tag.name.contains(&b'-')
    }

    /// Whether it is a custom element that may take part in a request, unlike an icon.
    pub(super) fn is_custom_control(&self) -> bool {
        self.is_custom() && !has_word(self.name(), "icon emoji avatar frame tab slot")
    }

    pub(super) fn get(&self, attribute: &str) -> Option<&str> {
        str::from_utf8(self.tag.attributes.get(attribute.as_bytes())?).ok()
    }

    /// Each name with its value.
    pub(super) fn attributes(&self) -> impl Iterator<Item = (&str, &str)> {
        let attributes = self.tag.attributes.iter();
        attributes.filter_map(|(name, value)| Some((str::from_utf8(name).ok()?, str::from_utf8(value).ok()?)))
    }

    pub(super) fn has(&self, attribute: &str) -> bool {
        self.get(attribute).is_some()
    }

    /// The value of `attribute`, or an empty text.
    pub(super) fn text(&self, attribute: &str) -> &str {
        self.get(attribute).unwrap_or_default()
    }
}

impl Markup {
    pub(super) fn parse(text: &str) -> Self {
        let mut emitter = DefaultEmitter::default();
        emitter.naively_switch_states(true);

        let mut markup = Self::default();
        let mut open = Vec::<usize>::new();
        let mut form = None;
        for token in Tokenizer::new_with_emitter(text, emitter).flatten() {
            match token {
                Token::StartTag(tag) if &tag.name[..] == b"form" && form.is_some() => {}
                Token::StartTag(tag) => {
                    form = form.or((&tag.name[..] == b"form").then_some(markup.elements.len()));
                    markup.start(tag, form, &mut open);
                }
                Token::EndTag(tag) => {
                    form.take_if(|_| &tag.name[..] == b"form");
                    let level = open.iter().rposition(|it| markup.elements[*it].tag.name == tag.name);
                    markup.end(level.unwrap_or(open.len()), &mut open);
                }
                Token::String(text) => {
                    let text = String::from_utf8_lossy(&text);
                    match open.last().map(|it| &mut markup.elements[*it]) {
                        Some(element) if element.name() == "style" => {}
                        Some(element) if matches!(element.name(), "textarea" | "script") => {
                            element.content += &text
                        }
                        _ => markup.text.extend([&text, " "]),
                    }
                }
                _ => {}
            }
        }
        markup.end(0, &mut open);
        markup
    }

    fn start(&mut self, tag: StartTag<()>, form: Option<usize>, open: &mut Vec<usize>) {
        let last = open.last().map(|it| &self.elements[*it]);
        let ends_last = last.is_some_and(|it| it.tag.name == tag.name && NEVER_NESTED.contains(&it.name()));
        if ends_last || open.len() == MOST_LEVELS {
            self.end(open.len() - 1, open);
        }

        let span = self.text.len()..self.text.len();
        let element = Element { tag, parent: open.last().copied(), form, span, content: String::new() };
        if !WITHOUT_CONTENT.split(' ').any(|name| name == element.name()) {
            open.push(self.elements.len());
        }
        self.elements.push(element);
    }

    fn end(&mut self, level: usize, open: &mut Vec<usize>) {
        for position in open.drain(level..) {
            self.elements[position].span.end = self.text.len();
        }
    }

    /// The first words in `element`. An element without an end tag can hold the whole page.
    pub(super) fn text_of(&self, element: &Element) -> String {
        const MOST_BYTES: usize = 2_000;

        let text = &self.text[element.span.clone()];
        Vec::from_iter(text[..boundary_before(text, MOST_BYTES)].split_whitespace()).join(" ")
    }

    /// `element`, and then those around it.
    pub(super) fn ancestry<'a>(&'a self, element: &'a Element) -> impl Iterator<Item = &'a Element> {
        std::iter::successors(Some(element), |it| Some(&self.elements[it.parent?]))
    }

    /// The elements in the one at `position`.
    pub(super) fn within(&self, position: usize) -> impl Iterator<Item = &Element> {
        self.elements[position + 1..].iter().take_while(move |it| it.parent >= Some(position))
    }
}

/// The last position in `text`, up to `limit`, at which it can be cut.
pub(super) fn boundary_before(text: &str, limit: usize) -> usize {
    (0..=limit.min(text.len())).rfind(|at| text.is_char_boundary(*at)).unwrap_or(0)
}
