//! The sums of all subsets of some numbers.

use sim_ordered::CompactSort;

/// Disjoint ranges in ascending order, each with its least and its greatest sum. The sums of small numbers soon form one
/// range; those of n unrelated large numbers form 2^n.
#[derive(Clone)]
pub struct Sums(Vec<(i128, i128)>);

/// The sum of no numbers.
impl Default for Sums {
    fn default() -> Self {
        Self(vec![(0, 0)])
    }
}

impl Sums {
    /// The sums with one more number.
    #[must_use]
    pub fn with(&self, number: i128) -> Self {
        let shifted = self.0.iter().map(|(least, greatest)| (least + number, greatest + number));
        let mut ranges: Vec<_> = self.0.iter().copied().chain(shifted).collect();
        ranges.compact_sort();
        ranges.dedup_by(|next, kept| {
            let touches = next.0 <= kept.1 + 1;
            kept.1 = if touches { kept.1.max(next.1) } else { kept.1 };
            touches
        });
        Self(ranges)
    }

    /// All numbers from the least sum to the greatest.
    #[must_use]
    pub fn without_gaps(&self) -> Self {
        Self(vec![self.bounds()])
    }

    pub fn ranges(&self) -> usize {
        self.0.len()
    }

    /// The least and the greatest sum.
    pub fn bounds(&self) -> (i128, i128) {
        (self.0[0].0, self.0[self.0.len() - 1].1)
    }

    pub fn contains(&self, number: i128) -> bool {
        self.0.get(self.range_from(number)).is_some_and(|(least, _)| *least <= number)
    }

    /// The next sums below and above a number within the bounds, unless it is a sum.
    pub fn around(&self, number: i128) -> Option<(i128, i128)> {
        let at = self.range_from(number);
        (number < self.0[at].0).then(|| (self.0[at - 1].1, self.0[at].0))
    }

    /// The number of gaps between two sums.
    pub fn gaps(&self, (least, greatest): (i128, i128)) -> usize {
        self.range_from(greatest) - self.range_from(least)
    }

    /// The index of the first range that does not lie below the number.
    fn range_from(&self, number: i128) -> usize {
        self.0.partition_point(|(_, greatest)| *greatest < number)
    }
}
