//! Assertions of the Antithesis SDKs, which count as `assert_always!`, `assert_sometimes!` and their relatives.
//!
//! ```text
//!   SDK ──write──► listener ──bytes of a thread──► stream ──one object──► assertion ──► Site
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `listener` | finds the files that SDKs write to, and reports what cannot be read |
//! | `stream` | splits interleaved writes into objects |
//! | `assertion` | the meaning of an object |
//! | `json` | the outline of JSON text |
//!
//! An SDK first looks for the library [`LIBRARY`] of that service. Without it, the SDK writes one line of JSON for each event to
//! the file that [`OUTPUT`] names. We supply no such library: statically linked programs cannot load one, the SDKs for Go and C++
//! abort if it exists and does not load, and no SDK that has loaded it writes the file of its own service.

mod listener;
mod stream;
mod assertion;
mod json;

pub(crate) use listener::{is_setup_complete, listen, listen_passively, report_unheard};

/// Takes the place of a crate in the catalogue of assertions.
pub(crate) const ORIGIN: &str = "antithesis";

const LIBRARY: &str = "/usr/lib/libvoidstar.so";
const OUTPUT: &str = "ANTITHESIS_SDK_LOCAL_OUTPUT";
/// Programs without an SDK write to [`FILE_IN_FOLDER`] there.
const OUTPUT_FOLDER: &str = "ANTITHESIS_OUTPUT_DIR";
const FILE_IN_FOLDER: &str = "sdk.jsonl";

/// The file is in memory, so it is no subject of disk faults.
const FILE: &str = "/dev/shm/sdk.jsonl";
pub(crate) const ENVIRONMENT: [(&str, &str); 2] = [(OUTPUT, FILE), (OUTPUT_FOLDER, "/dev/shm")];

/// The beginning of every line of an SDK, except for the events that a program defines.
const MARK: &[u8] = br#"{"antithesis_"#;
