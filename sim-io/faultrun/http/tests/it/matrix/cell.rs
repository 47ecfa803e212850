//! One campaign of the matrix, and the rule for its result.

use std::fmt;

use super::accounts::{ADMIN, ADMIN_PASSWORD};
use super::defect::{Damage, Defect, When};
use super::routes::Exchange;
use super::store::Store;
use super::style::{Limit, Replicas, Style};
use crate::cells::{Axes, Case, name_of};
use crate::harness::{Campaign, Ended};

/// A defect that strikes now and then may escape the first seeds. A campaign ends at its first failure.
const SEEDS_OF_DEFECT: u64 = 8;
/// faultrun sends each pair so often. A correct server gets fewer attempts, because it has no window to hit.
const TRIES_OF_RACE: u32 = 24;

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) struct Cell {
    pub(super) style: Style,
    pub(super) kind: Kind,
}

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Kind {
    Correct,
    /// A correct upgrade introduces the way in which the style shows its notes.
    Restyled,
    Broken(Defect, When),
}

impl Case for Cell {
    type Style = Style;

    const PARTS: usize = 3;

    /// As in `uuid+cursor/loses-all/restart`.
    fn named(name: &str) -> Self {
        let (style, rest) = name.split_once('/').expect(name);
        let broken = Defect::all()
            .into_iter()
            .flat_map(|it| it.times().iter().map(move |when| Kind::Broken(it, *when)));
        let mut kinds = [Kind::Correct, Kind::Restyled].into_iter().chain(broken);
        Self { style: Style::named(style), kind: kinds.find(|kind| kind.to_string() == rest).expect(name) }
    }

    fn style(self) -> Style {
        self.style
    }

    fn in_style(self, style: Style) -> Self {
        Self { style, ..self }
    }

    fn title(self) -> String {
        match self.kind {
            Kind::Correct => "correct".to_owned(),
            Kind::Restyled => "correct: upgrade".to_owned(),
            Kind::Broken(_, when) => format!("defect: {}", name_of(when)),
        }
    }

    fn is_possible(self) -> bool {
        match self.kind {
            Kind::Correct => true,
            Kind::Restyled => self.style.before_restyling() != self.style,
            Kind::Broken(defect, when) => defect.shows_in(self.style, when),
        }
    }

    fn run(self) -> Ended {
        let Self { style, kind } = self;
        let (style, defect, when) = match kind {
            Kind::Broken(defect, when) => (defect.with_replicas(style), Some(defect), when),
            Kind::Correct | Kind::Restyled => (style, None, When::Always),
        };

        let campaign = Campaign::of_async(async move |process, request| {
            let is_former = kind == Kind::Restyled && !process.is_new_version;
            let style = if is_former { style.before_restyling() } else { style };
            Exchange { style, store: Store::new(process, style, defect, when), process, request }
                .answer()
                .await
        });
        let campaign = campaign
            .seeds_with_gap(3)
            .at_boot(Store::boot)
            .environment("ADMIN_USER", ADMIN)
            .environment("ADMIN_PASSWORD", ADMIN_PASSWORD)
            .replicas(if style.replicas == Replicas::Two { 2 } else { 1 });

        let campaign = match kind {
            Kind::Correct => campaign.seeds(2).pairs(3),
            Kind::Restyled => campaign.upgrade().seeds(2),
            Kind::Broken(_, When::Restart) => campaign.seeds(SEEDS_OF_DEFECT),
            Kind::Broken(_, When::Always) => campaign.seeds(SEEDS_OF_DEFECT).seeds_with_gap(1),
            Kind::Broken(_, When::Upgrade) => campaign.upgrade().seeds(SEEDS_OF_DEFECT),
            Kind::Broken(_, When::Rare) => campaign.seeds(5 * SEEDS_OF_DEFECT),
            Kind::Broken(_, When::Race) => campaign.seeds(1).pairs(TRIES_OF_RACE),
        };
        campaign.run()
    }

    fn may_be_undecided(self) -> bool {
        let style = match self.kind {
            Kind::Broken(_, When::Always) => return true,
            Kind::Broken(defect, _) if defect.damage == Damage::LocksOld => return true,
            Kind::Broken(defect, _) => defect.with_replicas(self.style),
            Kind::Correct | Kind::Restyled => self.style,
        };

        // The second replica cannot be given a new note.
        let stays_full = !style.has_read() && !style.has_delete();
        style.replicas == Replicas::Two && (stays_full || style.limit == Limit::Quota)
    }

    fn mistake(self, ended: &Ended) -> Option<&'static str> {
        match (self.kind, ended.status) {
            (_, 3) | (Kind::Broken(..), 1) => None,
            (Kind::Broken(..), 0) => Some("passes with a defect"),
            (_, 0) => self.omission(ended),
            (_, 1) => Some("fails without a defect"),
            _ => Some("does not begin"),
        }
    }
}

impl Cell {
    /// A pass counts only if each write of the style was checked.
    fn omission(self, ended: &Ended) -> Option<&'static str> {
        let has_held = ended.checks.rows().iter().any(|it| it.name.contains("/note") && it.held > 0);
        match ended.plan.collections().find(|it| it.name.contains("/note")).filter(|_| has_held) {
            None => Some("passes without a check of the notes"),
            Some(notes) if self.style.has_update() && notes.update.is_none() => {
                Some("passes without updates")
            }
            Some(notes) if self.style.has_delete() && notes.delete.is_none() => {
                Some("passes without deletes")
            }
            Some(_) => None,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Correct => f.write_str("none/restart"),
            Self::Restyled => f.write_str("none/restyle"),
            Self::Broken(defect, when) => write!(f, "{defect}/{}", name_of(when)),
        }
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.style.name(), self.kind)
    }
}
