//! The part of the client in the first start: it finds servers, documents, accounts, pages and candidates for collections.

pub(crate) mod ports;
pub(crate) mod document;
mod entrances;
mod visit;
mod variables;
pub(crate) mod account;
pub(crate) mod forms;
mod entry;
pub(crate) mod exploration;
