// Credentials across `execve`: set-user-ID programs, no_new_privs, the bounding and ambient sets.
// options: user=root
#include "users.h"
#include <sys/auxv.h>
#include <sys/sendfile.h>
#include <sys/statvfs.h>

// After the statements, `program` must start with this real and effective user, effective group, and capabilities.
#define STARTS(program, expected, ...) \
    EQUAL(status_of(CHILD(__VA_ARGS__; execl(program, program, expected, NULL); exit(2)), 0), 0)

static void copy(const char *path, mode_t mode, uid_t user, gid_t group) {
    int file = creat(path, 0700);
    CHECK(sendfile(file, open("/proc/self/exe", O_RDONLY), 0, 1 << 20) > 0);
    CHECK(fchown(file, user, group) == 0 && fchmod(file, mode) == 0 && close(file) == 0);
}

static void keep_chown(void) {
    CHECK(prctl(PR_SET_KEEPCAPS, 1) == 0);
    become(7, 7);
    CHECK(set_capabilities(0, CONTAINER, BIT(CAP_CHOWN)) == 0);
    CHECK(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_CHOWN, 0, 0) == 0);
}

int main(int argc, char **argv) {
    if (argc > 1) {
        char actual[64];
        sprintf(actual, "%d %d %d %x", getuid(), geteuid(), getegid(), capabilities().effective);
        if (strcmp(actual, argv[1])) return printf("`%s` is not `%s`\n", actual, argv[1]);
        CHECK(getauxval(AT_UID) == getuid() && getauxval(AT_EUID) == geteuid() && getauxval(AT_EGID) == getegid());
        EQUAL(getauxval(AT_SECURE), getuid() != geteuid() || getgid() != getegid());
        return prctl(PR_GET_KEEPCAPS);
    }
    copy("plain", 0755, 0, 0), copy("root", 04755, 0, 0), copy("other", 06755, 8, 9), copy("private", 0700, 0, 0);
    STARTS("./plain", "0 0 0 a80425fb", set_capabilities(0, 0, 0));
    STARTS("./plain", "0 0 0 0", set_capabilities(0, 0, 0); prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
    STARTS("./plain", "0 0 0 a80425fa", prctl(PR_CAPBSET_DROP, CAP_CHOWN));
    STARTS("./plain", "0 0 0 0", prctl(PR_SET_SECUREBITS, SECBIT_NOROOT));
    STARTS("./plain", "7 7 7 0", prctl(PR_SET_KEEPCAPS, 1); become(7, 7));
    STARTS("./plain", "7 7 7 1", keep_chown());
    STARTS("./root", "7 7 7 0", become(7, 7); prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0));
    AS(7, 7, FAILS(execl("./private", "private", NULL), EACCES));

    // A real folder for temporary files may ignore the bits.
    struct statvfs folder;
    CHECK(statvfs(".", &folder) == 0);
    if (folder.f_flag & ST_NOSUID || prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0)) return 0;
    STARTS("./root", "7 0 7 a80425fb", become(7, 7));
    STARTS("./other", "0 8 9 0", );
    STARTS("./other", "7 8 9 0", keep_chown());
    int script = creat("script", 04755);
    CHECK(dprintf(script, "#!./plain 7 7 7 0\n") > 0 && fchmod(script, 04755) == 0 && close(script) == 0);
    STARTS("./script", NULL, become(7, 7));
}
