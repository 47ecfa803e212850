// A new file gets the inode number of a removed one, unless that is still in use. Other file systems than ext4 may not do so.
// test: node-only
#include "check.h"
#include <dirent.h>

static long number_of(const char *name) {
    struct stat status;
    CHECK(close(open(name, O_CREAT, 0600)) == 0 && stat(name, &status) == 0);
    return status.st_ino;
}

int main(void) {
    long first = number_of("a");
    int held = open("a", O_RDONLY);
    CHECK(link("a", "b") == 0 && unlink("a") == 0 && number_of("c") != first);
    CHECK(unlink("b") == 0 && number_of("d") != first);
    CHECK(close(held) == 0 && number_of("e") == first && number_of("f") != first);
    CHECK(rename("f", "e") == 0 && number_of("g") == first);
    DIR *folder = opendir(".");
    for (struct dirent *entry; (entry = readdir(folder));) CHECK(*entry->d_name == '.' || entry->d_ino == number_of(entry->d_name));
}
