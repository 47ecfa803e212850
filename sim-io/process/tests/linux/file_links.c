// Symbolic and hard links, O_PATH, O_TMPFILE and openat2.
#include "check.h"
#include <linux/openat2.h>

static int resolve(int folder, const char *path, int flags) {
    return syscall(SYS_openat2, folder, path, &(struct open_how){.resolve = flags}, sizeof(struct open_how));
}

int main(void) {
    struct stat s;
    char text[4096] = "";
    CHECK(mkdir("a", 0777) == 0 && mkdir("a/b", 0777) == 0 && symlink("a/b", "down") == 0);
    CHECK(symlink("loop", "loop") == 0 && symlink("down/../new", "broken") == 0);
    FAILS(open("loop", O_RDONLY), ELOOP);
    CHECK(symlink("loop/", "slash") == 0 && symlink("slash", "to-slash") == 0);
    FAILS(open("to-slash", O_RDONLY), ELOOP);
    FAILS(open("to-slash", O_CREAT, 0644), EISDIR);
    FAILS(open("broken", O_CREAT | O_EXCL, 0644), EEXIST);
    FAILS(open("broken", O_CREAT | O_NOFOLLOW, 0644), ELOOP);
    CHECK(open("broken", O_CREAT, 0644) >= 0 && access("a/new", R_OK) == 0);
    CHECK(lstat("down", &s) == 0 && S_ISLNK(s.st_mode) && s.st_size == 3);
    CHECK(lstat("down/", &s) == 0 && S_ISDIR(s.st_mode));
    FAILS(rmdir("down/"), ENOTDIR);
    CHECK(stat("a", &s) == 0 && s.st_nlink == 3);

    int path = open("down", O_PATH | O_NOFOLLOW), a = open("a", O_PATH);
    EQUAL(readlinkat(path, "", text, 2), 2);
    FAILS(read(path, text, 1), EBADF);
    FAILS(fsync(a), EBADF);
    FAILS(fchmod(a, 0700), EBADF);
    FAILS(resolve(a, "../a/new", RESOLVE_BENEATH), EXDEV);
    FAILS(resolve(AT_FDCWD, "down", RESOLVE_NO_SYMLINKS), ELOOP);
    CHECK(resolve(a, "/../new", RESOLVE_IN_ROOT) >= 0);

    for (int exclusive = 1; exclusive >= 0; exclusive--) {
        int unnamed = open(".", O_TMPFILE | O_RDWR | exclusive * O_EXCL, 0600);
        CHECK(write(unnamed, "abc", 3) == 3 && fstat(unnamed, &s) == 0 && s.st_nlink == 0);
        sprintf(text, "/proc/self/fd/%d", unnamed);
        FAILS(linkat(AT_FDCWD, text, AT_FDCWD, "named", AT_SYMLINK_FOLLOW), exclusive * ENOENT);
        close(unnamed);
    }
    CHECK(link("named", "a/second") == 0 && stat("named", &s) == 0 && s.st_nlink == 2 && s.st_size == 3);
    FAILS(link("named", "/dev/shm/link-to-another-device"), EXDEV);

    // The working directory follows its folder.
    int top = open(".", O_PATH);
    CHECK(chdir("down") == 0 && renameat2(top, "a", top, "named", RENAME_EXCHANGE) == 0);
    CHECK(strstr(getcwd(text, sizeof text), "/named/b") && rmdir("../b") == 0);
    FAILS(syscall(SYS_getcwd, text, sizeof text), ENOENT);
    FAILS(creat("file", 0644), ENOENT);
    CHECK(access("../second", R_OK) == 0);
}
