//! Counts how often a run has come to each place in the program.
//!
//! Invariant: a count depends only on which sites are equal, and not on their values, which change with each build.

/// A prime, since a site is made of aligned addresses.
const SLOTS: usize = 1_021;
/// With more, the counts begin again. That keeps a search for a slot short.
const MOST_SITES: usize = 768;

#[derive(Copy, Clone)]
struct Slot {
    site: u64,
    /// 0 in a free slot.
    uses: u64,
}

const FREE: Slot = Slot { site: 0, uses: 0 };

/// A hash table of a fixed size: a point may lie within the program's allocator, so it must not allocate.
pub(super) struct SiteCounts {
    slots: Box<[Slot; SLOTS]>,
    len: usize,
}

impl SiteCounts {
    pub(super) fn new() -> Self {
        Self { slots: Box::new([FREE; SLOTS]), len: 0 }
    }

    /// Counts a use of `site`, and returns its uses so far.
    pub(super) fn count(&mut self, site: u64) -> u64 {
        if self.len == MOST_SITES {
            self.slots.fill(FREE);
            self.len = 0;
        }
        let mut at = (site % SLOTS as u64) as usize;
        while self.slots[at].uses != 0 && self.slots[at].site != site {
            at = (at + 1) % SLOTS;
        }

        let slot = &mut self.slots[at];
        self.len += (slot.uses == 0) as usize;
        slot.site = site;
        slot.uses += 1;
        slot.uses
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sites_with_one_slot_are_counted_apart_until_the_table_is_full() {
        let mut counts = SiteCounts::new();
        let rival = SLOTS as u64;
        assert_eq!([0, rival, 0, 0, rival].map(|site| counts.count(site)), [1, 1, 2, 3, 2]);

        (1..MOST_SITES as u64 - 1).for_each(|site| assert_eq!(counts.count(site), 1));
        assert_eq!(counts.count(0), 1);
    }
}
