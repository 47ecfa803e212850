//! Recognises the files that release 48ba09c reads. It runs no images, so such a file may be meant for programs of this machine.
//!
//! Invariant: the answer depends only on the text of the files.

use super::project::{EXTENSION, Project};
use crate::file::syntax::tree::{Entry, Node};

/// Keys that the release refuses.
const SERVICE_KEYS: &str = "configs extra_hosts ipc links network_mode pid post_start pre_stop secrets stop_signal tmpfs uts \
    volumes_from";
const EXTENSION_KEYS: &str =
    "first_start hanging_calls image longest_hold longest_outage max_latency placeholders shared_volumes";

/// One file with a client, in which each service has a command, and no key is newer than the release.
pub(crate) fn has_released_form(project: &Project) -> bool {
    let has_any = |node: &Node, keys: &str| keys.split(' ').any(|key| node.get(key).is_some());
    let is_released = |service: &Entry| {
        let networks = service.value.get("networks").map_or(&[][..], |networks| networks.value.entries());
        has_any(&service.value, "command entrypoint")
            && !has_any(&service.value, SERVICE_KEYS)
            && !networks.iter().any(|network| has_any(&network.value, "ipv4_address ipv6_address"))
    };
    let (Some(services), Some(extension)) = (project.root.get("services"), project.root.get(EXTENSION))
    else {
        return false;
    };
    project.is_one_document
        && extension.value.get("client").is_some_and(|client| client.value.entries().is_empty())
        && !has_any(&extension.value, EXTENSION_KEYS)
        && services.value.entries().iter().all(is_released)
}
