//! Starts a function of the test as a process, and calls the [`ForkHooks`] of each library.

use std::io;

use crate::abi::{Fd, Ucred};
use crate::fork_hooks::ForkHooks;
use crate::native::start::Main;
use crate::objects::OpenFile;
use crate::run::Running;

pub(super) fn start(main: Main, fork: impl FnOnce(Main) -> io::Result<Running>) -> io::Result<Running> {
    let libraries = || inventory::iter::<ForkHooks>.into_iter();
    let pairs: Vec<_> = libraries().filter_map(|hooks| (hooks.before_fork)()).collect();
    let running = fork(Box::new(move || {
        libraries().for_each(|hooks| (hooks.after_fork)());
        main()
    }))?;

    let process = &running.first;
    let credentials = process.credentials();
    let owner = Ucred { process: process.id, user: credentials.user.real, group: credentials.group.real };
    for numbers in pairs {
        let ends = running.machine.sockets.pair(libc::AF_UNIX, libc::SOCK_STREAM, 0, owner)?;
        for (number, end) in numbers.into_iter().zip(ends) {
            process.descriptors.insert(
                Fd(number),
                OpenFile::new(end, libc::O_RDWR | libc::O_NONBLOCK),
                true,
            )?;
        }
    }
    Ok(running)
}
