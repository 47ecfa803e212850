// After SIGSTOP and SIGCONT, the calls that signal(7) lists fail with EINTR, even if their event came meanwhile. Others go on.
#include "children.h"

static int pair[2];

static char state_of(int process) {
    char path[40], text[200] = "";
    sprintf(path, "/proc/%d/stat", process);
    int file = open(path, O_RDONLY);
    CHECK(read(file, text, 199) > 0 && close(file) == 0);
    return strrchr(text, ')')[2];
}

// Stops a child in `call`, sends it a byte, and lets it continue.
#define STOPPED(call, error) do { \
    CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, pair) == 0); \
    int child = CHILD(FAILS(call, error)); \
    do usleep(300000); while (state_of(child) != 'S'); \
    CHECK(kill(child, SIGSTOP) == 0 && WIFSTOPPED(status_of(child, WUNTRACED))); \
    CHECK(write(pair[1], "x", 1) == 1 && kill(child, SIGCONT) == 0 && status_of(child, 0) == 0); \
} while (0)

static int receive_within(int seconds) {
    setsockopt(pair[0], SOL_SOCKET, SO_RCVTIMEO, &(struct timeval){seconds}, sizeof(struct timeval));
    return read(pair[0], &seconds, 1);
}

int main(void) {
    STOPPED(events(watch(pair[0], EPOLLIN), -1), EINTR);
    STOPPED(receive_within(100), EINTR);
    STOPPED(sigwaitinfo(only(SIGUSR1), 0), EINTR);
    STOPPED(receive_within(0), 0);
    STOPPED(poll(&(struct pollfd){pair[0], POLLIN}, 1, 100000), 0);
}
