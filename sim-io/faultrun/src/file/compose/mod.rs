//! The meaning of Compose's keys: the files of a project, each service, and then the services as a whole.

pub(super) mod project;
pub(super) mod stored;
pub(super) mod service;
pub(super) mod images;
pub(super) mod place;
pub(super) mod command;
pub(super) mod volumes;
pub(super) mod mounts;
pub(super) mod topology;
pub(super) mod networks;
pub(super) mod sharing;
pub(super) mod outline;
