//! How the values of a counter are distributed over runs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// The distribution of a counter over runs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Distribution {
    /// The minimum.
    pub(crate) fewest: u64,
    /// The median; the upper of two middle values.
    pub median: u64,
    /// Runs by value.
    pub runs: BTreeMap<u64, u64>,
}

impl Distribution {
    pub(super) fn of(runs: BTreeMap<u64, u64>) -> Self {
        let mut before = runs.values().sum::<u64>() / 2;
        let median = runs.iter().find(|(_, count)| match before.checked_sub(**count) {
            Some(left) => {
                before = left;
                false
            }
            None => true,
        });
        let (fewest, median) =
            (runs.keys().next().copied().unwrap_or(0), median.map_or(0, |(value, _)| *value));
        Self { fewest, median, runs }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn medians_come_from_histograms() {
        let of = |values: &[u64]| {
            let mut runs = BTreeMap::new();
            values.iter().for_each(|value| *runs.entry(*value).or_default() += 1);
            let Distribution { fewest, median, .. } = Distribution::of(runs);
            (fewest, median)
        };
        assert_eq!(of(&[9, 1, 5]), (1, 5));
        assert_eq!(of(&[4, 4, 7, 7]), (4, 7));
        assert_eq!(of(&[3, 3, 3, 8]), (3, 3));
        assert_eq!(of(&[]), (0, 0));
    }
}
