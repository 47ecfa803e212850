//! Starts a function of the test as a process, with the help of each [`Companion`].

use std::io;

use crate::abi::{Fd, Ucred};
use crate::companion::Companion;
use crate::native::start::Main;
use crate::objects::OpenFile;
use crate::run::Running;

pub(super) fn start(main: Main, fork: impl FnOnce(Main) -> io::Result<Running>) -> io::Result<Running> {
    let companions = || inventory::iter::<Companion>.into_iter();
    let pairs: Vec<_> = companions().filter_map(|companion| (companion.before_fork)()).collect();
    let running = fork(Box::new(move || {
        companions().for_each(|companion| (companion.after_fork)());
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
