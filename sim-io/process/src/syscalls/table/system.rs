//! Rows of the calls on clocks, timers and the machine.

use super::{Row, call};
use crate::abi::Errno;
use crate::syscalls::{credentials, scheduling, system, time, timer};

const UNPRIVILEGED: &str = "fails with EPERM, as in a container";
const NO_EFFECT: &str = "the value is stored, and does not affect the schedule";
const CPU_TIME: &str = "reports only virtual CPU time, as user time";
const UNSYNCHRONISED: &str = "reports an unsynchronised clock; changes fail with EPERM";

pub(super) const ROWS: &[Row] = &[
    call!(clock_gettime(Int, Ptr) => time::clock_gettime),
    call!(clock_getres(Int, Ptr) => time::clock_getres)
        .partial("every clock has a resolution of 1 ns")
        .local(),
    call!(gettimeofday(Ptr, Ptr) => time::gettimeofday),
    #[cfg(target_arch = "x86_64")]
    call!(time(Ptr) => time::time),
    call!(clock_settime(Int, Time) => time::clock_settime).stub(UNPRIVILEGED),
    call!(settimeofday(Ptr) => time::settimeofday).stub(UNPRIVILEGED),
    call!(adjtimex(Ptr) => |ctx, state| time::clock_adjtime(ctx, libc::CLOCK_REALTIME, state))
        .stub(UNSYNCHRONISED),
    call!(clock_adjtime(Int, Ptr) => time::clock_adjtime).stub(UNSYNCHRONISED),
    call!(nanosleep(Time, Ptr) => async |ctx, time, left| time::clock_nanosleep(ctx, libc::CLOCK_MONOTONIC, 0, time, left)),
    call!(clock_nanosleep(Int, Hex, Time, Ptr) => async time::clock_nanosleep),
    #[cfg(target_arch = "x86_64")]
    call!(alarm(Int) => timer::alarm),
    call!(getitimer(Int, Ptr) => timer::getitimer),
    call!(setitimer(Int, Ptr, Ptr) => timer::setitimer),
    call!(timer_create(Int, Ptr, Ptr) => timer::timer_create),
    call!(timer_settime(Int, Hex, Ptr, Ptr) => timer::timer_settime),
    call!(timer_gettime(Int, Ptr) => timer::timer_gettime),
    call!(timer_getoverrun(Int) => timer::timer_getoverrun),
    call!(timer_delete(Int) => timer::timer_delete),
    call!(timerfd_create(Int, Hex) => timer::timerfd_create),
    call!(timerfd_settime(Fd, Hex, Ptr, Ptr) => timer::timerfd_settime)
        .partial("`TFD_TIMER_CANCEL_ON_SET` has no effect, and is reported"),
    call!(timerfd_gettime(Fd, Ptr) => timer::timerfd_gettime),
    call!(getrusage(Int, Ptr) => system::getrusage)
        .partial("reports only virtual CPU time, as user time, and the peak of memory"),
    call!(times(Ptr) => system::times).partial(CPU_TIME),
    call!(uname(Ptr) => system::uname).local(),
    call!(sethostname() => credentials::privileged).stub(UNPRIVILEGED),
    call!(setdomainname() => credentials::privileged).stub(UNPRIVILEGED),
    call!(sysinfo(Ptr) => system::sysinfo).partial("always reports 6 of 8 GiB as free, and no load"),
    call!(getrandom(Out, Size, Hex) => system::getrandom),
    call!(rseq() => |_| Err::<(), _>(Errno(libc::ENOSYS)))
        .stub("fails with ENOSYS, so that libraries use `getcpu`")
        .local(),
    call!(getcpu(Ptr, Ptr) => scheduling::getcpu).local(),
    call!(sched_yield() => |_| Ok(())),
    call!(sched_getaffinity(Int, Size, Ptr) => scheduling::get_affinity).local(),
    call!(sched_setaffinity(Int, Size, Ptr) => scheduling::set_affinity),
    call!(sched_getscheduler(Int) => scheduling::get_policy),
    call!(sched_setscheduler(Int, Int, Ptr) => scheduling::set_policy).partial(NO_EFFECT),
    call!(sched_getparam(Int, Ptr) => scheduling::get_parameters),
    call!(sched_setparam(Int, Ptr) => scheduling::set_parameters),
    call!(sched_get_priority_min(Int) => |_, policy| scheduling::priorities(policy).map(|[lowest, _]| lowest)),
    call!(sched_get_priority_max(Int) => |_, policy| scheduling::priorities(policy).map(|[_, highest]| highest)),
    call!(sched_rr_get_interval(Int, Ptr) => scheduling::time_slice)
        .stub("reports 4 ms; no thread is preempted"),
    call!(getpriority(Int, Int) => scheduling::get_priority),
    call!(setpriority(Int, Int, Int) => scheduling::set_priority).partial(NO_EFFECT),
    call!(ioprio_get(Int, Int) => scheduling::get_io_priority),
    call!(ioprio_set(Int, Int, Hex) => scheduling::set_io_priority).partial(NO_EFFECT),
];
