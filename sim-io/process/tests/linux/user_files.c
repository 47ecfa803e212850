// Owners, the three classes of permissions, sticky and set-group-ID folders, and chroot.
// options: user=root
#include "users.h"

static void make(const char *path, mode_t mode, uid_t user, gid_t group) {
    CHECK(S_ISDIR(mode) ? mkdir(path, 0) == 0 : close(creat(path, 0)) == 0);
    CHECK(chown(path, user, group) == 0 && chmod(path, mode) == 0);
}

static int is(const char *path, mode_t mode, uid_t user, gid_t group) {
    struct stat s;
    return lstat(path, &s) == 0 && (s.st_mode & 07777) == mode && s.st_uid == user && s.st_gid == group;
}

static int granted(const char *path) { return !access(path, R_OK) * 4 + !access(path, W_OK) * 2 + !access(path, X_OK); }

static void change_root(void) {
    char path[4096];
    CHECK(mkdir("jail", 0755) == 0 && mkdir("jail/d", 0755) == 0 && symlink("/d", "jail/link") == 0);
    AS(7, 7, FAILS(chroot("/"), EPERM));
    FAILS(chroot("f"), ENOTDIR);
    CHECK(chroot("/") == 0 && chroot("jail") == 0 && access("f", F_OK) == 0);
    CHECK(syscall(SYS_getcwd, path, sizeof path) > 0 && !strncmp(path, "(unreachable)/", 14));
    CHECK(chdir("/../link/../../d") == 0 && !strcmp(getcwd(path, sizeof path), "/d"));
    AS(7, 7, FAILS(access("/etc", F_OK), ENOENT));
}

int main(void) {
    umask(0);
    make("f", 0461, 7, 20);
    AS(7, 20, EQUAL(granted("f"), 4); FAILS(truncate("f", 0), EACCES));
    AS(8, 20, EQUAL(granted("f"), 6); EQUAL(utimensat(AT_FDCWD, "f", 0, 0), 0); FAILS(open("f", O_NOATIME), EPERM);
       FAILS(utimensat(AT_FDCWD, "f", (struct timespec[2]){0}, 0), EPERM); FAILS(chmod("f", 0777), EPERM));
    AS(9, 9, EQUAL(granted("f"), 1); FAILS(utimensat(AT_FDCWD, "f", 0, 0), EACCES); EQUAL(chown("f", -1, -1), 0));
    CHECK(granted("f") == 7 && chmod("f", 0) == 0 && granted("f") == 6);

    // `access` asks for the real user, and `open` for the effective one.
    CHECK(seteuid(9) == 0 && granted("f") == 6);
    FAILS(syscall(SYS_faccessat2, AT_FDCWD, "f", R_OK, AT_EACCESS), EACCES);
    FAILS(open("f", O_RDONLY), EACCES);
    CHECK(seteuid(0) == 0);

    AS(7, 21, FAILS(chown("f", 8, -1), EPERM); FAILS(chown("f", -1, 22), EPERM); EQUAL(chown("f", 7, 20), 0);
       CHECK(chmod("f", 06755) == 0 && is("f", 04755, 7, 20)); CHECK(chown("f", -1, 21) == 0 && is("f", 0755, 7, 21)));
    AS(8, 21, FAILS(chown("f", 7, 21), EPERM));
    CHECK(chmod("f", 06755) == 0 && chown("f", 8, -1) == 0 && is("f", 0755, 8, 21));
    CHECK(symlink("f", "link") == 0 && lchown("link", 5, 6) == 0 && is("link", 0777, 5, 6) && is("f", 0755, 8, 21));

    make("closed", S_IFDIR | 0700, 7, 7);
    make("closed/f", 0666, 8, 8);
    AS(8, 8, FAILS(open("closed/f", O_RDONLY), EACCES); FAILS(chdir("closed"), EACCES));

    make("sticky", S_IFDIR | 01777, 7, 7);
    AS(8, 8, close(creat("sticky/a", 0666)); close(creat("sticky/b", 0666)); close(creat("sticky/c", 0666)));
    CHECK(is("sticky/a", 0666, 8, 8));
    AS(9, 9, FAILS(unlink("sticky/a"), EPERM); FAILS(rename("sticky/a", "sticky/d"), EPERM);
       close(creat("sticky/d", 0666)); FAILS(rename("sticky/d", "sticky/a"), EPERM); EQUAL(unlink("sticky/d"), 0));
    AS(8, 8, EQUAL(unlink("sticky/a"), 0));
    AS(7, 7, EQUAL(unlink("sticky/b"), 0));
    EQUAL(unlink("sticky/c"), 0);

    make("team", S_IFDIR | 02777, 0, 20);
    AS(8, 8, CHECK(mkdir("team/d", 0700) == 0 && is("team/d", 02700, 8, 20));
       close(creat("team/a", 02755)); CHECK(is("team/a", 0755, 8, 20)));
    AS(8, 20, close(creat("team/b", 02755)); CHECK(is("team/b", 02755, 8, 20)));
    RUN(change_root);
}
