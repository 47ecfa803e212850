//! Rows of the calls on sockets, pipes and readiness.

use super::{Row, call};
use crate::syscalls::network::{message, pipe, poll, socket, splice};

const OPTIONS: &str = "the fault model lists the options; filters, `SO_BINDTODEVICE`, `SO_TIMESTAMPING`, `SO_ZEROCOPY` and others are refused";
const SEND_FLAGS: &str = "`MSG_FASTOPEN`, and `MSG_OOB` on Unix sockets, are refused";

pub(super) const ROWS: &[Row] = &[
    call!(socket(Int, Hex, Int) => socket::socket)
        .partial("TCP, UDP, Unix sockets, and the lists of `NETLINK_ROUTE` and `NETLINK_SOCK_DIAG`"),
    call!(socketpair(Int, Hex, Int, Ptr) => socket::socketpair),
    call!(bind(Fd, Address, Int) => socket::bind),
    call!(listen(Fd, Int) => socket::listen),
    call!(accept(Fd, Ptr, Ptr) => async |ctx, fd, to, len| socket::accept4(ctx, fd, to, len, 0)).restarts(),
    call!(accept4(Fd, Ptr, Ptr, Hex) => async socket::accept4).restarts(),
    call!(connect(Fd, Address, Int) => async socket::connect).restarts(),
    call!(shutdown(Fd, Int) => socket::shutdown),
    call!(getsockname(Fd, Ptr, Ptr) => socket::getsockname).local(),
    call!(getpeername(Fd, Ptr, Ptr) => socket::getpeername).local(),
    call!(getsockopt(Fd, Int, Int, Ptr, Ptr) => socket::getsockopt).partial(OPTIONS),
    call!(setsockopt(Fd, Int, Int, In, Int) => socket::setsockopt).partial(OPTIONS),
    call!(sendto(Fd, In, Size, Hex, Address, Int) => async message::sendto).restarts().partial(SEND_FLAGS),
    call!(sendmsg(Fd, Ptr, Hex) => async message::sendmsg).restarts().partial(SEND_FLAGS),
    call!(sendmmsg(Fd, Ptr, Int, Hex) => async message::sendmmsg).restarts().partial(SEND_FLAGS),
    call!(recvfrom(Fd, Out, Size, Hex, Ptr, Ptr) => async message::recvfrom).restarts(),
    call!(recvmsg(Fd, Ptr, Hex) => async message::recvmsg).restarts(),
    call!(recvmmsg(Fd, Ptr, Int, Hex, Time) => async message::recvmmsg).restarts(),
    call!(pipe2(Ptr, Hex) => pipe::pipe2),
    call!(eventfd2(Int, Hex) => pipe::eventfd2),
    call!(sendfile(Fd, Fd, Ptr, Size) => async splice::sendfile).restarts().changes_files(),
    call!(splice(Fd, Ptr, Fd, Ptr, Size, Hex) => async splice::splice).restarts().changes_files(),
    call!(tee(Fd, Fd, Size, Hex) => async splice::tee).restarts(),
    call!(vmsplice(Fd, Ptr, Size, Hex) => async splice::vmsplice).restarts(),
    call!(epoll_create1(Hex) => poll::epoll_create1),
    call!(epoll_ctl(Fd, Int, Fd, Ptr) => poll::epoll_ctl),
    call!(epoll_pwait(Fd, Ptr, Int, Int, Ptr, Size) => async poll::epoll_pwait),
    call!(epoll_pwait2(Fd, Ptr, Int, Time, Ptr, Size) => async poll::epoll_pwait2),
    call!(ppoll(Ptr, Int, Time, Ptr, Size) => async poll::ppoll),
    call!(pselect6(Int, Ptr, Ptr, Ptr, Time, Ptr) => async poll::pselect6),
    #[cfg(target_arch = "x86_64")]
    call!(pipe(Ptr) => |ctx, to| pipe::pipe2(ctx, to, 0)),
    #[cfg(target_arch = "x86_64")]
    call!(eventfd(Int) => |ctx, count| pipe::eventfd2(ctx, count, 0)),
    #[cfg(target_arch = "x86_64")]
    call!(epoll_create(Int) => poll::epoll_create),
    #[cfg(target_arch = "x86_64")]
    call!(epoll_wait(Fd, Ptr, Int, Int) => async |ctx, fd, to, limit, timeout| {
        poll::epoll_pwait(ctx, fd, to, limit, timeout, crate::abi::Ptr::NULL, 0)
    }),
    #[cfg(target_arch = "x86_64")]
    call!(poll(Ptr, Int, Int) => async poll::poll),
    #[cfg(target_arch = "x86_64")]
    call!(select(Int, Ptr, Ptr, Ptr, Ptr) => async poll::select),
];
