// Each reading of a clock is later than the one before, also in another process, and no wait seems to end early.
#include "children.h"
#include <sys/timerfd.h>

static long nanoseconds(int by_call) {
    struct timespec time;
    CHECK((by_call ? syscall(SYS_clock_gettime, CLOCK_MONOTONIC, &time) : clock_gettime(CLOCK_MONOTONIC, &time)) == 0);
    return time.tv_sec * 1000000000L + time.tv_nsec;
}

static long after_readings(long last, int count) {
    for (int i = 0; i < count; i++) {
        long next = nanoseconds(i % 50 == 20);
        CHECK(next > last);
        last = next;
    }
    return last;
}

static void take_turns(int socket, int begins) {
    for (long round = 0, last = 0; round < 20; round++) {
        if (round > 0 || !begins) CHECK(read(socket, &last, 8) == 8);
        last = after_readings(last, 7 * round + 1);
        CHECK(write(socket, &last, 8) == 8);
    }
}

// Works for 10 microseconds. The time of each piece sizes the next, which is a quarter larger if the clock has not moved.
static void calibrate(void) {
    for (long begin = nanoseconds(0), total = 0, next = 270, elapsed = 0; elapsed < 10000;) {
        CHECK(total < 5000000);
        for (volatile long i = 0; i < 10 * next; i++) {}
        total += next;
        elapsed = nanoseconds(0) - begin;
        next = 5 + (elapsed ? total * (10000 - elapsed) / elapsed : total / 4);
    }
}

// Doubles the work until it takes longer than a microsecond.
static void double_the_work(void) {
    for (long rounds = 16, elapsed = 0; elapsed <= 1000; rounds *= 2) {
        CHECK(rounds < 5000000);
        long begin = nanoseconds(0);
        for (volatile long i = 0; i < rounds; i++) {}
        elapsed = nanoseconds(0) - begin;
    }
}

int main(void) {
    after_readings(0, 1000);
    calibrate();
    double_the_work();

    int pair[2];
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0);
    int child = CHILD(take_turns(pair[1], 0));
    take_turns(pair[0], 1);
    CHECK(status_of(child, 0) == 0);

    long *last = mmap(0, 8, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(status_of(CHILD(*last = after_readings(0, 15)), 0) == 0);
    after_readings(*last, 1);

    long begin = after_readings(0, 15);
    usleep(1000);
    CHECK(nanoseconds(0) >= begin + 1000000);

    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    begin = after_readings(0, 15);
    CHECK(timerfd_settime(timer, 0, &(struct itimerspec){.it_value.tv_nsec = 1000000}, 0) == 0);
    CHECK(read(timer, last, 8) == 8 && nanoseconds(0) >= begin + 1000000);

    CHECK(setsockopt(pair[1], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){.tv_usec = 20000}, sizeof(struct timeval)) == 0);
    begin = after_readings(0, 15);
    CHECK(read(pair[1], last, 8) == -1 && nanoseconds(0) >= begin + 20000000);
}
