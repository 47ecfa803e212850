//! `bank`: transfers keep the sum of all balances, so each read has the same total.
//!
//! The anomalies of a single read are Jepsen's. A transfer that is lost as a whole keeps the total, so the balances are
//! also compared with the transfers. That needs the initial balances and reads that are known to be final: isolation alone
//! allows a read of any earlier state.

use std::cmp::Reverse;

use serde_json::Value;
use sim_ordered::{CompactSort, OrderedMap};

use super::final_reads::FinalReads;
use super::ledger::Ledger;
use super::transfers::Transfer;
use crate::note::{NoteKind, Notes};
use crate::operation::Operation;
use crate::value::{brief, integer, key_name};
use crate::{Anomaly, Kind, Malformed, Options, Verdict};

/// Maximum number of transfers that an explanation names.
const TRANSFERS: usize = 3;

/// A successful read. An account without a balance has `None`.
struct Read<'a> {
    operation: &'a Operation<'a>,
    balances: OrderedMap<String, Option<i64>>,
    total: i128,
}

impl<'a> Read<'a> {
    fn new(operation: &'a Operation<'a>) -> Result<Self, Malformed> {
        let malformed = || operation.bad_result("an object or an array of whole numbers");
        let balance = |value: &Value| match value {
            Value::Null => Ok(None),
            _ => integer(value).map(Some).ok_or_else(malformed),
        };
        let balances: Result<OrderedMap<_, _>, Malformed> = match operation.result {
            Value::Object(all) => {
                all.iter().map(|(name, value)| Ok((name.clone(), balance(value)?))).collect()
            }
            Value::Array(all) => {
                all.iter().enumerate().map(|(at, value)| Ok((at.to_string(), balance(value)?))).collect()
            }
            _ => Err(malformed()),
        };
        let balances = balances?;
        let total = balances.values().flatten().map(|balance| i128::from(*balance)).sum();
        Ok(Self { operation, balances, total })
    }

    /// The name of an anomaly, and a clause that says it.
    fn defect(&self, total: i128, options: &Options) -> Option<(&'static str, String)> {
        if let Some(count) = options.accounts {
            let is_account = |name: &str| name.parse::<u64>().is_ok_and(|number| number < count);
            if let Some(name) = self.balances.keys().find(|name| !is_account(name)) {
                return Some(("unexpected-key", format!("there is no account {}", name.escape_debug())));
            }
            if let Some(number) = (0..count).find(|number| !self.balances.contains_key(&number.to_string())) {
                return Some(("nil-balance", format!("account {number} is missing")));
            }
        }
        let find = |test: fn(Option<i64>) -> bool| self.balances.iter().find(|(_, balance)| test(**balance));
        if let Some((name, _)) = find(|balance| balance.is_none()) {
            return Some(("nil-balance", format!("account {} has no balance", name.escape_debug())));
        }
        if self.total != total {
            let source = if options.total.is_some() { "" } else { " as in other reads" };
            return Some(("wrong-total", format!("the total is {}, not {total}{source}", self.total)));
        }
        let (name, _) = find(|balance| balance < Some(0)).filter(|_| !options.negative_balances)?;
        Some(("negative-value", format!("the balance of account {} is negative", name.escape_debug())))
    }
}

pub fn check(
    operations: &[Operation<'_>],
    options: &Options,
    notes: &mut Notes,
) -> Result<Verdict, Malformed> {
    let mut reads = Vec::new();
    for operation in operations {
        let has = |member: &str| !operation.argument[member].is_null();
        if operation.is_read() {
            reads.extend(operation.is_ok().then(|| Read::new(operation)).transpose()?);
        } else if !(has("from") && has("to") && operation.argument["amount"].is_number()) {
            return Err(operation.bad_argument(r#"{"from": account, "to": account, "amount": number}"#));
        }
    }
    let finals = FinalReads::new(operations);
    let is_compared = options.initial.is_some() || finals.are_marked;
    let mut transfers = Vec::new();
    for transfer in operations.iter().filter(|operation| is_compared && !operation.is_read()) {
        let amount = integer(&transfer.argument["amount"]);
        let amount = amount.ok_or_else(|| transfer.bad_argument("a transfer of a whole number"))?;
        transfers.extend((transfer.outcome != Kind::Fail).then_some((transfer, amount)));
    }
    let Some(usual) = usual_total(&reads) else {
        return Ok(Verdict::Undecided("no read succeeded".to_owned()));
    };
    let total = options.total.map_or(usual, i128::from);
    if let Some(anomaly) = reads.iter().find_map(|read| anomaly(read, operations, total, options)) {
        return Ok(Verdict::Invalid(anomaly));
    }
    if reads.iter().all(|read| read.balances.is_empty()) {
        return Ok(Verdict::Undecided("no read shows an account".to_owned()));
    }
    let all_transfers = || operations.iter().filter(|operation| !operation.is_read());
    let acknowledged = all_transfers().filter(|transfer| transfer.is_ok()).count();
    let compared = is_compared.then(|| compare(&transfers, &reads, &finals, options, notes)).flatten();
    let verdict = compared.unwrap_or_else(|| {
        let text =
            "without the initial balances and final reads, a transfer that is lost as a whole goes unnoticed";
        notes.add(NoteKind::UnreadWrite, acknowledged, text.to_owned());
        Verdict::Valid
    });
    let has_changed = acknowledged > 0 || reads.iter().any(|read| read.balances != reads[0].balances);
    Ok(verdict.and_then(|| match all_transfers().next() {
        Some(_) if !has_changed => Verdict::Undecided("no transfer was acknowledged".to_owned()),
        _ => Verdict::Valid,
    }))
}

/// Whether the balances follow from the transfers that did not fail; `None` if the initial balances are unknown.
fn compare(
    transfers: &[(&Operation<'_>, i64)],
    reads: &[Read<'_>],
    finals: &FinalReads<'_>,
    options: &Options,
    notes: &mut Notes,
) -> Option<Verdict> {
    let ends = |transfer: &Operation<'_>| ["from", "to"].map(|end| key_name(&transfer.argument[end]));
    let mut names: Vec<String> = reads.iter().flat_map(|read| read.balances.keys().cloned()).collect();
    names.extend(transfers.iter().flat_map(|(transfer, _)| ends(transfer)));
    // Account 10 follows account 9.
    let order = |one: &String, other: &String| (one.len(), one).cmp(&(other.len(), other));
    names.compact_sort_by(order);
    names.dedup();
    let balances = |read: &Read<'_>| -> Vec<i128> {
        names.iter().map(|name| read.balances.get(name).copied().flatten().map_or(0, i128::from)).collect()
    };
    let precedes_transfers = |read: &&Read<'_>| {
        transfers.first().is_none_or(|(first, _)| read.operation.last_event() < first.invoked)
    };
    let initial = match options.initial {
        Some(each) => vec![i128::from(each); names.len()],
        None => balances(reads.iter().find(precedes_transfers)?),
    };
    let write = |&(transfer, amount): &(_, i64)| {
        let [from, to] = ends(transfer).map(|end| names.partition_point(|name| order(name, &end).is_lt()));
        (transfer, Transfer { from, to, amount: amount.into() })
    };
    let show = |balances: &[i128]| match reads[0].operation.result {
        Value::Array(_) => brief(&balances.iter().map(number).collect()),
        _ => brief(&names.iter().cloned().zip(balances.iter().map(number)).collect()),
    };
    let ledger = Ledger {
        initial,
        writes: transfers.iter().map(write).collect(),
        reads: reads.iter().map(|read| (read.operation.invoked, (read.operation, balances(read)))).collect(),
        noun: "transfers",
        show: &show,
    };
    Some(ledger.check(finals, options, notes))
}

fn number(balance: &i128) -> Value {
    i64::try_from(*balance).map_or_else(|_| balance.to_string().into(), Value::from)
}

/// The defect of one read, with the transfers before it.
fn anomaly(read: &Read<'_>, operations: &[Operation<'_>], total: i128, options: &Options) -> Option<Anomaly> {
    let ((name, clause), read) = (read.defect(total, options)?, read.operation);
    let is_candidate = |other: &&Operation<'_>| {
        !other.is_read() && other.outcome != Kind::Fail && other.invoked < read.last_event()
    };
    let mut transfers: Vec<_> = operations.iter().filter(is_candidate).collect();
    transfers.compact_sort_by_key(|transfer| transfer.last_event());
    let transfers = &transfers[transfers.len().saturating_sub(TRANSFERS)..];
    let mut explanation = format!("{read} returned {}: {clause}.", brief(read.result));
    if !transfers.is_empty() {
        let transfers: Vec<String> = transfers.iter().map(ToString::to_string).collect();
        explanation += &format!(" Latest transfers: {}.", transfers.join(", "));
    }
    Some(Anomaly::new(name, explanation, transfers.iter().copied().chain([read])))
}

/// The total that most reads have; of several, the first to be read.
fn usual_total(reads: &[Read<'_>]) -> Option<i128> {
    let mut counts: OrderedMap<i128, usize> = OrderedMap::new();
    for read in reads {
        *counts.entry(read.total).or_default() += 1;
    }
    reads.iter().map(|read| read.total).min_by_key(|total| Reverse(counts[total]))
}
