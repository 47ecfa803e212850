//! Reads `client` and `clients`: the programs of the client nodes, and their number.

use crate::file::syntax::problem::{Problem, Result};
use crate::file::syntax::value::Value;
use crate::model::cluster::{Client, Words};

pub(crate) const MAX_CLIENTS: u16 = 32;

pub(crate) struct Clients {
    /// A kind with a `count` is listed so many times.
    pub(crate) programs: Vec<Client>,
    has_counts: bool,
}

impl Clients {
    /// `client` is a command, or a mapping from names to commands or to `{command, count}`.
    pub(crate) fn read(client: Value<'_>, words: &mut dyn FnMut(Value<'_>) -> Result<Words>) -> Result<Self> {
        if !client.is_map() {
            return Ok(Self {
                programs: vec![Client { kind: None, command: words(client)? }],
                has_counts: false,
            });
        }
        let (mut programs, mut has_counts) = (Vec::new(), false);
        for entry in client.entries()? {
            if ["command", "count"].contains(&entry.key) {
                let cause = format!("`{}` in `client` belongs to a kind of client", entry.key);
                return Err(Problem::new(
                    entry.line,
                    cause,
                    "write `client: {NAME: {command: ..., count: 2}}`",
                ));
            }
            let (mut command, mut count) = (entry, None);
            if entry.is_map() {
                let fields = entry.fields(&["command", "count"])?;
                command = fields.get("command").ok_or_else(|| entry.invalid("add `command`"))?;
                count = fields.read("count", |count| count.number(1..=MAX_CLIENTS))?;
            }
            has_counts |= count.is_some();
            let program = Client { kind: Some(entry.key.to_owned()), command: words(command)? };
            programs.extend(std::iter::repeat_n(program, count.unwrap_or(1).into()));
        }
        if !(1..=MAX_CLIENTS.into()).contains(&programs.len()) {
            return Err(
                client.invalid(format!("expected 1 to {MAX_CLIENTS} clients, found {}", programs.len()))
            );
        }
        Ok(Self { programs, has_counts })
    }

    /// The number of client nodes, given the key `clients` and its default for one kind.
    pub(crate) fn count(&self, clients: Option<Value<'_>>, usual: u16) -> Result<u16> {
        let listed = self.programs.len() as u16;
        match clients {
            None if self.has_counts => Ok(listed),
            None => Ok(usual.max(listed)),
            Some(clients) if self.has_counts => Err(Problem::new(
                clients.line,
                "`clients` cannot be combined with `count` in `client`",
                "remove one of them",
            )),
            Some(clients) => match clients.number(1..=MAX_CLIENTS)? {
                count if count < listed => {
                    Err(clients.invalid(format!("`client` has {listed} kinds, and each needs a client")))
                }
                count => Ok(count),
            },
        }
    }
}
