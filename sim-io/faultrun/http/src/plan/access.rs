//! Logins, and how the client gets an account when the file has no `login`.
//!
//! Invariant: an account holds no password of the user, only the name of its variable. So it can be saved.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};

use super::hosts::ServiceId;
use super::request::{Headers, Method, Request, Values};

/// These placeholders stand for the credentials in a login or a sign-up.
pub const USER: &str = "{#user}";
pub const EMAIL: &str = "{#email}";
pub const PASSWORD: &str = "{#password}";
/// The user and the password, encoded for Basic authentication.
pub const BASIC: &str = "{#basic}";
pub const TOKEN: &str = "{#token}";

/// The account for which the client signs up.
pub const OWN_USER: &str = "faultrun";
const OWN_EMAIL: &str = "faultrun@example.com";
/// This meets the usual rules for passwords.
pub(crate) const OWN_PASSWORD: &str = "Only-for-7-tests!";

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub struct Login {
    pub steps: Vec<Request>,
    /// Of the requests that follow them.
    pub headers: Headers,
}

impl Login {
    pub fn is_empty(&self) -> bool {
        self.steps.is_empty() && self.headers.is_empty()
    }
}

/// The ways in that a document describes. Each list has alternatives, the most likely first.
#[derive(Clone, Default, Debug)]
pub struct Access {
    pub signups: Vec<Request>,
    pub logins: Vec<Request>,
    /// The headers that may carry [`TOKEN`].
    pub token_headers: Headers,
    pub has_basic: bool,
    /// Whether the document says that some writes need a login.
    pub is_required: bool,
}

/// A way in that has worked in the first start.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Account {
    /// Each first start sends these requests once: an installer, a sign-up, or a first login with its change of password.
    pub signup: Vec<Request>,
    pub login: Login,
    pub credentials: Credentials,
}

impl Account {
    /// Whether it comes from the forms of a site, and not from a document.
    pub fn is_by_forms(&self) -> bool {
        self.signup.iter().chain(&self.login.steps).any(|step| step.method == Method::Submit)
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Credentials {
    /// The client has made them up. Many logins want the address of mail as the name of the user.
    Own { user_is_email: bool },
    /// The names of variables in the environment of a service.
    Variables { service: ServiceId, user: Option<String>, email: Option<String>, password: String },
}

impl Credentials {
    pub(crate) fn has_user(&self) -> bool {
        !matches!(self, Self::Variables { user: None, .. })
    }

    /// The values of their placeholders. `variable` gives the value of a variable of a service.
    pub fn values<'a>(&'a self, variable: impl Fn(ServiceId, &'a str) -> &'a str) -> Values {
        let [user, email, password] = match self {
            Self::Own { user_is_email: true } => [OWN_EMAIL, OWN_EMAIL, OWN_PASSWORD],
            Self::Own { user_is_email: false } => [OWN_USER, OWN_EMAIL, OWN_PASSWORD],
            Self::Variables { service, user, email, password } => {
                let names = [user.as_ref(), email.as_ref().or(user.as_ref()), Some(password)];
                names.map(|name| name.map_or("", |name| variable(*service, name)))
            }
        };

        let basic = STANDARD.encode(format!("{user}:{password}"));
        let all = [(USER, user), (EMAIL, email), (PASSWORD, password), (BASIC, &basic)];
        all.into_iter().map(|(name, value)| (name.to_owned(), value.into())).collect()
    }
}
