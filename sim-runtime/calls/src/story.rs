//! What has happened in a sequence, one line for each step.
//!
//! A line is written before its step begins, and completed afterwards. So the story of a step that never returns ends with that step.

use std::fmt;
use std::panic::Location;

use crate::step::{COMMENT, Step};
use crate::text::printable;

#[derive(Clone, Debug, Default)]
pub struct Line {
    pub step: Option<Step>,
    /// The step is no part of the sequence: a replay comes to it by itself.
    pub is_implied: bool,
    /// It is made printable only when it is shown, which few are.
    pub remark: String,
    /// The line of the operation that the step starts.
    pub place: Option<&'static Location<'static>>,
}

impl Line {
    pub(crate) fn own_step(&self) -> Option<&Step> {
        if self.is_implied { None } else { self.step.as_ref() }
    }

    /// An implied step is a comment, so that a replay skips it.
    pub(crate) fn first_column(&self) -> String {
        match &self.step {
            Some(step) if self.is_implied => format!("{COMMENT} {step}"),
            Some(step) => step.to_string(),
            None => String::new(),
        }
    }

    pub(crate) fn remark_with_place(&self) -> String {
        printable(match self.place {
            Some(place) if !self.is_implied => {
                let file = place.file().replace('\\', "/");
                format!("{} ({file}:{})", self.remark, place.line()).trim_start().to_owned()
            }
            _ => self.remark.clone(),
        })
    }
}

impl fmt::Display for Line {
    /// The width is that of the first column.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let remark = self.remark_with_place();
        if self.step.is_none() {
            write!(f, "{COMMENT} {remark}")
        } else if remark.is_empty() {
            f.write_str(&self.first_column())
        } else {
            write!(f, "{:1$}  {COMMENT} {remark}", self.first_column(), f.width().unwrap_or(0))
        }
    }
}

/// A change of a story, for a reader that may outlive its process.
pub(crate) enum Change<'a> {
    /// The story has this line, and none after it if it is new.
    Line(usize, &'a Line),
    /// The story has only so many lines.
    Cut(usize),
    /// The code that runs next, such as an operation.
    Subject(&'a str),
}

pub(crate) type Listener = fn(Change<'_>);

#[derive(Default)]
pub(crate) struct Story {
    pub(crate) lines: Vec<Line>,
    listener: Option<Listener>,
}

impl Story {
    pub(crate) fn new(listener: Option<Listener>) -> Self {
        let story = Self { lines: Vec::new(), listener };
        story.tell(Change::Cut(0));
        story
    }

    /// Returns the number of the line.
    pub(crate) fn add(&mut self, line: Line) -> usize {
        let number = self.lines.len();
        self.tell(Change::Line(number, &line));
        self.lines.push(line);
        number
    }

    pub(crate) fn note(&mut self, remark: &str) -> usize {
        self.add(Line { remark: remark.to_owned(), ..Line::default() })
    }

    pub(crate) fn edit(&mut self, number: usize, edit: impl FnOnce(&mut Line)) {
        edit(&mut self.lines[number]);
        self.tell(Change::Line(number, &self.lines[number]));
    }

    /// Takes back the lines from this `number` on, whose steps a reader need not see.
    pub(crate) fn cut(&mut self, number: usize) {
        self.lines.truncate(number);
        self.tell(Change::Cut(number));
    }

    pub(crate) fn tell(&self, change: Change<'_>) {
        if let Some(listener) = self.listener {
            listener(change);
        }
    }
}
