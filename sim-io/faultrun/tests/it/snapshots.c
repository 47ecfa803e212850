// A server with every kind of state that a fork does not copy. It prints that state, so the digest of a run covers it.
#define _GNU_SOURCE
#include <fcntl.h>
#include <fenv.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static struct { sem_t turn; int count; } *shared;
static int *stored, *unforked, *wiped;

static void *page(int flags, int file, int advice) {
    void *address = mmap(0, 4096, PROT_READ | PROT_WRITE, flags, file, 0);
    madvise(address, 4096, advice);
    return address;
}

static void *count(void *unused) {
    static char room[65536];
    static __thread int own;
    stack_t stack = {room, 0, sizeof room};
    sigaltstack(&stack, 0);
    fesetround(FE_UPWARD);
    for (;; sleep(1)) {
        sem_post(&shared->turn);
        sigaltstack(0, &stack);
        dprintf(1, "%d %d %d %d %d %zu %d\n", own++, shared->count, ++*stored, ++*unforked, ++*wiped, stack.ss_size, fegetround());
        if (own % 8 == 0 && !fork()) dprintf(1, "child: %d %d\n", *wiped, msync(unforked, 4096, MS_ASYNC)), _exit(0);
    }
}

int main(int arguments, char **words) {
    int file = open("count", O_RDWR | O_CREAT, 0600);
    // Only a dear boot is shared.
    for (int left = lseek(file, 0, SEEK_END) ? 0 : 5000; left--;) access("count", R_OK);
    ftruncate(file, 4096);
    stored = page(MAP_SHARED, file, MADV_NORMAL);
    shared = page(MAP_SHARED | MAP_ANONYMOUS, -1, MADV_NORMAL);
    unforked = page(MAP_PRIVATE | MAP_ANONYMOUS, -1, MADV_DONTFORK);
    wiped = page(MAP_PRIVATE | MAP_ANONYMOUS, -1, MADV_WIPEONFORK);
    if (arguments > 1) mprotect(page(MAP_SHARED | MAP_ANONYMOUS, -1, MADV_NORMAL), 4096, PROT_READ);
    sem_init(&shared->turn, 1, 0);
    if (!fork()) for (;;) sem_wait(&shared->turn), shared->count++;
    pthread_t thread;
    pthread_create(&thread, 0, count, 0);
    listen(socket(AF_INET, SOCK_STREAM, 0), 1);
    while (wait(0) > 0) {}
}
