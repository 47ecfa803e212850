// Helpers of the programs that start as root in a container.
#include "children.h"
#include <grp.h>
#include <linux/capability.h>
#include <linux/securebits.h>
#include <sys/fsuid.h>

#define CONTAINER 0xa80425fbL
#define BIT(capability) (1L << (capability))

// Runs the statements in a child that has become this user, with the group of the same number and one more.
#define AS(user, extra, ...) EQUAL(status_of(CHILD(become(user, extra); __VA_ARGS__), 0), 0)

static inline void become(uid_t user, gid_t extra) {
    CHECK(setgroups(1, &extra) == 0 && setgid(user) == 0 && setuid(user) == 0);
}

static inline struct __user_cap_data_struct capabilities(void) {
    struct __user_cap_data_struct sets[2];
    CHECK(syscall(SYS_capget, &(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3}, sets) == 0);
    return sets[0];
}

static inline int set_capabilities(unsigned effective, unsigned permitted, unsigned inheritable) {
    struct __user_cap_data_struct sets[2] = {{effective, permitted, inheritable}};
    return syscall(SYS_capset, &(struct __user_cap_header_struct){_LINUX_CAPABILITY_VERSION_3}, sets);
}

static inline int status_has(const char *line) {
    char text[8192] = {0};
    CHECK(read(open("/proc/self/status", O_RDONLY), text, sizeof text - 1) > 0);
    return strstr(text, line) != 0;
}
