// Has a bug that some seed should find: a sync does not cover a write that is still in flight.
// options: power seeds=1-100
// test: node-only fails
#include "aio.h"

int main(void) {
    int file = durable_file("data", 0), direct = open("data", O_RDWR | O_DIRECT), told = durable_file("told", 0);
    long n = number_at(told, 0);
    CHECK(number_at(file, 0) >= n);
    set_up();
    while ((page[0] = ++n) < 60) {
        submit(REQUEST(PWRITE, direct, PAGE)); submit(REQUEST(FDSYNC, direct)); collect(2, 2, -1);
        pwrite(told, &n, 8, 0); fsync(told); usleep(50000);
    }
}
