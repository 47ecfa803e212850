//! Watches of files and folders. Real and generated files never change, so their watches have no events.

use std::cell::{Cell, OnceCell, RefCell};
use std::collections::VecDeque;
use std::ffi::{OsStr, c_int};
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::rc::{Rc, Weak};

use futures::future::LocalBoxFuture;
use sim_ordered::OrderedMap;
use sim_world::fs::inodes::Inode;

use super::node::{FileSystem, Key};
use crate::abi::{Errno, Result, require};
use crate::native::memory::Memory;
use crate::objects::{Events, Object, Transfer, WaitQueue};

/// The defaults of `/proc/sys/fs/inotify`.
const MAX_EVENTS: usize = 16_384;
const MAX_INSTANCES: usize = 128;

const HEADER_BYTES: usize = size_of::<libc::inotify_event>();

/// The instances of a machine, or those that watch files in volumes.
#[derive(Default)]
pub(crate) struct Watches {
    instances: RefCell<Vec<Weak<Inotify>>>,
    last_cookie: Cell<u32>,
    pub(super) in_volumes: OnceCell<Rc<Watches>>,
}

impl Watches {
    pub(crate) fn create(&self) -> Result<Rc<Inotify>> {
        let mut instances = self.instances.borrow_mut();
        instances.retain(|instance| instance.strong_count() > 0);
        require(instances.len() < MAX_INSTANCES, libc::EMFILE)?;
        let instance = Rc::default();
        instances.push(Rc::downgrade(&instance));
        Ok(instance)
    }

    /// Those that hear of changes of `file`.
    fn of(&self, file: Key) -> &Self {
        self.in_volumes
            .get()
            .filter(|_| matches!(file.0, FileSystem::Volume(_)))
            .map_or(self, |shared| shared)
    }

    /// Lets `instance` watch `file`, and returns the number of the watch.
    pub(crate) fn add(&self, instance: &Rc<Inotify>, file: Key, mask: u32) -> Result<c_int> {
        let mut instances = self.of(file).instances.borrow_mut();
        instances.retain(|known| known.strong_count() > 0);
        if !instances.iter().any(|known| known.as_ptr() == Rc::as_ptr(instance)) {
            instances.push(Rc::downgrade(instance));
        }
        instance.add(file, mask)
    }

    /// The number that joins the two events of a rename.
    pub(crate) fn new_cookie(&self) -> u32 {
        self.last_cookie.set(self.last_cookie.get().wrapping_add(1));
        self.last_cookie.get()
    }

    fn send(&self, watched: Key, mask: u32, cookie: u32, name: &OsStr) {
        let instances: Vec<_> =
            self.of(watched).instances.borrow().iter().filter_map(Weak::upgrade).collect();
        instances.iter().for_each(|instance| instance.receive(watched, mask, cookie, name));
    }

    /// Tells the watches of `inode` and of its folder.
    pub(crate) fn notify(&self, inode: &Inode, event: u32) {
        if self.of(Key::of(inode)).instances.borrow().is_empty() {
            return;
        }
        let unlinked = if inode.is_removed() && event != libc::IN_ATTRIB { libc::IN_EXCL_UNLINK } else { 0 };
        let mask = event | folder_flag(inode) | unlinked;
        if let Some((folder, name)) = inode.metadata(|_, extras| extras.found_at.clone()) {
            self.send(Key(Key::of(inode).0, folder.0), mask, 0, &name);
        }
        self.notify_self(inode, mask);
    }

    pub(crate) fn notify_self(&self, inode: &Inode, event: u32) {
        self.send(Key::of(inode), event, 0, OsStr::new(""));
    }

    /// Tells the watches of `folder` that `entry` has got or lost the name `name`.
    pub(crate) fn notify_entry(&self, folder: &Inode, name: &OsStr, entry: &Inode, event: u32, cookie: u32) {
        self.send(Key::of(folder), event | folder_flag(entry), cookie, name);
    }

    /// Ends the watches of `inode` if it ends with the caller's reference.
    pub(crate) fn notify_if_gone(&self, inode: &Inode) {
        if !self.of(Key::of(inode)).instances.borrow().is_empty() && !inode.has_other_users() {
            self.notify_self(inode, libc::IN_DELETE_SELF);
        }
    }
}

fn folder_flag(inode: &Inode) -> u32 {
    if inode.is_folder() { libc::IN_ISDIR } else { 0 }
}

#[derive(Copy, Clone)]
struct Watch {
    id: c_int,
    mask: u32,
}

#[derive(Default)]
pub(crate) struct Inotify {
    watches: RefCell<OrderedMap<Key, Watch>>,
    last_id: Cell<c_int>,
    /// Encoded events.
    queue: RefCell<VecDeque<Vec<u8>>>,
    waiters: WaitQueue,
}

impl Inotify {
    fn add(&self, file: Key, mask: u32) -> Result<c_int> {
        let mut watches = self.watches.borrow_mut();
        require(mask & libc::IN_MASK_CREATE == 0 || !watches.contains_key(&file), libc::EEXIST)?;
        let watch = watches.entry(file).or_insert_with(|| {
            self.last_id.set(self.last_id.get() + 1);
            Watch { id: self.last_id.get(), mask }
        });
        watch.mask = if mask & libc::IN_MASK_ADD == 0 { mask } else { watch.mask | mask };
        Ok(watch.id)
    }

    pub(crate) fn remove(&self, id: c_int) -> Result<()> {
        let file = self.watches.borrow().iter().find(|(_, watch)| watch.id == id).map(|(file, _)| *file);
        self.end(file.ok_or(Errno(libc::EINVAL))?, id);
        Ok(())
    }

    fn end(&self, file: Key, id: c_int) {
        self.watches.borrow_mut().remove(&file);
        self.push(encode(id, libc::IN_IGNORED, 0, b""));
    }

    /// `mask` has `IN_EXCL_UNLINK` if the file has no name.
    fn receive(&self, file: Key, mask: u32, cookie: u32, name: &OsStr) {
        let Some(watch) = self.watches.borrow().get(&file).copied() else { return };
        let is_wanted =
            watch.mask & mask & libc::IN_ALL_EVENTS != 0 && watch.mask & mask & libc::IN_EXCL_UNLINK == 0;
        if is_wanted {
            self.push(encode(watch.id, mask & !libc::IN_EXCL_UNLINK, cookie, name.as_bytes()));
        }
        if mask == libc::IN_DELETE_SELF || is_wanted && watch.mask & libc::IN_ONESHOT != 0 {
            self.end(file, watch.id);
        }
    }

    /// An event that equals the last one in the queue is dropped.
    fn push(&self, event: Vec<u8>) {
        let mut queue = self.queue.borrow_mut();
        let event = if queue.len() < MAX_EVENTS { event } else { encode(-1, libc::IN_Q_OVERFLOW, 0, b"") };
        if queue.back() != Some(&event) {
            queue.push_back(event);
            drop(queue);
            self.waiters.notify(Events::IN);
        }
    }
}

fn encode(id: c_int, mask: u32, cookie: u32, name: &[u8]) -> Vec<u8> {
    let len = if name.is_empty() { 0 } else { (name.len() + 1).next_multiple_of(HEADER_BYTES) };
    let mut bytes = [id as u32, mask, cookie, len as u32].map(u32::to_ne_bytes).concat();
    bytes.extend(name);
    bytes.resize(HEADER_BYTES + len, 0);
    bytes
}

impl Object for Inotify {
    fn name(&self) -> PathBuf {
        "anon_inode:inotify".into()
    }

    fn read<'a>(&'a self, transfer: &'a mut Transfer) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async {
            let has_events = || !self.queue.borrow().is_empty();
            require(has_events() || !transfer.is_nonblocking(), libc::EAGAIN)?;
            self.waiters.until(|| has_events().then_some(())).await;
            let mut queue = self.queue.borrow_mut();
            while let Some(event) = queue.front().filter(|event| event.len() <= transfer.remaining()) {
                transfer.put(event)?;
                queue.pop_front();
            }
            require(transfer.done() > 0, libc::EINVAL)
        })
    }

    fn ioctl(&self, memory: Memory, request: u64, argument: u64) -> Option<Result<i64>> {
        let queued = || self.queue.borrow().iter().map(Vec::len).sum::<usize>() as c_int;
        (request as libc::Ioctl == libc::FIONREAD).then(|| memory.put(argument, queued()).map(|()| 0))
    }

    fn events(&self) -> Events {
        if self.queue.borrow().is_empty() { Events::empty() } else { Events::IN }
    }

    fn wait_queue(&self) -> Option<&WaitQueue> {
        Some(&self.waiters)
    }
}
