// The files of /proc that servers and start scripts read exist, and agree with the system calls.
#include "children.h"
#include <sys/sysmacros.h>

static long field(const char *name) { return atol(strstr(text_of("/proc/self/io"), name) + strlen(name)); }

int main(void) {
    char line[99];
    const char *paths[] = {"diskstats", "vmstat", "sys/fs/file-nr", "sys/kernel/shmmax", "sys/kernel/version", "self/oom_score",
                           "sys/net/ipv4/ip_local_port_range", "1/cgroup", "1/cmdline", "1/comm", "1/mountinfo", "1/status"};
    for (int at = 0; at < 12; at++) CHECK(sprintf(line, "/proc/%s", paths[at]) && *text_of(line));
    int fields = 1;
    for (char *at = strrchr(text_of("/proc/1/stat"), ')'); *at; at++) fields += *at == ' ';
    CHECK(fields == 51 && atoi(text_of("/proc/1/stat")) == 1);
    int tcp = socket(AF_INET, SOCK_STREAM, 0), idle;
    CHECK(getsockopt(tcp, SOL_TCP, TCP_KEEPIDLE, &idle, &(socklen_t){4}) == 0);
    EQUAL(atoi(text_of("/proc/sys/net/ipv4/tcp_keepalive_time")), idle);

    int file = open("file", O_RDWR | O_CREAT, 0600);
    long bytes = field("wchar:"), calls = field("syscw:"), read = field("rchar:");
    CHECK(write(file, "abc", 3) == 3 && field("wchar:") == bytes + 3 && field("syscw:") == calls + 1 && field("rchar:") > read);

    struct stat status;
    CHECK(fstat(file, &status) == 0 && fcntl(file, F_SETLK, &(struct flock){F_WRLCK, .l_start = 2, .l_len = 3}) == 0);
    sprintf(line, ": POSIX  ADVISORY  WRITE %d %02x:%02x:%ld 2 4\n", getpid(), major(status.st_dev), minor(status.st_dev), status.st_ino);
    CHECK(strstr(text_of("/proc/locks"), line) && close(file) == 0 && !strstr(text_of("/proc/locks"), line));

    int adjustment = open("/proc/self/oom_score_adj", O_WRONLY | O_TRUNC);
    EQUAL(write(adjustment, "1000\n", 5), 5);
    FAILS(write(adjustment, "1001", 4), EINVAL);
    FAILS(write(adjustment, "x", 1), EINVAL);
    FAILS(write(adjustment, "-1000", 5), EACCES);
    int child = CHILD(prctl(PR_SET_NAME, "zombie"); EQUAL(atoi(text_of("/proc/self/oom_score_adj")), 1000));
    CHECK(waitid(P_PID, child, &(siginfo_t){0}, WEXITED | WNOWAIT) == 0 && sprintf(line, "/proc/%d/comm", child));
    CHECK(!strcmp(text_of(line), "zombie\n") && status_of(child, 0) == 0);
}
