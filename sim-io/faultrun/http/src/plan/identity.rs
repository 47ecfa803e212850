//! The parameters that may stand for the user who is logged in, or for that user's tenant.

use serde::{Deserialize, Serialize};

use super::words::words_of;

/// Each has the words for one thing. The first is its name.
const SUBJECTS: [&str; 6] = [
    "user owner author creator member profile customer",
    "account",
    "tenant realm namespace",
    "organization organisation org company",
    "workspace",
    "team",
];

/// A value that the login determines.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Identity {
    /// An index into `SUBJECTS`.
    subject: usize,
    pub(crate) attribute: Attribute,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Attribute {
    Id,
    Name,
    Email,
}

impl Identity {
    pub(crate) fn all() -> impl Iterator<Item = Self> {
        let of_subject = |subject| {
            [Attribute::Id, Attribute::Name, Attribute::Email].map(|attribute| Self { subject, attribute })
        };
        (0..SUBJECTS.len()).flat_map(of_subject)
    }

    /// The meaning of the `parameter` that follows `segment` in a path. A name such as `{owner}` gets the attribute `usual`.
    pub(crate) fn of_parameter(segment: &str, parameter: &str, usual: Attribute) -> Option<Self> {
        const ENDINGS: [(&str, Attribute); 8] = [
            ("uuid", Attribute::Id),
            ("uid", Attribute::Id),
            ("id", Attribute::Id),
            ("name", Attribute::Name),
            ("slug", Attribute::Name),
            ("login", Attribute::Name),
            ("handle", Attribute::Name),
            ("email", Attribute::Email),
        ];
        let name = words_of(parameter).concat();
        let split =
            ENDINGS.iter().find_map(|(ending, attribute)| Some((name.strip_suffix(ending)?, *attribute)));
        let (stem, attribute) = split.unwrap_or((&name, usual));

        let word = match (stem, name.as_str()) {
            (_, "login" | "handle" | "email" | "nickname") => "user",
            ("", _) => segment.trim_end_matches('s'),
            _ => stem,
        };
        Self::all().find(|it| it.attribute == attribute && it.words().any(|own| own == word))
    }

    pub(crate) fn words(self) -> impl Iterator<Item = &'static str> {
        SUBJECTS[self.subject].split(' ')
    }

    /// An account is a user in some applications, and a tenant in others.
    pub(crate) fn may_be_user(self) -> bool {
        self.words().any(|word| matches!(word, "user" | "account"))
    }

    /// Its placeholder.
    pub(crate) fn key(self) -> String {
        format!("{{#own_{}{:?}}}", self.words().next().unwrap_or_default(), self.attribute)
    }
}
