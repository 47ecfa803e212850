// Two threads lose an update only if one is held between two instructions.
#include <pthread.h>

static volatile int count;

static void *add(void *unused) {
    for (int round = 0; round < 20; round++) count = count + 1;
    return unused;
}

int main(void) {
    pthread_t threads[2];
    for (int index = 0; index < 2; index++) pthread_create(&threads[index], 0, add, 0);
    for (int index = 0; index < 2; index++) pthread_join(threads[index], 0);
    return count != 40;
}
