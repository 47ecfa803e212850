// `count` loses updates if a thread is held; `deadlock` never ends.
#include <pthread.h>
#include <stdio.h>
#include <string.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static volatile int hits;

static void *count(void *unused) {
    for (int i = 0; i < 100; i++) hits++;
    return unused;
}

static void *take_lock(void *unused) {
    pthread_mutex_lock(&lock);
    return unused;
}

int main(int argc, char **argv) {
    pthread_t threads[4];
    for (int i = 0; i < 4; i++) pthread_create(&threads[i], 0, strcmp(argv[1], "count") ? take_lock : count, 0);
    for (int i = 0; i < 4; i++) pthread_join(threads[i], 0);
    if (hits != 400) printf("FAIL: lost %d updates\n", 400 - hits);
    return hits != 400;
}
