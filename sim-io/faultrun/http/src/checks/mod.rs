//! The checks that the client declares, what they leave out, and the evidence for a server that does not answer as it should.

pub mod scope;
pub(crate) mod awaiting;
pub mod server_errors;
