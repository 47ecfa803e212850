// The folders in which daemons keep their files exist, and take files.
// test: node-only
#include "check.h"
#include <dirent.h>

int main(void) {
    const char *folders[] = {"/run", "/var/cache", "/var/lib", "/var/lock", "/var/log", "/var/run", "/var/spool", "/var/tmp"};
    struct dirent **names;
    EQUAL(scandir("/var", &names, 0, 0), 2 + 7);
    for (int at = 0; at < 8; at++) CHECK(chdir(folders[at]) == 0 && write(durable_file("file", 0), folders[at], 8) == 8);
    CHECK(!strcmp(text_of("/run/file"), "/var/run") && !strcmp(text_of("/run/lock/file"), "/var/loc"));
    EQUAL(scandir("/var", &names, 0, 0), 2 + 7);
}
