// The setuid family and capabilities. Linux and a node must reach the same states from the same random calls.
// options: user=root
#include "users.h"

static unsigned long state = 1, digest;
static unsigned below(unsigned limit) { return ((state = state * 6364136223846793005 + 1) >> 33) % limit; }
static int id(void) { return (int[]){-1, 0, 0, 7, 8}[below(5)]; }
static unsigned some(void) { return (unsigned[]){0, CONTAINER, BIT(CAP_SETUID), BIT(CAP_SETPCAP) | BIT(CAP_CHOWN), BIT(CAP_SYS_ADMIN)}[below(5)]; }
static void note(long value) { digest = digest * 1000003 + value; }

static long random_call(void) {
    int a = id(), b = id(), c = id(), is_user = below(3);
    unsigned x = some(), y = some(), z = some();
    switch (below(10)) {
    case 0: return syscall(is_user ? SYS_setuid : SYS_setgid, a);
    case 1: return syscall(is_user ? SYS_setreuid : SYS_setregid, a, b);
    case 2: return syscall(is_user ? SYS_setresuid : SYS_setresgid, a, b, c);
    case 3: return syscall(is_user ? SYS_setfsuid : SYS_setfsgid, a);
    case 4: return set_capabilities(x, is_user ? CONTAINER : y, z);
    case 5: return prctl(PR_SET_KEEPCAPS, is_user);
    case 6: return prctl(PR_SET_SECUREBITS, a & 1 ? below(256) : 1 << below(8));
    case 7: return prctl(PR_CAP_AMBIENT, 1 + below(4), is_user ? CAP_CHOWN : CAP_SETUID, 0, 0);
    case 8: return prctl(PR_CAPBSET_DROP, is_user ? CAP_CHOWN : 99);
    default: return syscall(SYS_setgroups, 1, &a);
    }
}

// Credentials belong to a thread, so each sequence starts as root.
static void *sequence(void *unused) {
    for (int step = 0; step < 6; step++) {
        long result = random_call();
        note(result < 0 ? -errno : result);
    }
    unsigned ids[6];
    getresuid(ids, ids + 1, ids + 2), getresgid(ids + 3, ids + 4, ids + 5);
    for (int at = 0; at < 6; at++) note(ids[at]);
    struct __user_cap_data_struct sets = capabilities();
    note(sets.effective), note(sets.permitted), note(sets.inheritable);
    note(setfsuid(-1)), note(setfsgid(-1)), note(prctl(PR_GET_SECUREBITS));
    note(prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_IS_SET, CAP_CHOWN, 0, 0));
}

static void *follow(void *pipe) {
    read(*(int *)pipe, &(char){0}, 1);
    EQUAL(geteuid(), 7);
}

int main(void) {
    CHECK(getuid() == 0 && capabilities().effective == CONTAINER && status_has("CapBnd:\t00000000a80425fb\n"));
    for (int round = 0; round < 200; round++) pthread_join(start(sequence), 0);
    // The value is the one that Linux gives.
    EQUAL(digest, 1225746119022013897);

    gid_t groups[3] = {9, 3, 5};
    CHECK(setgroups(3, groups) == 0 && getgroups(3, groups) == 3 && groups[0] == 3 && status_has("Groups:\t3 5 9"));
    FAILS(getgroups(2, groups), EINVAL);

    // The C library changes all threads.
    int ends[2];
    pthread_t thread;
    CHECK(pipe(ends) == 0 && pthread_create(&thread, 0, follow, ends) == 0);
    CHECK(setresuid(6, 7, 8) == 0 && write(ends[1], "", 1) == 1 && pthread_join(thread, 0) == 0);
    CHECK(status_has("Uid:\t6\t7\t8\t7\n") && status_has("CapPrm:\t0000000000000000\n"));
    FAILS(setuid(0), EPERM);
}
