// Has a bug that some seed should find: the event of a direct write does not say that it is durable.
// options: power seeds=1-100
// test: node-only fails
#include "aio.h"

int main(void) {
    int file = durable_file("data", 0), direct = open("data", O_RDWR | O_DIRECT), told = durable_file("told", 0);
    long n = number_at(told, 0);
    CHECK(number_at(file, 0) >= n);
    set_up();
    while ((page[0] = ++n) < 60) {
        result_of(REQUEST(PWRITE, direct, PAGE));
        pwrite(told, &n, 8, 0); fsync(told); usleep(50000);
    }
}
