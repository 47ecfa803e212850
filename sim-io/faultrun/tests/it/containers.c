// The programs of `containers.rs`. The first argument chooses one.
#include <arpa/inet.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/random.h>
#include <sys/sem.h>
#include <sys/shm.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <time.h>
#include <unistd.h>

#define CHECK(holds) ((holds) ? (void)0 : (perror("error: " #holds), exit(3)))

static struct sockaddr *at(const char *ip, int port) {
    static struct sockaddr_in address = {AF_INET};
    address.sin_port = htons(port), address.sin_addr.s_addr = inet_addr(ip);
    return (struct sockaddr *)&address;
}

static int listening(int port) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!bind(fd, at("0.0.0.0", port), 16) && !listen(fd, 99));
    return fd;
}

static int connected(const char *ip, int port) {
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    CHECK(!connect(fd, at(ip, port), 16));
    return fd;
}

// Takes one of everything that a namespace holds. Its first start fails afterwards.
static void occupy(void) {
    int server = listening(80), client = connected("127.0.0.1", 80);
    close(accept(server, 0, 0)), close(client);
    CHECK(!mkdir("/dev/shm/a", 0700) && creat("/dev/shm/a/b", 0600) > 0);
    CHECK(!mkdir("/run/a", 0700));
    CHECK(shmget(7, 9, IPC_CREAT | IPC_EXCL | 0600) >= 0);
    CHECK(semget(7, 1, IPC_CREAT | IPC_EXCL | 0600) >= 0);
    CHECK(!bind(socket(AF_UNIX, SOCK_STREAM, 0), (void *)&(struct sockaddr_un){AF_UNIX, "\0name"}, 7));
    CHECK(!access("/dev/shm/mounted", R_OK));
    int child = fork();
    if (!child) setsid(), pause();
    CHECK(child == 1001);
    if (!mkdir("/started", 0700)) exit(1);
    pause();
}

// Each argument is NAME=COUNT, with the number of its addresses, or ADDRESS=NAME.
static void resolve(char **pairs) {
    for (char *asked, found[99]; (asked = strsep(pairs, "=")); pairs++) {
        struct addrinfo *list = 0;
        int count = 0, error = getaddrinfo(asked, 0, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list);
        CHECK(!error || error == EAI_NONAME);
        for (; list; list = list->ai_next) count++;
        sprintf(found, "%d", count);
        if (atoi(asked)) getnameinfo(at(asked, 0), 16, found, sizeof found, 0, 0, 0);
        if (strcmp(found, *pairs)) printf("error: %s is %s\n", asked, found), exit(3);
    }
}

static void follow(const char *name) {
    while (gethostbyname(name)) usleep(500000);
    while (!gethostbyname(name)) usleep(500000);
    dprintf(1, "%s is back\n", name), pause();
}

// Draws from each source, and fails if an earlier start has drawn the same. Prints a part.
static void draw(void) {
    char drawn[6][16], earlier[16];
    getrandom(drawn[0], 16, 0), getrandom(drawn[1], 16, GRND_NONBLOCK), getrandom(drawn[2], 16, GRND_NONBLOCK);
    read(open("/dev/urandom", O_RDONLY), drawn[3], 16);
    read(open("/proc/sys/kernel/random/uuid", O_RDONLY), drawn[4], 16);
    memcpy(drawn[5], (void *)getauxval(AT_RANDOM), 16);
    int file = open("drawn", O_RDWR | O_CREAT | O_APPEND, 0600);
    for (int source = 0; source < 6; source++) {
        for (lseek(file, 0, SEEK_SET); read(file, earlier, 16) == 16;) CHECK(memcmp(earlier, drawn[source], 16));
        write(file, drawn[source], 16);
    }
    unsigned long first;
    pread(file, &first, sizeof first, 0);
    dprintf(1, "%ld starts, first key %lx\n", lseek(file, 0, SEEK_END) / sizeof drawn, first);
}

// Keeps one connection for some seconds, and needs each answer at once.
static void ping(const char *ip, int seconds) {
    char byte;
    alarm(1);
    for (int fd = connected(ip, 80), round = 0; round < 4 * seconds; round++, usleep(250000)) {
        alarm(1);
        CHECK(write(fd, "x", 1) == 1 && read(fd, &byte, 1) == 1);
    }
}

static void echo(void) {
    char byte;
    for (int server = listening(80), fd; (fd = accept(server, 0, 0)); close(fd))
        while (read(fd, &byte, 1) == 1) write(fd, &byte, 1);
}

int main(int count, char **words) {
    if (!strcmp(words[1], "occupy")) occupy();
    if (!strcmp(words[1], "resolve")) listening(53), resolve(words + 2);
    if (!strcmp(words[1], "follow")) follow(words[2]);
    if (!strcmp(words[1], "draw")) draw();
    if (!strcmp(words[1], "ping")) ping(words[2], atoi(words[3]));
    if (!strcmp(words[count - 1], "echo")) echo();
}
