// /proc and /dev agree with the system calls.
#include "check.h"
#include <dirent.h>
#include <sys/sysinfo.h>
#include <sys/utsname.h>

static char *start_of(const char *path) {
    static char text[8192];
    int file = open(path, O_RDONLY), len = read(file, text, sizeof text - 1);
    CHECK(len >= 0 && close(file) == 0);
    text[len] = 0;
    return text;
}

static int entries(const char *path) {
    struct dirent **names;
    return scandir(path, &names, 0, 0) - 2;
}

static void *idle(void *unused) { pause(); }

int main(int argc, char **argv) {
    char path[64], state;
    int id, parent, fields = 1, before = entries("/proc/self/fd"), ends[2];
    CHECK(sscanf(start_of("/proc/self/stat"), "%d %*s %c %d", &id, &state, &parent) == 3);
    CHECK(id == getpid() && state == 'R' && parent == getppid());
    for (char *at = start_of("/proc/thread-self/stat"); *at; at++) fields += *at == ' ';
    EQUAL(fields, 52);
    CHECK(!strcmp(start_of("/proc/self/cmdline"), argv[0]) && !strncmp(start_of("/proc/self/exe"), "\177ELF", 4));
    pthread_t thread = start(idle);
    CHECK(pthread_setname_np(thread, "idle") == 0 && pthread_getname_np(thread, path, 16) == 0 && !strcmp(path, "idle"));
    CHECK(entries("/proc/self/task") == 2 && strstr(start_of("/proc/self/status"), "\nThreads:\t2\n"));

    struct utsname names;
    struct sysinfo system;
    CHECK(uname(&names) == 0 && strstr(start_of("/proc/version"), names.release));
    CHECK(sysinfo(&system) == 0 && atol(start_of("/proc/meminfo") + 9) == system.totalram * system.mem_unit >> 10);

    int file = open("/proc/self/cwd/f", O_WRONLY | O_CREAT, 0644);
    sprintf(path, "/dev/fd/%d", file);
    CHECK(write(file, "kept", 4) == 4 && unlink("f") == 0 && !strcmp(start_of(path), "kept"));
    EQUAL(entries("/dev/fd"), before + 1);
    CHECK(pipe(ends) == 0 && dup2(ends[0], 0) == 0 && dup2(ends[1], 2) == 2);
    CHECK(write(creat("/dev/stderr", 0644), "piped", 5) == 5 && !strcmp(start_of("/dev/stdin"), "piped"));

    FAILS(write(open("/dev/full", O_WRONLY), "x", 1), ENOSPC);
    FAILS(fsync(open("/dev/null", O_WRONLY)), EINVAL);
    FAILS(open("/etc/passwd", O_WRONLY), EACCES);
}
