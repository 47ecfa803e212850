// Takes a bounded amount of memory in the way that its argument names, and computes until it is stopped. The way `modest` only seems to, and ends.
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define STEP (20L << 20)
#define IS(way) !strcmp(argv[1], way)

char *map(long len, int flags) { return mmap(0, len, PROT_READ | PROT_WRITE, flags | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0); }

int main(int argc, char **argv) {
    pthread_t thread;
    char *reserved = map(1L << 36, MAP_PRIVATE);
    if (IS("populate")) {
        pthread_create(&thread, 0, (void *)pause, 0);
        munmap(map(50 * STEP, MAP_PRIVATE | MAP_POPULATE), 50 * STEP);
        return 0;
    }
    if (IS("modest")) memset(reserved, 1, STEP);
    for (int i = 0; i < 20; i++) {
        if (IS("mmap")) memset(map(STEP, MAP_PRIVATE), 1, STEP);
        if (IS("shared")) memset(map(STEP, MAP_SHARED), 1, STEP);
        if (IS("brk")) memset(sbrk(STEP), 1, STEP);
        if (IS("reserved")) memset(reserved + i * STEP, 1, STEP);
        if (IS("children") && !fork()) memset(reserved, 1, STEP), sleep(1), exit(0);
        if (IS("modest") && !fork()) sleep(1), exit(0);
    }
    usleep(1000);
    do {
        for (volatile long i = 0; i < 100000000; i++) {}
    } while (strcmp(argv[1], "modest"));
}
