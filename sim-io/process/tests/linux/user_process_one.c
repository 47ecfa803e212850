// Process 1 adopts orphans, and takes only the signals that it handles or awaits. Its exit ends the others.
// options: user=root one
#include "users.h"

static volatile int handled;
static void count(int signal) { handled++; }

int main(void) {
    CHECK(getpid() == 1 && getppid() == 0);
    int ignored[] = {SIGTERM, SIGKILL, SIGSTOP, SIGABRT, SIGSEGV};
    EQUAL(status_of(CHILD(for (int at = 0; at < 5; at++) EQUAL(kill(1, ignored[at]), 0)), 0), 0);
    CHECK(raise(SIGINT) == 0 && raise(SIGKILL) == 0);
    AS(7, 7, FAILS(kill(1, SIGTERM), EPERM));

    signal(SIGTERM, count);
    CHECK(kill(1, SIGTERM) == 0 && handled == 1);
    block(SIGHUP);
    CHECK(kill(1, SIGHUP) == 0 && receive(SIGHUP).si_pid == 1 && kill(1, SIGHUP) == 0);
    sigprocmask(SIG_UNBLOCK, only(SIGHUP), 0);

    int status;
    EQUAL(status_of(CHILD(CHILD(while (getppid() != 1) usleep(1000); exit(7))), 0), 0);
    CHECK(wait(&status) > 1 && status == EXITED(7));
    CHILD(setsid(); for (;;) pause());
}
