// Each way to make a write of kernel AIO durable holds once its event has arrived.
// options: power seeds=1-20
// test: node-only
#include "aio.h"

int main(void) {
    int flags[] = {O_DSYNC, O_DIRECT | O_DSYNC, 0, O_DIRECT, 0, O_DIRECT}, files[6], told = durable_file("told", 0);
    long n = number_at(told, 0);
    for (int at = 0; at < 6; at++) {
        char name[] = {'a' + at, 0};
        files[at] = durable_file(name, flags[at]);
        CHECK(number_at(open(name, O_RDONLY), 0) >= n);
    }
    set_up();
    while ((page[0] = ++n) < 60) {
        for (int at = 0; at < 6; at++) EQUAL(submit(REQUEST(PWRITE, files[at], PAGE, .aio_rw_flags = at / 2 == 1 ? RWF_DSYNC : 0)), 1);
        EQUAL(collect(6, 6, -1), 6);
        CHECK(submit(REQUEST(FSYNC, files[4])) == 1 && submit(REQUEST(FDSYNC, files[5])) == 1 && collect(2, 2, -1) == 2);
        CHECK(pwrite(told, &n, 8, 0) == 8 && fsync(told) == 0);
        usleep(50000);
    }
}
