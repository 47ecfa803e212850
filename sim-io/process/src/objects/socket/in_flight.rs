//! Open files that were sent over a Unix socket and not yet received.
//!
//! The machine owns them, and a message holds only a ticket. So sockets that hold each other are freed with the machine, and a long
//! chain of them closes without recursion.

use std::cell::{Cell, RefCell};
use std::rc::{Rc, Weak};

use sim_ordered::OrderedMap;

use crate::abi::{Result, require};
use crate::objects::OpenFile;

#[derive(Default)]
pub(super) struct InFlight {
    files: RefCell<OrderedMap<u64, Vec<Rc<OpenFile>>>>,
    count: Cell<usize>,
    issued: Cell<u64>,
    /// The files of discarded messages, which the outermost [`InFlight::discard`] closes.
    closing: RefCell<Vec<Rc<OpenFile>>>,
    is_closing: Cell<bool>,
}

impl InFlight {
    pub(super) fn store(self: &Rc<Self>, files: Vec<Rc<OpenFile>>, limit: u64) -> Result<Ticket> {
        require(self.count.get() as u64 <= limit, libc::ETOOMANYREFS)?;
        let number = self.issued.replace(self.issued.get() + 1);
        self.count.set(self.count.get() + files.len());
        self.files.borrow_mut().insert(number, files);
        Ok(Ticket { table: Rc::downgrade(self), number })
    }

    fn discard(&self, number: u64) {
        let files = self.files.borrow_mut().remove(&number).unwrap_or_default();
        self.count.set(self.count.get() - files.len());
        self.closing.borrow_mut().extend(files);
        if !self.is_closing.replace(true) {
            std::iter::from_fn(|| self.closing.borrow_mut().pop()).for_each(drop);
            self.is_closing.set(false);
        }
    }
}

/// The files of one message.
pub(super) struct Ticket {
    table: Weak<InFlight>,
    number: u64,
}

impl Ticket {
    pub(super) fn files(&self) -> Vec<Rc<OpenFile>> {
        self.table.upgrade().map(|table| table.files.borrow()[&self.number].clone()).unwrap_or_default()
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        if let Some(table) = self.table.upgrade() {
            table.discard(self.number);
        }
    }
}
