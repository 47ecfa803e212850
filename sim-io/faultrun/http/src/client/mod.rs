//! The requests to one server: a single exchange (`wire` to `call`), and the session with its login (`cookies` to `setup`).

pub(crate) mod wire;
mod markup;
pub(crate) mod form;
mod scripts;
mod controls;
pub(crate) mod html;
pub(crate) mod contents;
pub(crate) mod answer;
pub(crate) mod proposals;
pub(crate) mod filling;
pub(crate) mod curl;
pub(crate) mod masks;
pub(crate) mod call;
pub(crate) mod advice;
pub(crate) mod cookies;
pub(crate) mod tokens;
pub(crate) mod credentials;
pub(crate) mod session;
pub(crate) mod departure;
pub(crate) mod setup;
