// The resident size in /proc and getrusage follows the memory in use. Reserved addresses and idle stacks do not count.
#include "children.h"

#define MIB 1024

static long kib(const char *path, const char *name) {
    long sum = 0;
    for (char *at = text_of(path); (at = strstr(at, name)); at++) sum += atol(at + strlen(name));
    return sum;
}

static long resident(void) { return kib("/proc/self/status", "VmRSS:"); }
static int is_near(long kib, long mib) { return kib > (mib - 4) * MIB && kib < (mib + 4) * MIB; }
static void *use(long mib) { return memset(mmap(0, mib << 20, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), 1, mib << 20); }
static void *idle(void *unused) { pause(); }

int main(void) {
    struct rusage usage;
    use(40);
    CHECK(is_near(resident(), 40) && mmap(0, 1 << 30, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0) != MAP_FAILED);
    void *more = use(24);
    CHECK(is_near(resident(), 64) && is_near(atol(strchr(text_of("/proc/self/statm"), ' ')) * (getpagesize() >> 10), 64));
    CHECK(is_near(kib("/proc/self/smaps", "\nRss:"), 64) && is_near(kib("/proc/self/smaps_rollup", "\nPrivate_Dirty:"), 64));
    CHECK(munmap(more, 24 << 20) == 0 && is_near(resident(), 40) && is_near(kib("/proc/self/status", "VmHWM:"), 64));
    CHECK(getrusage(RUSAGE_SELF, &usage) == 0 && usage.ru_maxrss > 60 * MIB);

    CHECK(wait4(CHILD(use(10)), 0, 0, &usage) > 0 && is_near(usage.ru_maxrss, 50));
    CHECK(getrusage(RUSAGE_CHILDREN, &usage) == 0 && is_near(usage.ru_maxrss, 50));
#if __GLIBC_PREREQ(2, 34) && defined __x86_64__ // it states the sizes of stacks
    for (int i = 0; i < 2; i++) start(idle);
    CHECK(resident() < 48 * MIB);
#endif
}
