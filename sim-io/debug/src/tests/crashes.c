// Crashes or waits in the way that its argument names. Tests find a line by the comment at its end.
#define _GNU_SOURCE
#include <assert.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#define KEPT __attribute__((noinline))

struct account {
    long balance;
    const char *owner;
} *account;
volatile int sink, zero;
char *reserved, *shared;

static inline __attribute__((always_inline)) void store(volatile int *place) {
    *place = 1; // store
}

KEPT void append(long address) {
    store((int *)address); // append
    sink++;
}

KEPT void *work(void *unused) {
    pthread_setname_np(pthread_self(), "worker");
    append(0x18); // work
    return unused;
}

KEPT void raise_again(int number) {
    signal(number, SIG_DFL);
    kill(getpid(), number);
    pause();
}

KEPT void give_up(int number) {
    abort(); // give_up
}

KEPT int recurse(int depth) {
    return depth < 0 ? 0 : recurse(depth + 1) + sink;
}

KEPT void *idle(void *unused) {
    for (;;) pause(); // idle
}

KEPT void serve(int requests) {
    account = malloc(sizeof *account);
    *account = (struct account){4711, "ada"};
    reserved = mmap(0, 8L << 30, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    reserved[5L << 30] = 77;
    int file = open("/tmp/mapped", O_RDWR | O_CREAT, 0600);
    sink = ftruncate(file, 4 << 20);
    shared = mmap(0, 4 << 20, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    shared[8192] = 55;
    pthread_t thread;
    for (int i = 0; i < 3; i++) pthread_create(&thread, 0, idle, 0);
    for (int i = 0; i < requests; i++) {
        shared[0]++;
        usleep(100000); // serve
        sink = write(1, "served\n", 7);
    }
}

int main(int count, char **words) {
#define IS(word) !strcmp(words[1], word)
    pthread_t thread;
    if (IS("segv")) append(0x18); // segv
    if (IS("assert")) assert(count == 9); // assert
    if (IS("divide")) sink /= zero; // divide
    if (IS("trap")) __builtin_trap();
    if (IS("bus")) sink = *(int *)mmap(0, 4096, PROT_READ, MAP_SHARED, memfd_create("empty", 0), 0); // bus
    if (IS("null")) ((void (*)(void))(long)zero)(); // null
    if (IS("recurse")) sink = recurse(0);
    if (IS("reraise")) signal(SIGSEGV, raise_again), pthread_create(&thread, 0, work, 0), pause();
    if (IS("handler")) signal(SIGSEGV, give_up), append(0x18);
    if (IS("alarm")) signal(SIGALRM, give_up), alarm(1), idle(0);
    if (IS("child")) fork() ? (void)wait(0) : append(0x18);
    if (IS("hang")) for (;;) sink++; // hang
    if (IS("serve")) serve(5);
    return 0;
}
