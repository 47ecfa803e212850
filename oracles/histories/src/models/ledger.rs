//! Whether the balances that a server returns follow from the transfers. A counter is a bank of two accounts.
//!
//! A server may lag, so any read may show any subset of the transfers that began before it ended. The last final read of
//! each server shows all acknowledged transfers, and any subset of those with unknown outcomes.

use sim_ordered::{CompactSort, OrderedMap};

use super::budget::{Budget, OutOfBudget};
use super::final_reads::FinalReads;
use super::transfers::{Transfer, Transfers};
use crate::note::{NoteKind, Notes};
use crate::operation::Operation;
use crate::value::brief;
use crate::{Anomaly, Options, Verdict};

/// Enough for one flow problem of ten accounts: about 20 paths, each after a few passes over 45 edges.
const STEPS_PER_READ: u64 = 10_000;

pub struct Ledger<'a> {
    pub initial: Vec<i128>,
    /// Those that did not fail, in the order of their invocations.
    pub writes: Vec<(&'a Operation<'a>, Transfer)>,
    /// Successful reads with their balances, by the indices of their invocations.
    pub reads: OrderedMap<usize, (&'a Operation<'a>, Vec<i128>)>,
    /// `transfers` or `adds`.
    pub noun: &'static str,
    /// Writes balances as a read has them.
    pub show: &'a dyn Fn(&[i128]) -> String,
}

impl Ledger<'_> {
    /// Valid if no read is impossible, and each server has a complete final read.
    pub fn check(&self, finals: &FinalReads<'_>, options: &Options, notes: &mut Notes) -> Verdict {
        if let Some(anomaly) = self.impossible_read(&mut Budget(options.budget_nodes), notes) {
            return Verdict::Invalid(anomaly);
        }
        let (mut expected, mut unknown) = (self.initial.clone(), Transfers::new(self.initial.len()));
        for &(write, transfer) in &self.writes {
            if write.is_ok() { transfer.apply(&mut expected) } else { unknown.add(transfer) }
        }
        let verdict = finals.judge(notes, &mut |read| {
            let changes = difference(&self.reads[&read.invoked].1, &expected);
            match unknown.can_make(&changes, &mut Budget(options.budget_nodes)) {
                Ok(true) => Verdict::Valid,
                Ok(false) => {
                    Verdict::Invalid(self.lost(read, &expected).affecting(self.least_lost(&changes)))
                }
                Err(OutOfBudget) => {
                    Verdict::out_of_steps(&format!("no result on the final {read}"), options.budget_nodes)
                }
            }
        });
        if unknown.can_make(&difference(&self.initial, &expected), &mut Budget(STEPS_PER_READ)) == Ok(true) {
            let text =
                format!("the final reads would also pass if no acknowledged {} had taken effect", self.noun);
            notes.add(NoteKind::UnreadWrite, self.acknowledged().count(), text);
        }
        let mut last = finals.last().map(|read| &self.reads[&read.invoked]);
        if let Some((one, balances)) = last.next()
            && let Some((other, _)) = last.find(|(_, others)| others != balances)
        {
            let noun = self.noun;
            let text =
                format!("the final {one} and {other} differ, which {noun} with unknown outcomes explain");
            notes.add(NoteKind::Disagreement, 1, text);
        }
        verdict
    }

    fn impossible_read(&self, budget: &mut Budget, notes: &mut Notes) -> Option<Anomaly> {
        let mut reads: Vec<_> = self.reads.values().collect();
        reads.compact_sort_by_key(|(read, _)| read.completed);
        let (mut begun, mut count, mut skipped) = (Transfers::new(self.initial.len()), 0, Vec::new());
        for (read, balances) in reads {
            while let Some((_, transfer)) =
                self.writes.get(count).filter(|(write, _)| write.invoked < read.last_event())
            {
                begun.add(*transfer);
                count += 1;
            }
            // Long histories are not short of steps, and one hard read leaves some for the others.
            budget.0 = budget.0.saturating_add(STEPS_PER_READ);
            match begun.can_make(&difference(balances, &self.initial), budget) {
                Ok(true) => {}
                Ok(false) => {
                    let explanation = format!(
                        "{read} returned {}, which no subset of the {} that may have taken effect until then ({count}) \
                         gives. The initial state is {}.",
                        brief(read.result),
                        self.noun,
                        (self.show)(&self.initial)
                    );
                    return Some(Anomaly::new("unexpected", explanation, [*read]));
                }
                Err(OutOfBudget) => skipped.push(read),
            }
        }
        let text = format!(
            "the search gave up on whether the {} explain {} of the reads, first {}",
            self.noun,
            skipped.len(),
            skipped.first()?
        );
        notes.add(NoteKind::OutOfBudget, skipped.len(), text);
        None
    }

    fn acknowledged(&self) -> impl Iterator<Item = &(&Operation<'_>, Transfer)> {
        self.writes.iter().filter(|(write, _)| write.is_ok())
    }

    /// A lower bound for the number of acknowledged writes that are missing, if the balances are off by `changes`.
    fn least_lost(&self, changes: &[i128]) -> usize {
        let mut unexplained: Vec<i128> = changes.iter().map(|change| change.abs()).collect();
        for (_, Transfer { from, to, amount }) in self.writes.iter().filter(|(write, _)| !write.is_ok()) {
            for (account, change) in [(*from, -amount), (*to, *amount)] {
                unexplained[account] -= (change * changes[account].signum()).max(0);
            }
        }
        let largest =
            self.acknowledged().map(|(_, transfer)| transfer.amount.unsigned_abs()).fold(1, u128::max);
        unexplained.into_iter().fold(1, i128::max).unsigned_abs().div_ceil(largest) as usize
    }

    fn lost(&self, read: &Operation<'_>, expected: &[i128]) -> Anomaly {
        let (noun, count) = (self.noun, self.acknowledged().count());
        let mut explanation = format!(
            "the final {read} returned {}, but the acknowledged {noun} ({count}) give {}.",
            brief(read.result),
            (self.show)(expected)
        );
        if count < self.writes.len() {
            let unknown = self.writes.len() - count;
            explanation += &format!(
                " No subset of the {noun} with unknown outcomes ({unknown}) makes up the difference."
            );
        }
        let latest = self.acknowledged().map(|(write, _)| *write).max_by_key(|write| write.completed);
        if let Some(latest) = latest {
            explanation += &format!(" The last to be acknowledged was {latest}.");
        }
        Anomaly::new(Anomaly::LOST, explanation, latest.into_iter().chain([read]))
    }
}

fn difference(balances: &[i128], others: &[i128]) -> Vec<i128> {
    balances.iter().zip(others).map(|(balance, other)| balance - other).collect()
}
