// Helpers of the programs about kernel AIO.
#include "children.h"
#include <linux/aio_abi.h>

static aio_context_t context;
static struct io_event event[8];
static long page[512] __attribute__((aligned(4096)));

#define REQUEST(command, fd, ...) (&(struct iocb){.aio_lio_opcode = IOCB_CMD_##command, .aio_fildes = fd, __VA_ARGS__})
#define PAGE .aio_buf = (long)page, .aio_nbytes = sizeof page

static inline void set_up(void) { context = 0; EQUAL(syscall(SYS_io_setup, 8, &context), 0); }

static inline long submit(struct iocb *request) { return syscall(SYS_io_submit, context, 1L, &request); }

// Waits for ever if `ms` is negative.
static inline long collect(long least, long most, long ms) {
    return syscall(SYS_io_getevents, context, least, most, event, ms < 0 ? 0 : &(struct timespec){0, ms * 1000000});
}

static inline long result_of(struct iocb *request) {
    EQUAL(submit(request), 1);
    EQUAL(collect(1, 1, -1), 1);
    CHECK(event->obj == (long)request && event->data == request->aio_data && event->res2 == 0);
    return event->res;
}
