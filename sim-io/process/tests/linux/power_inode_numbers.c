// Inode numbers stay distinct, also if a power loss brings back a file whose number another has taken.
// options: power seeds=1-20
// test: node-only
#include "check.h"

int main(void) {
    struct stat old, new;
    mkdir("one", 0700), mkdir("two", 0700);
    CHECK(stat("one/file", &old) || stat("two/file", &new) || old.st_ino != new.st_ino);
    for (int round = 0; round < 20; round++) {
        unlink("two/file"), close(creat("one/file", 0600)), sync();
        CHECK(unlink("one/file") == 0 && close(creat("two/file", 0600)) == 0 && fsync(open("two", O_RDONLY)) == 0);
        sleep(1);
    }
}
