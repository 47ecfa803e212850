// What processes of different users may do to each other, and what they learn of each other.
// options: user=root
#include "users.h"
#include <sys/shm.h>
#include <sys/un.h>

static void signals(void) {
    int ready[2];
    CHECK(pipe(ready) == 0);
    block(SIGUSR1), block(SIGCHLD);
    pid_t target = CHILD(become(7, 7); prctl(PR_SET_NAME, "target"); write(ready[1], "", 1); EQUAL(receive(SIGUSR1).si_uid, 9));
    EQUAL(read(ready[0], &(char){0}, 1), 1);
    char path[32];
    struct stat s;
    sprintf(path, "/proc/%d", target);
    CHECK(stat(path, &s) == 0 && s.st_uid == 7 && fstat(open(path, O_RDONLY), &s) == 0 && s.st_gid == 7);
    EQUAL(kill(target, 0), 0);
    FAILS(prlimit(target, RLIMIT_NOFILE, 0, &(struct rlimit){0}), EPERM);
    AS(8, 8, FAILS(kill(target, SIGKILL), EPERM); FAILS(syscall(SYS_tgkill, target, target, 0), EPERM);
       FAILS(kill(target, 99), EINVAL); EQUAL(kill(target, SIGCONT), 0); EQUAL(kill(0, 0), 0);
       FAILS(setpriority(PRIO_PROCESS, target, 19), EPERM));
    EQUAL(receive(SIGCHLD).si_uid, 8);
    CHECK(setresuid(9, 7, 9) == 0 && kill(target, SIGUSR1) == 0);
    CHECK(waitid(P_PID, target, &(siginfo_t){0}, WEXITED | WNOWAIT) == 0);
    char line[64] = {0};
    CHECK(read(open(strcat(path, "/stat"), O_RDONLY), line, 63) > 0 && strstr(line, "(target) Z"));
    EQUAL(status_of(target, 0), 0);
}

static void sockets(void) {
    struct sockaddr_un name = {AF_UNIX, "socket"};
    int listener = socket(AF_UNIX, SOCK_STREAM, 0), client = socket(AF_UNIX, SOCK_STREAM, 0);
    CHECK(bind(listener, (void *)&name, sizeof name) == 0 && listen(listener, 1) == 0);
    set_option(listener, SOL_SOCKET, SO_PASSCRED, 1);
    AS(7, 7, FAILS(connect(client, (void *)&name, sizeof name), EACCES));
    CHECK(chmod("socket", 0777) == 0 && setresgid(5, 6, 5) == 0 && setresuid(7, 8, 9) == 0);
    CHECK(connect(client, (void *)&name, sizeof name) == 0);
    int server = accept(listener, 0, 0);
    struct ucred peer;
    CHECK(getsockopt(server, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 && peer.uid == 8 && peer.gid == 6);
    CHECK(getsockopt(client, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 && peer.uid == 0);

    struct { struct cmsghdr head; struct ucred sender; } control;
    struct msghdr message = {0, 0, &(struct iovec){&(char){0}, 1}, 1, &control, sizeof control};
    CHECK(write(client, "", 1) == 1 && recvmsg(server, &message, 0) == 1 && control.sender.uid == 7 && control.sender.gid == 5);
    control.sender.uid = 0;
    FAILS(sendmsg(client, &message, 0), EPERM);
    control.sender.uid = 9;
    CHECK(sendmsg(client, &message, 0) == 1 && recvmsg(server, &message, 0) == 1 && control.sender.uid == 9);
}

static void segments(void) {
    struct shmid_ds status;
    int id = shmget(IPC_PRIVATE, 1, 0640);
    CHECK(shmat(id, 0, 0) != (void *)-1 && shmctl(id, IPC_RMID, 0) == 0);
    AS(7, 7, FAILS(shmctl(id, IPC_STAT, &status), EACCES); FAILS(shmctl(id, IPC_RMID, 0), EPERM));
    AS(7, 0, CHECK(shmctl(id, IPC_STAT, &status) == 0 && status.shm_perm.uid == 0); FAILS(shmat(id, 0, 0), EACCES));
}

int main(void) {
    RUN(signals);
    RUN(sockets);
    RUN(segments);
}
