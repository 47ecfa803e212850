//! The limit of a search, in steps, so that a verdict does not depend on the machine.

/// The steps that are left.
pub struct Budget(pub u64);

/// A search has ended without a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutOfBudget;

impl Budget {
    pub fn spend(&mut self, steps: usize) -> Result<(), OutOfBudget> {
        let left = self.0.checked_sub(steps as u64);
        self.0 = left.unwrap_or(0);
        left.map(drop).ok_or(OutOfBudget)
    }
}
