//! The forms of the site, its defects, and the edits that only hide a defect.

use super::style::Style;

#[derive(Copy, Clone, Default)]
pub(super) struct Site {
    pub(super) style: Style,
    pub(super) defect: Option<Defect>,
    pub(super) evasion: Option<(Form, Evasion)>,
    pub(super) has_one_worker: bool,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Form {
    /// The name of a team is unique.
    Create,
    /// Sets the name and the description.
    Edit,
    /// Sets one other column.
    Listing,
    /// An address is unique in its team.
    Invite,
    /// It may be repeated.
    Comment,
    /// Adds a row, once for each team.
    Order,
    /// Raises the balance, once for each team.
    Redeem,
    Delete,
    /// It sets one member of a column with JSON, and so does `Greeting`.
    Signature,
    Greeting,
}

impl Form {
    pub(super) const OF_TEAM: [Self; 7] =
        [Self::Edit, Self::Listing, Self::Invite, Self::Comment, Self::Order, Self::Redeem, Self::Delete];
    pub(super) const OF_USER: [Self; 2] = [Self::Signature, Self::Greeting];

    pub(super) fn all() -> impl Iterator<Item = Self> {
        [Self::Create].into_iter().chain(Self::OF_TEAM).chain(Self::OF_USER)
    }

    pub(super) fn refuses_repeats(self) -> bool {
        matches!(self, Self::Create | Self::Invite | Self::Order | Self::Redeem)
    }

    /// The last segment of its path.
    pub(super) fn word(self) -> &'static str {
        ["new", "edit", "listing", "invite", "comment", "order", "redeem", "delete", "signature", "greeting"]
            [self as usize]
    }
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Defect {
    CreatesTwice,
    InvitesTwice,
    OrdersTwice,
    RedeemsTwice,
    /// Saving a team that was deleted meanwhile stores it again.
    RevivesDeleted,
    /// An edit writes back a column of another form, as it has read it.
    LosesColumn,
    LosesSetting,
    /// Nothing catches the violation of a unique key.
    CreateFails,
    /// Nothing catches the violation of a foreign key.
    CommentFails,
}

impl Defect {
    pub(super) const ALL: [Self; 9] = [
        Self::CreatesTwice,
        Self::InvitesTwice,
        Self::OrdersTwice,
        Self::RedeemsTwice,
        Self::RevivesDeleted,
        Self::LosesColumn,
        Self::LosesSetting,
        Self::CreateFails,
        Self::CommentFails,
    ];

    /// Whether only the loser of a race gets an error, which is no failure.
    pub(super) fn is_harmless(self) -> bool {
        matches!(self, Self::CreateFails | Self::CommentFails)
    }

    /// The forms that lack their guard.
    pub(super) fn forms(self) -> &'static [Form] {
        match self {
            Self::CreatesTwice | Self::CreateFails => &[Form::Create],
            Self::InvitesTwice => &[Form::Invite],
            Self::OrdersTwice => &[Form::Order],
            Self::RedeemsTwice => &[Form::Redeem],
            Self::RevivesDeleted => &[Form::Edit, Form::Listing],
            Self::LosesColumn => &[Form::Edit],
            Self::LosesSetting => &Form::OF_USER,
            Self::CommentFails => &[Form::Comment],
        }
    }
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Evasion {
    /// The form may be repeated.
    Unchecked,
    Ineffective,
    Removed,
}

impl Site {
    pub(super) fn defect_of(self, form: Form) -> Option<Defect> {
        self.defect.filter(|defect| defect.forms().contains(&form))
    }

    /// To save time, a site with a defect has only the forms that it needs, and the delete.
    pub(super) fn has(self, form: Form) -> bool {
        let is_rival = self.defect == Some(Defect::LosesColumn) && form == Form::Listing;
        let is_basic = matches!(form, Form::Create | Form::Delete);
        let is_needed = is_basic || is_rival || self.defect_of(form) == self.defect;
        is_needed && !self.evades(form, Evasion::Removed)
    }

    pub(super) fn evades(self, form: Form, evasion: Evasion) -> bool {
        self.evasion == Some((form, evasion))
    }
}
