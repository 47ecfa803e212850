// Usage: sdk BEHAVIOUR CONDITION
// Reports one `always` in the way of an Antithesis SDK, and runs on as a server does.
#define _GNU_SOURCE
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

static char line[20000];
static int file;

static const char *output(void) {
    return access("/usr/lib/libvoidstar.so", F_OK) == 0 ? NULL : getenv("ANTITHESIS_SDK_LOCAL_OUTPUT");
}

// C++: truncates, and never flushes. The line is longer than the buffer of stdio.
static void buffered(void) {
    const char *path = output();
    FILE *stream = path ? fopen(path, "w") : NULL;
    if (stream && fchmod(fileno(stream), 0644) == 0) fprintf(stream, "%s\n", line);
}

// C++ with musl, whose stdio flushes lines only if the file has a window size.
static void musl(void) {
    struct winsize size;
    file = creat(output(), 0644);
    if (ioctl(file, TIOCGWINSZ, &size) == 0) dprintf(file, "%s\n", line);
}

// Rust 0.2: the line and its end are two writes, without a lock.
static void *two_writes(void *unused) {
    write(file, line, strlen(line));
    usleep(1000);
    write(file, "\n", 1);
    return unused;
}

static void threads(void) {
    pthread_t other;
    file = creat(output(), 0644);
    pthread_create(&other, NULL, two_writes, NULL);
    two_writes(NULL);
}

// Java: opens the file for each line, and writes a long one in parts. Here two processes do so at once.
static void parts(void) {
    fork();
    file = open(output(), O_WRONLY | O_CREAT | O_APPEND, 0644);
    write(file, line, 8192);
    usleep(1000);
    dprintf(file, "%s\n", line + 8192);
    close(file);
}

// Go: truncates after the open, and does not append. A second process does the same afterwards.
static void truncates(void) {
    int is_second = fork() == 0;
    if (is_second) usleep(1000);
    file = open(output(), O_RDWR | O_CREAT, 0644);
    if (ftruncate(file, 0) == 0 && !is_second) write(file, line, strlen(line));
}

// Python and Rust read the variable late, so a program can set or remove it before.
static void sets_variable(void) {
    setenv("ANTITHESIS_SDK_LOCAL_OUTPUT", "/tmp/late", 1);
    file = creat(strdup(output()), 0644);
    two_writes(NULL);
}

static void sets_variable_and_buffers(void) {
    setenv("ANTITHESIS_SDK_LOCAL_OUTPUT", "/tmp/late-and-buffered", 1);
    sprintf(strstr(line, "\"id\""), "\"message\":\"it holds\",\"must_hit\":true}}");
    buffered();
}

static void clears_variables(void) {
    clearenv();
    buffered();
}

static void killed(void) {
    if (fork() == 0) {
        buffered();
        raise(SIGKILL);
    }
}

// Exits unless a long line, which stdio writes in parts, is written at one instant of virtual time.
static void takes_no_time(void) {
    struct timespec before, after;
    FILE *stream = fopen(output(), "w");
    clock_gettime(CLOCK_MONOTONIC, &before);
    for (int i = 0; i < 4; i++) fprintf(stream, "%s\n", line);
    clock_gettime(CLOCK_MONOTONIC, &after);
    // A reading takes about 1 µs, and so does each write to another file.
    if (after.tv_nsec - before.tv_nsec >= 2000) exit(3);
}

int main(int count, char **arguments) {
#define BEHAVIOUR(name) {#name, name}
    const struct {
        const char *name;
        void (*run)(void);
    } behaviours[] = {
        BEHAVIOUR(buffered),  BEHAVIOUR(musl),          BEHAVIOUR(threads),          BEHAVIOUR(parts),
        BEHAVIOUR(truncates), BEHAVIOUR(sets_variable), BEHAVIOUR(clears_variables), BEHAVIOUR(killed),
        BEHAVIOUR(takes_no_time), BEHAVIOUR(sets_variable_and_buffers),
    };
    if (count != 3) return 2;
    sprintf(line,
            "{\"antithesis_assert\":{\"assert_type\":\"always\",\"condition\":%s,\"details\":{\"mean\":-nan},"
            "\"hit\":true,\"id\":\"%09000d\",\"message\":\"it holds\",\"must_hit\":true}}",
            arguments[2], 0);
    for (size_t i = 0; i < sizeof behaviours / sizeof *behaviours; i++) {
        if (strcmp(behaviours[i].name, arguments[1]) == 0) {
            behaviours[i].run();
            for (;;) pause();
        }
    }
    return 2;
}
