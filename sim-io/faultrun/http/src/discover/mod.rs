//! The part of the client in the first start: it finds servers, documents, accounts, pages and candidates for collections.

pub(crate) mod ports;
pub(crate) mod document;
mod entrances;
pub(crate) mod account;
pub(crate) mod exploration;
