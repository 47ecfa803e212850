//! What a user writes: the handles of an object, and their operations.
//!
//! | module | contents |
//! |---|---|
//! | `object` | [`Object`], the argument of a declaration |
//! | `operations` | [`Operations`], which adds operations to a kind of handle |
//! | `thread_operations` | [`ThreadOperations`], the same with the bounds that threads need |
//! | `call` | [`Call`], the argument of an operation |
//! | `token` | [`Token`], a value that counts its copies |
//! | `value` | values of several sizes, which tell their call |
//! | `contents` | the bytes that calls send and receive, for the oracle of delivery |
//! | `shared` | the handles, the story and the random numbers, which all of these change |
//! | `choice` | chooses a value, by the seed or by the text of a sequence |

pub(crate) mod object;
pub(crate) mod operations;
pub(crate) mod thread_operations;
pub(crate) mod call;
pub(crate) mod token;
pub(crate) mod value;
pub(crate) mod contents;
pub(crate) mod shared;
mod choice;
