//! The tokens and values that calls have sent, and the calls that have received them.
//!
//! A call that is open, was cancelled or has failed may have sent any start of its message, and at any time.

use super::super::world::World;
use super::log;
use super::log::{Entry, Outcome};
use crate::alarm::{Alarm, Rule};
use crate::declare::contents::Contents;
use crate::step::{CallId, HandleName, Origin};
use crate::text::{counted, excerpt};

/// A token, which has one *unit*, or a value, which has one for each byte.
pub(super) struct Message {
    pub(super) origin: Origin,
    is_token: bool,
    /// The units that its call says it has sent. `None` without a success.
    pub(super) accepted: Option<usize>,
    pub(super) arrived: usize,
    /// The call that has received its first unit, and the number of that arrival among all.
    pub(super) arrival: Option<(CallId, usize)>,
}

impl Message {
    fn name(&self) -> String {
        match self.origin {
            origin if self.is_token => format!("token{origin}"),
            Origin { call, earlier: 0 } => format!("the value of {call}"),
            Origin { call, earlier } => format!("value {} of {call}", earlier + 1),
        }
    }

    pub(super) fn missing_units(&self) -> usize {
        self.accepted.unwrap_or(0).saturating_sub(self.arrived)
    }

    /// The first call whose success says that it is sent and flushed.
    pub(super) fn promise(&self, world: &World<'_>) -> Option<CallId> {
        self.accepted.filter(|units| *units > 0)?;
        let operations = &world.object.operations;
        let send = log(world).entry(self.origin.call);
        let kind = operations[send.operation].kind;
        if !operations.iter().any(|operation| operation.kind == kind && operation.flushes) {
            return Some(send.id);
        }

        let flushes_it = |entry: &&Entry| {
            let is_late_enough =
                entry.id == send.id || (entry.handle == send.handle && send.is_before(entry));
            operations[entry.operation].flushes && entry.has_succeeded() && is_late_enough
        };
        log(world).entries.iter().find(flushes_it).map(|entry| entry.id)
    }

    pub(super) fn evidence_of_loss(&self, promise: CallId, has_receiver_ended: bool) -> String {
        let verb = if promise == self.origin.call { "sent" } else { "flushed" };
        let loss = match self.arrived {
            0 => "no call receives it".to_owned(),
            arrived => format!(
                "calls receive only {arrived} of {}",
                counted((arrived + self.missing_units()) as u64, "byte")
            ),
        };
        let receiver = if has_receiver_ended { "has nothing more" } else { "waits for ever" };
        let name =
            if promise == self.origin.call && !self.is_token { "a value".to_owned() } else { self.name() };
        format!("{promise} has {verb} {name}, but {loss}: the receiver {receiver}")
    }
}

pub(super) struct Messages {
    /// The values come first, in the order of [`Contents::values`].
    pub(super) all: Vec<Message>,
    arrivals: usize,
}

impl Messages {
    /// Fails if something has arrived twice, or was never sent. `None` if there are too many values to tell them apart.
    pub(super) fn of(world: &World<'_>) -> Result<Option<Self>, Alarm> {
        let log = log(world);
        let contents = log.contents.lock();
        if !contents.are_distinct() {
            return Ok(None);
        }

        let mut all = Vec::<Message>::new();
        for (origin, bytes) in &contents.values {
            // The count of a vectored write runs through all values of its call.
            let earlier = all.iter().filter(|it| it.origin.call == origin.call).filter_map(|it| it.accepted);
            let accepted = match log.entry(origin.call).outcome() {
                Some(Outcome::Succeeded(Some(count))) => {
                    Some(bytes.len().min(count - earlier.sum::<usize>()))
                }
                Some(Outcome::Succeeded(None)) => Some(bytes.len()),
                _ => None,
            };
            all.push(Message { origin: *origin, is_token: false, accepted, arrived: 0, arrival: None });
        }
        for origin in world.shared.ledger.accounts().origins() {
            let entry = log.entry(origin.call);
            let accepted = (entry.has_succeeded() && !entry.tokens.contains(&origin)).then_some(1);
            all.push(Message { origin, is_token: true, accepted, arrived: 0, arrival: None });
        }

        let mut this = Self { all, arrivals: 0 };
        this.add_bytes(world, &contents)?;
        for entry in &log.entries {
            for token in entry.received_tokens() {
                // A text may only look like a token.
                let Some(index) = this.all.iter().position(|it| it.is_token && it.origin == token) else {
                    continue;
                };
                this.add_arrival(world, index, entry.id)?;
                this.all[index].arrived = 1;
            }
        }
        Ok(Some(this))
    }

    fn add_arrival(&mut self, world: &World<'_>, index: usize, receiver: CallId) -> Result<(), Alarm> {
        self.arrivals += 1;
        let message = &mut self.all[index];
        let Some((first, _)) = message.arrival.replace((receiver, self.arrivals)) else { return Ok(()) };
        let again = if first == receiver {
            " twice".to_owned()
        } else {
            format!(", which {first} has already received")
        };
        // A value that begins again may not have arrived whole.
        let part = if message.is_token { "" } else { "the start of " };
        let evidence = format!("{receiver} receives {part}{}{again}", message.name());
        Err(alarm(world, Rule::DeliveredTwice, receiver, evidence))
    }

    fn add_bytes(&mut self, world: &World<'_>, contents: &Contents) -> Result<(), Alarm> {
        // For each receiving handle, the value that it has begun last.
        let mut latest = Vec::<(&HandleName, usize)>::new();
        for (receiver, chunk) in &contents.received {
            let handle = &log(world).entry(*receiver).handle;
            let mut rest = &chunk[..];
            while let Some(first) = rest.first() {
                if let Some(index) = contents.values.iter().position(|(_, value)| value[0] == *first) {
                    self.add_arrival(world, index, *receiver)?;
                    latest.retain(|(other, _)| *other != handle);
                    latest.push((handle, index));
                }

                let index = latest.iter().find(|(other, _)| *other == handle).map(|(_, index)| *index);
                let expected = index.map_or(&[][..], |index| {
                    let (message, value) = (&self.all[index], &contents.values[index].1);
                    &value[message.arrived..message.accepted.unwrap_or(value.len())]
                });
                let count = common_start(rest, expected);
                let Some(index) = index.filter(|_| count > 0) else {
                    let evidence =
                        evidence_of_wrong_bytes(*receiver, rest, index.map(|it| &self.all[it]), expected);
                    return Err(alarm(world, Rule::WrongBytes, *receiver, evidence));
                };
                self.all[index].arrived += count;
                rest = &rest[count..];
            }
        }
        Ok(())
    }

    /// Two messages have an order if one handle has sent one after the other, and one handle has received one after the other.
    pub(super) fn expect_order(&self, world: &World<'_>) -> Result<(), Alarm> {
        let log = log(world);
        let arrived = self.all.iter().filter_map(|message| {
            let (receiver, number) = message.arrival?;
            Some((message, log.entry(message.origin.call), log.entry(receiver), number))
        });
        let arrived = Vec::from_iter(arrived);

        for &(early, early_send, late_receive, late_number) in
            arrived.iter().filter(|it| it.0.accepted.is_some())
        {
            for &(late, late_send, early_receive, early_number) in &arrived {
                let is_sent_later = if early_send.id == late_send.id {
                    early.origin < late.origin
                } else {
                    early_send.is_before(late_send) && early_send.handle == late_send.handle
                };
                let is_received_sooner = if early_receive.id == late_receive.id {
                    early.is_token == late.is_token && early_number < late_number
                } else {
                    early_receive.is_before(late_receive) && early_receive.handle == late_receive.handle
                };
                // A rival may have had the earlier message, and have put it back.
                let is_cancelled_rival = |other: &Entry| {
                    let overlaps = !other.is_before(early_receive) && !early_receive.is_before(other);
                    overlaps
                        && other.outcome() == Some(Outcome::Cancelled)
                        && other.handle.kind == early_receive.handle.kind
                };
                if is_sent_later && is_received_sooner && !log.entries.iter().any(is_cancelled_rival) {
                    let receiver = early_receive.id;
                    let evidence = format!(
                        "{receiver} receives {} before {}, which was sent first",
                        late.name(),
                        early.name()
                    );
                    return Err(alarm(world, Rule::OutOfOrder, receiver, evidence));
                }
            }
        }
        Ok(())
    }

    pub(super) fn has_kept_promise(&self, world: &World<'_>) -> bool {
        self.all.iter().any(|message| message.missing_units() == 0 && message.promise(world).is_some())
    }

    /// Of the messages that were sent and flushed.
    pub(super) fn missing_units(&self, world: &World<'_>) -> usize {
        self.all.iter().filter(|message| message.promise(world).is_some()).map(Message::missing_units).sum()
    }
}

fn alarm(world: &World<'_>, rule: Rule, call: CallId, evidence: String) -> Alarm {
    Alarm::new(rule, world.object.operations[log(world).entry(call).operation].name, evidence)
}

fn common_start(first: &[u8], second: &[u8]) -> usize {
    let length = first.len().min(second.len());
    // A loop over each byte would take most of the time of an unoptimised search.
    if first[..length] == second[..length] {
        return length;
    }
    first.iter().zip(second).take_while(|(first, second)| first == second).count()
}

fn evidence_of_wrong_bytes(
    receiver: CallId,
    wrong: &[u8],
    before: Option<&Message>,
    expected: &[u8],
) -> String {
    let shown = |bytes: &[u8]| excerpt(&bytes.escape_ascii().to_string(), 12);
    let start = format!("{receiver} receives \"{}\"", shown(wrong));
    let Some(message) = before else { return format!("{start}, with which no value begins") };

    let place = format!("after {} of {}", counted(message.arrived as u64, "byte"), message.name());
    match expected {
        [] => format!("{start} {place}, which has sent no more"),
        _ => format!("{start} {place}: expected \"{}\"", shown(expected)),
    }
}
