// /proc/self/exe is the running file, whatever becomes of its name. A file is never both run and written.
#include "children.h"

static int link_ends_with(const char *end) {
    char path[4096] = "";
    return readlink("/proc/self/exe", path, sizeof path - 1) > 0 && !strcmp(strrchr(path, '/'), end);
}

int main(int argc, char **argv) {
    if (argc == 1) {
        EQUAL(status_of(CHILD(sprintf(argv[0] = malloc(40), "/proc/%d/exe", getppid()); execlp("cp", "cp", argv[0], "server", NULL)), 0), 0);
        int file = open("server", O_WRONLY | O_CLOEXEC);
        FAILS(execl("./server", "server", "first", NULL), ETXTBSY);
        CHECK(close(file) == 0);
        EQUAL(status_of(CHILD(CHECK(execl("./server", "server", "first", NULL) == 0)), 0), 0);
    } else if (argc == 2) {
        FAILS(open("server", O_RDWR), ETXTBSY);
        FAILS(truncate("server", 0), ETXTBSY);
        CHECK(rename("server", "moved") == 0 && link_ends_with("/moved"));
        CHECK(close(creat("new", 0700)) == 0 && rename("new", "moved") == 0 && link_ends_with("/moved (deleted)"));
        CHECK(execl("/proc/self/exe", "server", "second", "time", NULL) == 0);
    } else {
        CHECK(!strncmp(text_of("/proc/self/exe"), "\177ELF", 4));
    }
}
