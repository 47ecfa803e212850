//! An `epoll` instance.
//!
//! ```text
//!   object ──edge──► interest joins the ready list ──epoll_wait──► its events are read and reported
//!                               ▲────────────── level-triggered: it joins again ──────────────┘
//! ```
//!
//! Invariants: a wait looks only at the ready list, so idle descriptors cost nothing; an interest belongs to a descriptor's number
//! and its open file, and lasts until that file is closed everywhere.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ffi::c_int;
use std::path::PathBuf;
use std::rc::{Rc, Weak};

use sim_ordered::OrderedMap;
use sim_world::net::posix::Charge;

use super::blocking::buffer_memory;
use super::{Events, Object, OpenFile, WaitQueue, Watcher, refuse_with};
use crate::abi::{Errno, Fd, Result, require};

const EXCLUSIVE: u32 = libc::EPOLLEXCLUSIVE as u32;
const ALLOWED_WITH_EXCLUSIVE: u32 = EXCLUSIVE
    | (libc::EPOLLIN | libc::EPOLLOUT | libc::EPOLLERR | libc::EPOLLHUP | libc::EPOLLWAKEUP | libc::EPOLLET)
        as u32;
/// The longest chain of instances that watch each other.
const MAX_CHAIN: usize = 5;
/// The most chains through one interest. It bounds the work for one edge.
const MAX_PATHS: usize = 1_000;

struct Interest {
    this: Weak<Interest>,
    epoll: Weak<Epoll>,
    file: Weak<OpenFile>,
    request: Cell<libc::epoll_event>,
    /// Empty after a one-shot interest was reported.
    wanted: Cell<Events>,
    /// Whether it is in the ready list, or is being reported.
    is_listed: Cell<bool>,
    _charge: Charge,
}

impl Interest {
    fn events(&self) -> Events {
        self.file.upgrade().map_or(Events::empty(), |file| file.object.events() & self.wanted.get())
    }

    fn arm(&self, request: libc::epoll_event) {
        self.request.set(request);
        self.wanted.set(Events::from_bits_retain(request.events) | Events::ERR | Events::HUP);
        self.notify(self.events());
    }
}

impl Watcher for Interest {
    fn notify(&self, events: Events) {
        if let Some(epoll) = self.epoll.upgrade()
            && events.intersects(self.wanted.get())
        {
            epoll.enqueue(self);
            epoll.queue.notify(Events::IN);
        }
    }
}

#[derive(Default)]
pub(crate) struct Epoll {
    /// Interests in closed files are removed when their number is next used.
    interests: RefCell<OrderedMap<Fd, Vec<Rc<Interest>>>>,
    ready: RefCell<VecDeque<Weak<Interest>>>,
    /// Its interests in other instances, and theirs in it.
    children: RefCell<Vec<Weak<Interest>>>,
    parents: RefCell<Vec<Weak<Interest>>>,
    pub(crate) queue: WaitQueue,
}

impl Epoll {
    /// The open files in which it has an interest.
    pub(crate) fn watched_files(&self) -> Vec<Rc<OpenFile>> {
        self.interests.borrow().values().flatten().filter_map(|interest| interest.file.upgrade()).collect()
    }

    /// `epoll_ctl`. An exclusive interest wakes every instance, which epoll_ctl(2) permits.
    pub(crate) fn control(
        self: &Rc<Self>,
        operation: c_int,
        fd: Fd,
        file: &Rc<OpenFile>,
        request: libc::epoll_event,
    ) -> Result<()> {
        let nested = file.downcast::<Self>();
        require(nested.is_none_or(|nested| !std::ptr::eq(nested, &**self)), libc::EINVAL)?;
        if request.events & EXCLUSIVE != 0 {
            let is_valid = nested.is_none() && request.events & !ALLOWED_WITH_EXCLUSIVE == 0;
            require(operation == libc::EPOLL_CTL_ADD && is_valid, libc::EINVAL)?;
        }
        let mut interests = self.interests.borrow_mut();
        let of_fd = interests.entry(fd).or_default();
        of_fd.retain(|interest| interest.file.strong_count() > 0);
        match (operation, of_fd.iter().position(|interest| interest.file.as_ptr() == Rc::as_ptr(file))) {
            (libc::EPOLL_CTL_ADD, None) => of_fd.push(self.watch(file, request)?),
            (libc::EPOLL_CTL_ADD, Some(_)) => return Err(Errno(libc::EEXIST)),
            (libc::EPOLL_CTL_MOD, Some(at)) if of_fd[at].request.get().events & EXCLUSIVE == 0 => {
                of_fd[at].arm(request)
            }
            (libc::EPOLL_CTL_DEL, Some(at)) => drop(of_fd.remove(at)),
            (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, None) => return Err(Errno(libc::ENOENT)),
            _ => return Err(Errno(libc::EINVAL)),
        }
        Ok(())
    }

    fn watch(self: &Rc<Self>, file: &Rc<OpenFile>, request: libc::epoll_event) -> Result<Rc<Interest>> {
        let memory = buffer_memory();
        if memory.is_overdrawn() {
            return Err(refuse_with(libc::ENOSPC, "epoll_ctl beyond the node's buffer memory"));
        }
        let interest = Rc::new_cyclic(|this| Interest {
            this: this.clone(),
            epoll: Rc::downgrade(self),
            file: Rc::downgrade(file),
            request: Cell::new(request),
            wanted: Cell::default(),
            is_listed: Cell::default(),
            _charge: memory.charge(2 * size_of::<Interest>()),
        });
        if let Some(nested) = file.downcast::<Self>() {
            let (below, above) = (nested.chains(Self::watched, self)?, self.chains(Self::watchers, nested)?);
            require(below.longest + above.longest <= MAX_CHAIN, libc::ELOOP)?;
            require(below.count.saturating_mul(above.count) <= MAX_PATHS, libc::EINVAL)?;
            for links in [&self.children, &nested.parents] {
                links.borrow_mut().retain(|link| link.strong_count() > 0);
                links.borrow_mut().push(interest.this.clone());
            }
        }
        file.object.wait_queue().ok_or(Errno(libc::EPERM))?.subscribe(interest.this.clone());
        interest.arm(request);
        Ok(interest)
    }

    fn watched(&self) -> Vec<Rc<Self>> {
        self.children
            .borrow()
            .iter()
            .filter_map(|link| link.upgrade()?.file.upgrade()?.downcast_rc())
            .collect()
    }

    fn watchers(&self) -> Vec<Rc<Self>> {
        self.parents.borrow().iter().filter_map(|link| link.upgrade()?.epoll.upgrade()).collect()
    }

    /// Measures the chains that begin here. Fails if one reaches `forbidden`.
    fn chains(&self, next: fn(&Self) -> Vec<Rc<Self>>, forbidden: &Self) -> Result<Chains> {
        require(!std::ptr::eq(self, forbidden), libc::ELOOP)?;
        next(self).iter().try_fold(Chains { longest: 1, count: 1 }, |all, epoll| {
            let Chains { longest, count } = epoll.chains(next, forbidden)?;
            Ok(Chains { longest: all.longest.max(longest + 1), count: all.count + count })
        })
    }

    fn enqueue(&self, interest: &Interest) {
        if interest.is_listed.replace(true) {
            return;
        }

        let ready = &mut *self.ready.borrow_mut();
        if ready.len() == ready.capacity() {
            // Otherwise the removed interests of a program that never waits would fill the memory.
            ready.retain(|interest| interest.strong_count() > 0);
            ready.reserve(ready.len());
        }
        ready.push_back(interest.this.clone());
    }

    /// Takes the first interest that has events. Those before it leave the ready list.
    #[inline(always)]
    fn take_ready(&self) -> Option<(Rc<Interest>, libc::epoll_event)> {
        loop {
            let Some(interest) = self.ready.borrow_mut().pop_front()?.upgrade() else { continue };
            let event = libc::epoll_event { events: interest.events().bits(), ..interest.request.get() };
            if event.events != 0 {
                return Some((interest, event));
            }
            interest.is_listed.set(false);
        }
    }

    /// Undoes [`Epoll::take_ready`].
    fn put_back(&self, interest: &Interest) {
        self.ready.borrow_mut().push_front(interest.this.clone());
    }

    /// Passes at most `limit` events to `store`, and returns their number. They stay ready if it fails. `limit` is not 0.
    pub(crate) fn report(
        &self,
        limit: usize,
        store: impl FnOnce(&[libc::epoll_event]) -> Result<()>,
    ) -> Result<usize> {
        let Some((interest, event)) = self.take_ready() else { return Ok(0) };
        // Most waits end with one event, which needs no allocation.
        if self.ready.borrow().is_empty() {
            return self.conclude(&[interest], store(&[event]));
        }

        let mut interests = vec![interest];
        let mut events = vec![event];
        while events.len() < limit
            && let Some((interest, event)) = self.take_ready()
        {
            interests.push(interest);
            events.push(event);
        }
        self.conclude(&interests, store(&events))
    }

    /// Returns the number of the `taken` interests, after those that stay ready have joined the list again.
    #[inline(always)]
    fn conclude(&self, taken: &[Rc<Interest>], stored: Result<()>) -> Result<usize> {
        if let Err(error) = stored {
            taken.iter().rev().for_each(|interest| self.put_back(interest));
            return Err(error);
        }

        for interest in taken {
            interest.is_listed.set(false);
            let flags = interest.request.get().events as c_int;
            if flags & libc::EPOLLONESHOT != 0 {
                interest.wanted.set(Events::empty());
            } else if flags & libc::EPOLLET == 0 {
                self.enqueue(interest);
            }
        }
        Ok(taken.len())
    }
}

struct Chains {
    longest: usize,
    count: usize,
}

impl Object for Epoll {
    fn name(&self) -> PathBuf {
        "anon_inode:[eventpoll]".into()
    }

    fn has_transfers(&self) -> bool {
        false
    }

    fn seek(&self, _offset: i64, _whence: c_int) -> Result<u64> {
        Ok(0)
    }

    fn events(&self) -> Events {
        Events::IN.when(self.take_ready().inspect(|(interest, _)| self.put_back(interest)).is_some())
    }

    fn wait_queue(&self) -> Option<&WaitQueue> {
        Some(&self.queue)
    }
}
