//! Reads the kind of a failure in a timeline, which stores it as text.

use crate::plan::pairs::{FailedPair, Guarantee};

/// Whether the stored `shape` is that of an error in a race for rows.
pub(super) fn is_shape_of_error(shape: &str) -> bool {
    shape.contains("`: a request gets ")
}

/// The pair of `kind`, with the guarantees that its race may have broken.
///
/// Release 89ce7dbb did not store the pair. The sentences here are those of that release.
pub(super) fn failed_pair(kind: &str) -> FailedPair {
    use Guarantee::*;

    let (name, harm) = kind.split_once(": ").unwrap_or((kind, ""));
    let guarantees = match harm {
        "the action takes effect twice" => vec![RefusesRepeat, ActsOnce],
        "a created item is lost" => vec![KeepsItems],
        "a deleted item is back" => vec![StaysDeleted],
        "the item is duplicated" => vec![NoDuplicate],
        "the effect of one is lost" => vec![KeepsUpdates, SameInBothOrders, KeepsEffect],
        "an update is lost" | "the item has other values" => vec![KeepsUpdates, SameInBothOrders],
        // The file does not say whether the second create was refused in series. Most such errors come from a unique key.
        _ if name.ends_with(" twice for one item") => vec![NoDuplicate],
        _ => Vec::new(),
    };
    FailedPair { name: name.to_owned(), guarantees, effects: None, writes: Vec::new() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_fix_of_an_error_of_one_create_twice_must_keep_the_unique_key() {
        let needed = |pair: &str| failed_pair(&format!("{pair}: a write gets status 500")).guarantees;

        assert_eq!(needed("POST /orders twice for one item"), [Guarantee::NoDuplicate]);
        assert_eq!(needed("POST /orders for two items"), []);
    }
}
