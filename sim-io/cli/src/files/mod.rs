//! Result files: checked before the work begins, replaced as a whole when it is done.
//!
//! ```text
//!   path ─┬─ `-`, /dev/stdout, the file behind standard output or error ─► written through that descriptor
//!         ├─ device or pipe ─► opened at once, written at the end
//!         ├─ the summary of a workflow ─► appended to
//!         ├─ new file, empty file, earlier output of this kind ─► temporary file in its folder ─► sync ─► rename
//!         └─ any other file, an input, the file of another output ─► refused
//! ```
//!
//! Invariant: whatever fails, a regular file holds its old content or the new one, and nothing else is left in its folder.
//! Every file that a command writes goes through here.

// Writing and reading any file.
pub(crate) mod input;
pub(crate) mod kind;
mod identity;
mod destination;
mod outputs;
// Timelines: checksums of a program's files and of those that a run reads, the processor, digests along a run, the file, and a folder of them.
pub(crate) mod inputs;
pub(crate) mod files_read;
pub(crate) mod processor;
pub(crate) mod milestones;
pub(crate) mod timeline;
pub(crate) mod stored;
pub(crate) mod corpus;
// Results of searches, and their sum over shards and over stops.
pub(crate) mod parts;
pub(crate) mod faults;
pub(crate) mod failed;
pub(crate) mod suspicion;
pub(crate) mod costs;
pub(crate) mod checked;
mod distribution;
pub(crate) mod outcome;
pub(crate) mod outcome_join;
pub(crate) mod verdict;
mod campaign_part;
pub(crate) mod sweep_result;
pub(crate) mod resume;
pub(crate) mod corpus_join;

pub(crate) use destination::is_stdout;
pub use destination::{Destination, check_folder, write_json, write_text};
pub use {
    files_read::Tracer,
    identity::resolved,
    input::{decode, read_text},
    inputs::Digests,
    kind::{Kind, is_output},
    outputs::{Outputs, save},
};
