//! The property of a storage engine: after a crash it holds the result of its first writes, and none that it had acknowledged as
//! durable is missing.
//!
//! ```text
//!   stdin: 1 put sync k1 1-1    stdout: 1 ok
//!   stdin: 2 put async k2 1-2   stdout: 2 ok     ──crash──►   stdin: 0 list   stdout: k1 1-1 | 0 ok    write 2 is lost: allowed
//!   stdin: 3 put async k1 1-3
//! ```
//!
//! Invariant: it reads what clients of the engine could see, and nothing else.
//! Not here: which contents are allowed (`recovery.rs`).

use std::collections::BTreeMap;

use sim_runtime::event::Event;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::verdict::Findings;

use crate::command::{Command, Contents};
use crate::recovery::{Difference, Sent, difference, held_writes};

/// Judges what an engine lists against what it was told before.
#[derive(Debug)]
pub(crate) struct Judge {
    seen: Cursor,
    /// How many commands the driver may execute at once.
    clients: u64,
    /// All writes that the engine may hold, in the order of their commands.
    writes: Vec<Sent>,
    /// Places of writes without an answer, by the numbers of their commands.
    unanswered: BTreeMap<String, usize>,
    /// While the engine lists: the number of that command, and what it has listed so far.
    list: Option<(String, Contents)>,
    /// The number of listings that were compared with earlier writes.
    compared: u64,
}

impl Judge {
    pub(crate) fn new(clients: u64) -> Self {
        Self {
            seen: Cursor::default(),
            clients,
            writes: Vec::new(),
            unanswered: BTreeMap::new(),
            list: None,
            compared: 0,
        }
    }

    fn told(&mut self, number: &str, command: Command, record: u64, found: &mut Findings) {
        let write = match command {
            // The engine has started. Whatever it was told before has no answer.
            Command::List => {
                self.unanswered.clear();
                self.list = Some((number.to_owned(), Contents::default()));
                return;
            }
            Command::Write(write) => write,
        };
        let missing = match &self.list {
            Some((number, _)) => Some(number),
            None if self.unanswered.len() as u64 >= self.clients => self.unanswered.keys().next(),
            None => None,
        };
        if let Some(number) = missing {
            let evidence = format!(
                "the driver read the next command before it printed `{number} ok`, or did not flush its output"
            );
            found.because([record]).violation(ANSWERS, "", evidence);
        }
        self.unanswered.insert(number.to_owned(), self.writes.len());
        self.writes.push(Sent { write, began: record, returned: u64::MAX, is_durable: false });
    }

    fn answered(&mut self, line: &str, event: &Event, found: &mut Findings) {
        let number = line.strip_suffix(" ok");
        if let Some((list, contents)) = &mut self.list {
            if number == Some(list) {
                let listed = std::mem::take(contents);
                self.list = None;
                self.judge(&listed, event, found);
            } else {
                let (key, value) = line.split_once(' ').unwrap_or((line, ""));
                contents.insert(key.to_owned(), value.to_owned());
            }
        } else if let Some(at) = number.and_then(|number| self.unanswered.remove(number)) {
            let sent = &mut self.writes[at];
            (sent.returned, sent.is_durable) = (event.record, sent.write.is_synced);
        } else {
            let expected =
                self.unanswered.keys().next().map_or("nothing".to_owned(), |number| format!("`{number} ok`"));
            let evidence = format!("the driver printed `{line}` instead of {expected}");
            found.because([event.record]).violation(ANSWERS, "", evidence);
        }
    }

    fn judge(&mut self, listed: &Contents, event: &Event, found: &mut Findings) {
        self.compared += u64::from(!self.writes.is_empty());
        if let Some(held) = held_writes(&self.writes, listed) {
            let seen = |sent: &Sent| Sent { returned: sent.returned.min(event.record), ..sent.clone() };
            self.writes = held.into_iter().map(seen).collect();
            return;
        }
        let Difference { kind, evidence, records } = difference(&self.writes, listed);
        found.because(records.into_iter().chain([event.record])).violation(PROPERTY, kind, evidence);
    }
}

const ANSWERS: &str = "answers of the driver";
const PROPERTY: &str = "acknowledged writes survive";

impl Invariant for Judge {
    fn name(&self) -> &'static str {
        PROPERTY
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        for event in view.events(&mut self.seen) {
            let Ok(line) = event.text("line") else { continue };
            match event.name.as_str() {
                "stdin" => {
                    let command = line
                        .split_once(' ')
                        .and_then(|(number, command)| Some((number, Command::parse(command)?)));
                    let (number, command) = command.expect("only commands are sent");
                    self.told(number, command, event.record, found);
                }
                "stdout" => self.answered(line, event, found),
                _ => {}
            }
        }
    }

    fn finish(&mut self, view: &View<'_>, _found: &mut Findings) {
        match self.compared {
            0 => view.own_check().not_applicable("the engine has not started again after a write"),
            listings => view.own_check().held(listings, "restart"),
        }
    }
}
