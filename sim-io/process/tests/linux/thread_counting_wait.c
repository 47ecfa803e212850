// Threads wait in loops that make no call and never repeat their state: one counts and takes a spin lock, one draws random numbers.
// options: seeds=1,1,2
// test: short-hang
#include "check.h"

static pthread_spinlock_t lock;
static int is_done;
static volatile int has_rung;
static unsigned long checks;

static void *finish(void *_) {
    usleep(1000);
    pthread_spin_lock(&lock);
    is_done = 1;
    pthread_spin_unlock(&lock);
    return 0;
}

static void ring(int _) { has_rung = 1; }

int main(void) {
    pthread_spin_init(&lock, 0);
    pthread_t other = start(finish);
    for (int seen = 0; !seen;) {
        __atomic_fetch_add(&checks, 1, __ATOMIC_RELAXED);
        pthread_spin_lock(&lock);
        seen = is_done;
        pthread_spin_unlock(&lock);
    }
    EQUAL(pthread_join(other, 0), 0);

    signal(SIGALRM, ring);
    ualarm(100000, 0);
    for (unsigned state = 1; !has_rung;) checks += rand_r(&state) % 2 ? rand_r(&state) : 1;
    // The numbers of rounds are part of the digest.
    usleep(checks % 1000);
}
