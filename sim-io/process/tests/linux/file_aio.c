// Kernel AIO: transfers, syncs, polls, notification, and the errors of each call.
#include "aio.h"
#include <sys/eventfd.h>

static void ignore(int signal) {}

static void contexts(void) {
    FAILS(syscall(SYS_io_setup, 0, &context), EINVAL);
    FAILS(syscall(SYS_io_setup, 1 << 30, &context), EINVAL);
    FAILS(syscall(SYS_io_setup, 1 << 21, &context), EAGAIN);
    FAILS(syscall(SYS_io_setup, 1, 0L), EFAULT);
    set_up();
    FAILS(syscall(SYS_io_setup, 1, &context), EINVAL);
    // libaio reads the header of the ring.
    (void)((volatile int *)context)[4];
    EQUAL(status_of(CHILD(FAILS(collect(0, 1, 0), EINVAL)), 0), 0);
    FAILS(collect(2, 1, 0), EINVAL);
    FAILS(collect(-1, 1, 0), EINVAL);
    EQUAL(collect(0, 1, -1), 0);
    double before = now();
    CHECK(collect(1, 1, 20) == 0 && now() - before > 0.0199);
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = ignore, .sa_flags = SA_RESTART}, 0);
    block(SIGUSR1);
    raise(SIGUSR1);
    FAILS(syscall(SYS_io_pgetevents, context, 1L, 1L, event, 0L, (long[]){(long)only(SIGHUP), 8}), EINTR);
    CHECK(is_blocked(SIGUSR1) && syscall(SYS_io_destroy, context) == 0);
    FAILS(syscall(SYS_io_destroy, context), EINVAL);
    FAILS(submit(REQUEST(FSYNC, 0)), EINVAL);
}

static void transfers(void) {
    int file = durable_file("data", 0), done = eventfd(0, 0);
    char text[8] = "";
    struct iovec parts[] = {{text + 2, 2}, {text, 2}};
    set_up();
    EQUAL(result_of(REQUEST(PWRITE, file, .aio_buf = (long)"abcd", .aio_nbytes = 4, .aio_offset = 9, .aio_data = 7)), 4);
    EQUAL(result_of(REQUEST(PREADV, file, .aio_buf = (long)parts, .aio_nbytes = 2, .aio_offset = 9)), 4);
    CHECK(!strcmp(text, "cdab") && lseek(file, 0, SEEK_CUR) == 0);
    EQUAL(result_of(REQUEST(PWRITEV, file, .aio_buf = (long)parts, .aio_nbytes = 2, .aio_rw_flags = RWF_APPEND | RWF_DSYNC)), 4);
    EQUAL(result_of(REQUEST(PREAD, file, PAGE, .aio_offset = 1 << 16)), 4);
    EQUAL(result_of(REQUEST(PREAD, file, .aio_buf = 8, .aio_nbytes = 1)), -EFAULT);

    struct iocb *list[] = {REQUEST(FSYNC, file, .aio_flags = IOCB_FLAG_RESFD, .aio_resfd = done),
                           REQUEST(FDSYNC, file, .aio_flags = IOCB_FLAG_RESFD, .aio_resfd = done), REQUEST(FSYNC, 99)};
    eventfd_t count, sum = 0;
    EQUAL(syscall(SYS_io_submit, context, 3L, list), 2);
    while (sum < 2 && eventfd_read(done, &count) == 0) sum += count;
    FAILS(syscall(SYS_io_getevents, context, 1L, 1L, 8L, 0L), EFAULT);
    CHECK(collect(3, 8, 1) == 2 && event[0].res == 0 && event[1].res == 0);

    EQUAL(syscall(SYS_io_submit, context, 0L, 0L), 0);
    FAILS(syscall(SYS_io_submit, context, -1L, list), EINVAL);
    FAILS(submit(0), EFAULT);
    FAILS(submit(list[2]), EBADF);
    FAILS(submit(REQUEST(NOOP, file)), EINVAL);
    FAILS(submit(REQUEST(PREAD, file, PAGE, .aio_reserved2 = 1)), EINVAL);
    FAILS(submit(REQUEST(PREAD, file, PAGE, .aio_offset = -1)), EINVAL);
    FAILS(submit(REQUEST(PREAD, file, PAGE, .aio_rw_flags = 1 << 30)), EOPNOTSUPP);
    FAILS(submit(REQUEST(PREAD, file, PAGE, .aio_flags = IOCB_FLAG_RESFD, .aio_resfd = file)), EINVAL);
    FAILS(submit(REQUEST(PREAD, open(".", O_RDONLY), PAGE)), EINVAL);
    FAILS(submit(REQUEST(PWRITE, open("data", O_RDONLY), PAGE)), EBADF);
    FAILS(submit(REQUEST(FSYNC, file, .aio_nbytes = 1)), EINVAL);
    FAILS(submit(REQUEST(FSYNC, done)), EINVAL);

    int accepted = 0;
    while (submit(REQUEST(PREAD, file, PAGE)) == 1) accepted++;
    CHECK(errno == EAGAIN && accepted >= 8);
}

// `io_destroy` and an exit wait for writes.
static void direct_writes(void) {
    int file = durable_file("direct", 0), direct = open("direct", O_RDWR | O_DIRECT);
    if (direct < 0 && errno == EINVAL) direct = file; // an older tmpfs
    set_up();
    page[0] = 1;
    CHECK(result_of(REQUEST(PWRITE, direct, PAGE, .aio_rw_flags = RWF_DSYNC)) == 4096 && number_at(file, 0) == 1);
    page[0] = 2;
    CHECK(submit(REQUEST(PWRITE, direct, PAGE, .aio_rw_flags = RWF_SYNC)) == 1 && syscall(SYS_io_destroy, context) == 0);
    EQUAL(number_at(file, 0), 2);
    EQUAL(status_of(CHILD(set_up(); page[0] = 3; EQUAL(submit(REQUEST(PWRITE, direct, PAGE)), 1)), 0), 0);
    EQUAL(number_at(file, 0), 3);
}

static void polls(void) {
    int ends[2];
    CHECK(pipe(ends) == 0);
    struct iocb *request = REQUEST(POLL, ends[0], .aio_buf = POLLIN);
    set_up();
    EQUAL(result_of(REQUEST(POLL, ends[1], .aio_buf = POLLOUT)), POLLOUT);
    FAILS(submit(REQUEST(POLL, ends[0], .aio_buf = 1 << 16)), EINVAL);
    FAILS(syscall(SYS_io_cancel, context, request, event), EINVAL);
    FAILS(syscall(SYS_io_cancel, context, 0L, event), EFAULT);
    CHECK(submit(request) == 1 && collect(1, 1, 5) == 0);
    FAILS(syscall(SYS_io_cancel, context, request, event), EINPROGRESS);
    CHECK(collect(1, 1, -1) == 1 && event->res == 0);
    CHECK(submit(request) == 1 && write(ends[1], "x", 1) == 1 && collect(1, 1, -1) == 1 && event->res & POLLIN);
    EQUAL(result_of(REQUEST(PREAD, ends[0], PAGE)), 1);
    CHECK(submit(request) == 1 && syscall(SYS_io_destroy, context) == 0);
}

int main(void) {
    RUN(contexts);
    RUN(transfers);
    RUN(direct_writes);
    RUN(polls);
}
