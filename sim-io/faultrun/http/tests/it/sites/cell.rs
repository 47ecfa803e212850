//! One campaign against a site, and the rule for its result.

use std::fmt;

use faultrun_http::pairs;

use super::routes::note_of;
use super::site::{Defect, Form, Site};
use super::style::{Cache, Style};
use crate::cells::{Axes, Case, name_of};
use crate::harness::Ended;

/// The attempts of each pair. faultrun makes more, but the windows of this site are wide.
pub(super) const TRIES: u32 = 2;

#[derive(Copy, Clone)]
pub(super) struct Cell {
    pub(super) style: Style,
    pub(super) defect: Option<Defect>,
}

impl Case for Cell {
    type Style = Style;

    const PARTS: usize = 2;

    /// As in `uuid+try-lock/creates-twice` or `slug/none`.
    fn named(name: &str) -> Self {
        let (style, rest) = name.split_once('/').expect(name);
        let defect = Defect::ALL.into_iter().find(|defect| name_of(defect) == rest);
        assert!(defect.is_some() || rest == "none", "{name}");
        Self { style: Style::named(style), defect }
    }

    fn style(self) -> Style {
        self.style
    }

    fn in_style(self, style: Style) -> Self {
        Self { style, ..self }
    }

    fn title(self) -> String {
        self.defect.map_or("correct".to_owned(), name_of)
    }

    fn is_possible(self) -> bool {
        true
    }

    fn run(self) -> Ended {
        let tries = match self.defect {
            None => TRIES,
            Some(_) if self.style == Style::default() => TRIES,
            // The jitter of the network can move the first attempts out of this window.
            Some(Defect::RevivesDeleted) => 5 * TRIES,
            // Such a request goes on for long after its window.
            Some(_) if self.style.cache == Cache::Column => 5 * TRIES,
            Some(_) => 2 * TRIES,
        };
        Site { style: self.style, defect: self.defect, ..Site::default() }.campaign().pairs(tries).run()
    }

    fn may_be_undecided(self) -> bool {
        false
    }

    fn mistake(self, ended: &Ended) -> Option<&'static str> {
        match (self.defect, ended.status) {
            // A real campaign would pass with its other seeds.
            (_, 3) if ended.checks.get(pairs::PROPERTY).is_none() => Some("has no seed with pairs"),
            (_, 3) => None,
            (Some(defect), 0) if defect.is_harmless() => {
                (!ended.to_string().contains("warning: ")).then_some("passes without a warning")
            }
            (Some(defect), 1) if defect.is_harmless() => Some("fails for a harmless error"),
            (Some(_), 1) => (ended.failures.len() > 1).then_some("has several findings for one cause"),
            (Some(_), 0) => Some("passes with a defect"),
            (None, 0) => omission(Site::default(), ended),
            (None, 1) => Some("fails without a defect"),
            _ => Some("does not begin"),
        }
    }
}

/// A pass counts only if each form has worked, and pairs were judged.
pub(super) fn omission(site: Site, ended: &Ended) -> Option<&'static str> {
    if ended.checks.get(pairs::PROPERTY).is_none_or(|check| check.held == 0) {
        return Some("passes without pairs");
    }
    Form::all()
        .any(|form| site.has(form) && !ended.has_noted(&note_of(form)))
        .then_some("passes without one of the forms")
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.style.name(), self.defect.map_or("none".to_owned(), name_of))
    }
}
