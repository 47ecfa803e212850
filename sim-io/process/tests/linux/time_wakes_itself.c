// An event loop that wakes itself until another thread has slept for a millisecond, as Erlang's poll thread does.
// Fails if that takes more than 40 rounds. This is about cost: the result is right either way.
// test: node-only
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <unistd.h>

static atomic_int is_done;

static void *sleep_briefly(void *_) {
    usleep(1000);
    is_done = 1;
    return 0;
}

int main(void) {
    int ends[2];
    pthread_t other;
    if (pipe(ends) || pthread_create(&other, 0, sleep_briefly, 0)) return 2;
    long rounds = 0;
    for (char byte; !is_done; rounds++)
        if (write(ends[1], "!", 1) != 1 || poll(&(struct pollfd){ends[0], POLLIN}, 1, -1) != 1 || read(ends[0], &byte, 1) != 1) return 2;
    printf("%ld rounds\n", rounds);
    return rounds > 40;
}
