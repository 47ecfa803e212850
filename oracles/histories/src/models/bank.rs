//! `bank`: transfers keep the sum of all balances, so each read has the same total.
//!
//! The anomalies are Jepsen's. As there, a stale read and a transfer that is lost as a whole go unnoticed.

use std::cmp::Reverse;

use serde_json::Value;
use sim_ordered::{CompactSort, OrderedMap};

use crate::operation::Operation;
use crate::value::{brief, integer};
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

pub fn check(operations: &[Operation<'_>], options: &Options) -> Result<Verdict, Malformed> {
    let mut reads = Vec::new();
    for operation in operations {
        let has = |member: &str| !operation.argument[member].is_null();
        if operation.is_read() {
            reads.extend(operation.is_ok().then(|| Read::new(operation)).transpose()?);
        } else if !(has("from") && has("to") && operation.argument["amount"].is_number()) {
            return Err(operation.bad_argument(r#"{"from": account, "to": account, "amount": number}"#));
        }
    }
    let Some(usual) = usual_total(&reads) else {
        return Ok(Verdict::Undecided("no read succeeded".to_owned()));
    };
    let total = options.total.map_or(usual, i128::from);
    let found = reads.iter().find_map(|read| Some((read.operation, read.defect(total, options)?)));
    let Some((read, (name, clause))) = found else { return Ok(Verdict::Valid) };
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
    Ok(Verdict::Invalid(Anomaly::new(name, explanation, transfers.iter().copied().chain([read]))))
}

/// The total that most reads have; of several, the first to be read.
fn usual_total(reads: &[Read<'_>]) -> Option<i128> {
    let mut counts: OrderedMap<i128, usize> = OrderedMap::new();
    for read in reads {
        *counts.entry(read.total).or_default() += 1;
    }
    reads.iter().map(|read| read.total).min_by_key(|total| Reverse(counts[total]))
}
