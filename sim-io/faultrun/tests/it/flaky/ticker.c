// A sound test: its work takes microseconds, and it allows a second. Another thread makes calls all the time.
#include <poll.h>
#include <pthread.h>
#include <time.h>
#include <unistd.h>

#define TEN(step) step step step step step step step step step step

static volatile int done;

static void *tick(void *unused) {
    for (;;) {
        poll(0, 0, 1);
        TEN(access("/", F_OK);)
    }
}

int main(void) {
    pthread_t ticker;
    struct timespec began, ended;
    pthread_create(&ticker, 0, tick, 0);

    clock_gettime(CLOCK_MONOTONIC, &began);
    TEN(TEN(done++; done++;))
    clock_gettime(CLOCK_MONOTONIC, &ended);
    return (ended.tv_sec - began.tv_sec) * 1e9 + ended.tv_nsec - began.tv_nsec > 1e9;
}
