//! The defects of the fake server, and the styles in which a client can see each.
//!
//! Invariant: whether a style shows a defect follows from its choices, and never from a result of the client.

use std::fmt;

use super::style::{
    Created, Delay, Delete, Ids, List, Replicas, Rule, Style, Update, Updated, Values, Views,
};
use crate::cells::name_of;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Operation {
    Create,
    Read,
    List,
    Update,
    Delete,
    Page,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Field {
    Title,
    Text,
    Price,
    City,
}

impl Field {
    pub(super) const ALL: [Self; 4] = [Self::Title, Self::Text, Self::Price, Self::City];

    pub(super) fn name(self) -> &'static str {
        ["title", "text", "price", "city"][self as usize]
    }
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Damage {
    /// It gets status 500.
    Fails(Operation),
    /// The write has its usual answer, and no effect.
    Ignored(Operation),
    /// That view lacks notes.
    Misses(Operation),
    Erases(Field),
    Garbles(Field),
    ReplicaMisses(u16),
    ReplicaWriteFails(u16),
    ReplicaUndoesUpdates(u16),
    LosesAll,
    LosesNewest,
    LosesOldest,
    Duplicates,
    DuplicatesOldest,
    UndoesUpdates,
    RevivesDeleted,
    ListRevivesDeleted,
    StaleRead,
    SwapsColumns,
    ListErasesPrice,
    ReadErasesText,
    TruncatesText,
    /// Each note has the text of the first.
    ShiftsRows,
    Renumbers,
    ResetsPrice,
    LocksOld,
    /// A page has only `errors`, with status 200.
    PageHasErrors,
    /// An update writes back the other fields as it has read them earlier.
    UpdatesRace,
    /// An update writes a note that was deleted since it has looked.
    UpdateRacesDelete,
    /// Two creates can draw the same id.
    CreatesRace,
    /// An update gets status 500 if the note was deleted since it has looked.
    RaceFails,
}

/// When a defect strikes.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum When {
    Restart,
    Upgrade,
    Always,
    /// After a restart, in one run of five.
    Rare,
    /// When two requests overlap.
    Race,
}

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) struct Defect {
    pub(super) damage: Damage,
    /// Whether it strikes only a quarter of the notes or requests.
    pub(super) is_partial: bool,
}

impl Defect {
    pub(super) fn all() -> Vec<Self> {
        use Damage::*;
        use Operation::{Create, Delete, List, Page, Read, Update};

        let mut divisible = Vec::from([Create, Read, List, Update, Delete, Page].map(Fails));
        divisible.extend([Create, Update, Delete].map(Ignored));
        divisible.extend([Read, List].map(Misses));
        divisible.extend(Field::ALL.into_iter().flat_map(|field| [Erases(field), Garbles(field)]));
        divisible.extend(
            (1..=2).flat_map(|it| [ReplicaMisses(it), ReplicaWriteFails(it), ReplicaUndoesUpdates(it)]),
        );

        let of_notes = [LosesAll, LosesNewest, LosesOldest, Duplicates, DuplicatesOldest, Renumbers];
        let of_changes = [UndoesUpdates, RevivesDeleted, ListRevivesDeleted, StaleRead, LocksOld];
        let of_fields =
            [SwapsColumns, ListErasesPrice, ReadErasesText, TruncatesText, ShiftsRows, ResetsPrice];
        let races = [UpdatesRace, UpdateRacesDelete, CreatesRace, RaceFails];
        let whole = [&divisible[..], &of_notes, &of_changes, &of_fields, &[PageHasErrors], &races].concat();

        let whole = whole.into_iter().map(|damage| Self { damage, is_partial: false });
        whole.chain(divisible.into_iter().map(|damage| Self { damage, is_partial: true })).collect()
    }

    pub(super) fn times(self) -> &'static [When] {
        use Damage::*;

        match self.damage {
            UpdatesRace | UpdateRacesDelete | CreatesRace | RaceFails => &[When::Race],
            // A page that has always had `errors` may be a list of errors.
            PageHasErrors => &[When::Restart, When::Upgrade, When::Rare],
            _ if self.is_partial => &[When::Restart, When::Upgrade, When::Always],
            _ => &[When::Restart, When::Upgrade, When::Always, When::Rare],
        }
    }

    /// `style` with as many replicas as this defect needs.
    pub(super) fn with_replicas(self, style: Style) -> Style {
        match self.damage {
            Damage::ReplicaMisses(_) | Damage::ReplicaWriteFails(_) | Damage::ReplicaUndoesUpdates(_) => {
                Style { replicas: Replicas::Two, ..style }
            }
            _ => style,
        }
    }

    /// Whether the answers of a server with this defect differ from those of every correct one.
    pub(super) fn shows_in(self, style: Style, when: When) -> bool {
        self.changes_answers_of(style)
            && !self.is_allowed_by(style)
            && (when != When::Always || self.contradicts(style))
    }

    fn changes_answers_of(self, style: Style) -> bool {
        use Damage::*;

        let has = |operation| match operation {
            Operation::Create | Operation::Page => true,
            Operation::Read => style.has_read(),
            Operation::List => style.has_list(),
            Operation::Update => style.has_update(),
            Operation::Delete => style.has_delete(),
        };
        let keeps = |field| {
            !matches!(
                (field, style.values),
                (Field::Price, Values::AgeingPrice) | (Field::City, Values::NoCity)
            )
        };
        // A capped list may lack any old note.
        let lists_all = style.has_list() && style.list != List::Capped;

        match self.damage {
            Misses(Operation::List) | ListRevivesDeleted | Duplicates | DuplicatesOldest if !lists_all => {
                false
            }
            Fails(operation) | Ignored(operation) | Misses(operation) => has(operation),
            Erases(field) | Garbles(field) => keeps(field),
            ResetsPrice => keeps(Field::Price),
            ListErasesPrice => lists_all && style.views != Views::Summary && keeps(Field::Price),
            ReadErasesText => style.has_read(),
            UndoesUpdates | ReplicaUndoesUpdates(_) | LocksOld => style.has_update(),
            StaleRead => style.has_update() && style.has_read(),
            RevivesDeleted | ListRevivesDeleted => style.has_delete(),
            Renumbers => style.ids == Ids::Number && !style.has_client_ids(),
            // The later of two whole replacements wins, with or without the race.
            UpdatesRace => style.has_update() && style.update != Update::Put,
            // A `PUT` that creates brings a deleted note back in series too.
            UpdateRacesDelete => style.has_update() && style.has_delete() && !style.has_upsert(),
            RaceFails => style.has_update() && style.has_delete(),
            CreatesRace => !style.has_client_ids() && style.ids != Ids::Uuid,
            _ => true,
        }
    }

    /// Status 202 and a redirect promise nothing. Such a write may get lost now and then, as long as no read has shown it.
    fn is_allowed_by(self, style: Style) -> bool {
        let is_unpromised = |operation| match operation {
            Operation::Create => !style.promises_creates(),
            Operation::Update => style.updated == Updated::Accepted,
            _ => style.delete == Delete::Accepted,
        };
        match self.damage {
            Damage::Ignored(write) => self.is_partial && is_unpromised(write),
            Damage::CreatesRace => is_unpromised(Operation::Create),
            Damage::UpdatesRace => is_unpromised(Operation::Update),
            Damage::LosesNewest => {
                is_unpromised(Operation::Create) && !matches!(style.delay, Delay::None | Delay::Slow)
            }
            _ => false,
        }
    }

    /// A server that has never worked cannot be compared with its past. It is wrong only if one answer contradicts another.
    fn contradicts(self, style: Style) -> bool {
        use Damage::*;

        let confirms_values = matches!(style.created, Created::Note201 | Created::Note200 | Created::Note202);
        match self.damage {
            _ if self.is_partial => true,
            Erases(_) | Garbles(_) | SwapsColumns | TruncatesText | ResetsPrice | ListErasesPrice
            | ReadErasesText => confirms_values,
            Ignored(Operation::Update) | UndoesUpdates | ReplicaUndoesUpdates(1) => {
                style.updated == Updated::Note
            }
            StaleRead => style.updated == Updated::Note || style.views == Views::Both,
            // The answer to the create may have the id of a job, and only a read could tell.
            Renumbers => style.promises_creates() && style.has_read() && style.has_list(),
            // A list that has other notes may show only the published ones.
            Misses(Operation::List) => style.rule != Rule::Listed,
            // Only a write to the same path shows that the id is right.
            Misses(Operation::Read) => style.has_update() || style.has_delete(),
            _ => true,
        }
    }
}

impl fmt::Display for Defect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.damage {
            Damage::Fails(operation) => write!(f, "{}-fails", name_of(operation)),
            Damage::Ignored(operation) => write!(f, "{}-ignored", name_of(operation)),
            Damage::Misses(operation) => write!(f, "{}-misses", name_of(operation)),
            Damage::ReplicaMisses(number) => write!(f, "replica-{number}-misses"),
            Damage::ReplicaWriteFails(number) => write!(f, "replica-{number}-write-fails"),
            Damage::ReplicaUndoesUpdates(number) => write!(f, "replica-{number}-undoes-updates"),
            other => f.write_str(&name_of(other)),
        }?;
        f.write_str(if self.is_partial { "-sometimes" } else { "" })
    }
}
