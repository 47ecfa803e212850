//! Decides whether a missing message had to arrive. A correct object loses messages when a pipe fails, or a receiver goes or closes.

use super::super::world::World;
use super::log;
use super::log::Entry;
use super::messages::{Message, Messages};
use crate::declare::operations::{Access, CLONE};
use crate::pipe::connection::Usage;
use crate::step::{CallId, HandleName};

/// The operations that send and receive, as the declaration says and this sequence shows.
pub(super) struct Roles<'a> {
    world: &'a World<'a>,
    sending: Vec<usize>,
    receiving: Vec<usize>,
    /// The kinds whose messages the receiving operations get. `None` stands for all, if the declaration names those operations.
    served_kinds: Option<Vec<usize>>,
    pipes: Usage,
}

impl<'a> Roles<'a> {
    pub(super) fn of(world: &'a World<'a>, messages: &Messages) -> Self {
        let operations = &world.object.operations;
        let operation_of = |id: CallId| log(world).entry(id).operation;
        let sending = Vec::from_iter(messages.all.iter().map(|message| operation_of(message.origin.call)));
        let mut receiving = Vec::from_iter((0..operations.len()).filter(|index| operations[*index].receives));
        let mut served_kinds = receiving.is_empty().then(Vec::new);

        for message in &messages.all {
            // A send that returns the message which it displaces cannot empty the object.
            let receiver = message.arrival.map(|(id, _)| operation_of(id)).filter(|it| !sending.contains(it));
            let Some(receiver) = receiver else { continue };
            if !receiving.contains(&receiver) {
                receiving.push(receiver);
            }
            if let Some(kinds) = &mut served_kinds {
                kinds.push(operations[operation_of(message.origin.call)].kind);
            }
        }
        Self { world, sending, receiving, served_kinds, pipes: world.usage_of_pipes() }
    }

    /// Each receiving operation with each of its handles.
    pub(super) fn receivers(&self) -> Vec<(usize, HandleName)> {
        let kinds = self.world.shared.kinds.borrow();
        let handles = |index: usize| &kinds[self.world.object.operations[index].kind].handles;
        // One that consumes its handle would excuse all that it leaves behind, so it comes last.
        let mut operations = self.receiving.clone();
        operations.sort_by_key(|index| self.world.object.operations[*index].access == Access::Consuming);
        operations
            .into_iter()
            .flat_map(|index| handles(index).iter().map(move |it| (index, it.name.clone())))
            .collect()
    }

    /// A message that had to arrive and has not, with the call that has promised it.
    pub(super) fn first_missing<'m>(
        &self,
        messages: &'m Messages,
        has_receiver_ended: bool,
    ) -> Option<(&'m Message, CallId)> {
        let receivers = self.receivers();
        if !self.receiving.iter().all(|operation| receivers.iter().any(|it| it.0 == *operation)) {
            return None;
        }
        messages.all.iter().filter(|message| message.missing_units() > 0).find_map(|message| {
            let promise = message.promise(self.world)?;
            let send = log(self.world).entry(message.origin.call);
            let kind = self.world.object.operations[send.operation].kind;

            let is_served = self.served_kinds.as_ref().is_none_or(|kinds| kinds.contains(&kind));
            // A call that has met the failure itself must not report a success.
            let is_lost_with_pipe = self.pipes.has_failed && !self.pipes.refused.contains(&Some(promise));
            let is_excused = is_lost_with_pipe
                || self.is_lost_with_handle(send)
                || self.may_be_discarded(send, has_receiver_ended);
            (is_served && !is_excused).then_some((message, promise))
        })
    }

    /// Any handle may own messages, apart from one that only sends. That one too may end a task that still has to write them to a pipe.
    fn is_lost_with_handle(&self, send: &Entry) -> bool {
        let operations = &self.world.object.operations;
        let log = log(self.world);
        let is_consumed = |entry: &&Entry| {
            operations[entry.operation].access == Access::Consuming && !entry.has_kept_handle
        };
        let mut gone =
            log.dropped.iter().chain(log.entries.iter().filter(is_consumed).map(|it| &it.handle.kind));

        let does_sender_receive =
            self.receiving.iter().any(|it| operations[*it].kind_name == send.handle.kind);
        let has_task_on_pipe = self.pipes.readers.contains(&None);
        gone.any(|kind| *kind != send.handle.kind || does_sender_receive || has_task_on_pipe)
    }

    /// A call such as `close` may end the receiver before it has all messages, or read them from a pipe in its place.
    fn may_be_discarded(&self, send: &Entry, has_receiver_ended: bool) -> bool {
        log(self.world).entries.iter().any(|entry| {
            let operation = &self.world.object.operations[entry.operation];
            let is_harmless = self.sending.contains(&entry.operation)
                || self.receiving.contains(&entry.operation)
                || operation.name == CLONE
                || (operation.access == Access::Consuming && entry.is_before(send))
                || (operation.flushes && entry.handle == send.handle);
            !is_harmless && (has_receiver_ended || self.pipes.readers.contains(&Some(entry.id)))
        })
    }
}
