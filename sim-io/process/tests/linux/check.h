// Assertions and helpers of the programs in this folder. ../it/linux.rs runs them.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(x) do { \
    if (!(x)) { printf("line %d: not %s (%m)\n", __LINE__, #x); exit(1); } \
} while (0)

#define EQUAL(x, y) do { \
    long got_ = (long)(x), want_ = (long)(y); \
    if (got_ != want_) { printf("line %d: %s is %ld, not %ld (%m)\n", __LINE__, #x, got_, want_); exit(1); } \
} while (0)

#define FAILS(call, number) EQUAL((long)(call) == -1 ? errno : 0, number)

static inline double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

static inline pthread_t start(void *(*function)(void *)) {
    pthread_t thread;
    CHECK(pthread_create(&thread, 0, function, 0) == 0);
    return thread;
}

// Returns a new epoll descriptor that watches `fd`.
static inline int watch(int fd, unsigned events) {
    int epoll = epoll_create1(0);
    CHECK(epoll_ctl(epoll, EPOLL_CTL_ADD, fd, &(struct epoll_event){events}) == 0);
    return epoll;
}

static inline int events(int epoll, int ms) { return epoll_wait(epoll, &(struct epoll_event){0}, 1, ms); }

static inline void set_option(int s, int level, int name, int value) {
    CHECK(setsockopt(s, level, name, &value, sizeof value) == 0);
}

// The address of the last socket from `bound`.
static struct sockaddr_in address;
#define ADDRESS (struct sockaddr *)&address, sizeof address

// Returns a socket with a free port on loopback.
static inline int bound(int type) {
    int s = socket(AF_INET, type, 0);
    socklen_t len = sizeof address;
    address = (struct sockaddr_in){AF_INET, 0, {htonl(INADDR_LOOPBACK)}};
    CHECK(bind(s, ADDRESS) == 0 && getsockname(s, (struct sockaddr *)&address, &len) == 0);
    return s;
}

static inline void tcp_pair(int *client, int *server) {
    int listener = bound(SOCK_STREAM);
    CHECK(listen(listener, 8) == 0);
    *client = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(connect(*client, ADDRESS) == 0);
    *server = accept(listener, 0, 0);
    close(listener);
}

// Opens a file of 64 KiB whose name and length survive a power loss.
static inline int durable_file(const char *name, int flags) {
    int file = open(name, O_RDWR | O_CREAT | flags, 0644);
    CHECK(ftruncate(file, 1 << 16) == 0 && fsync(file) == 0 && fsync(open(".", O_RDONLY)) == 0);
    return file;
}

// The text stays until the next call.
static inline char *text_of(const char *path) {
    static char text[1 << 20];
    int file = open(path, O_RDONLY), len = 0, more;
    if (file < 0) { printf("cannot open %s (%m)\n", path); exit(1); }
    while ((more = read(file, text + len, sizeof text - 1 - len)) > 0) len += more;
    text[len] = 0;
    close(file);
    return text;
}

static inline long number_at(int file, long offset) {
    long number = 0;
    CHECK(pread(file, &number, 8, offset) == 8);
    return number;
}
