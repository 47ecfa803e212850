// Tests with one thread. The argument names what makes each flaky; `sound` is not.
#define _GNU_SOURCE
#include <dirent.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>
#include <unistd.h>

static double ms(clockid_t clock) {
    struct timespec now;
    clock_gettime(clock, &now);
    return now.tv_sec * 1e3 + now.tv_nsec / 1e6;
}

static struct tm today(void) {
    time_t now = time(0);
    return *gmtime(&now);
}

static double five_naps(void) {
    double began = ms(CLOCK_MONOTONIC);
    for (int nap = 0; nap < 5; nap++) usleep(10000);
    return ms(CLOCK_MONOTONIC) - began;
}

static double one_sync(void) {
    int file = creat("synced", 0600);
    double began = ms(CLOCK_MONOTONIC);
    if (write(file, "1", 1) == 1) fsync(file);
    return ms(CLOCK_MONOTONIC) - began;
}

static int first_entry(void) {
    DIR *folder = opendir("data");
    struct dirent *entry;
    while ((entry = readdir(folder))->d_name[0] == '.') {}
    return entry->d_name[0];
}

int main(int count, char **words) {
    const char *mode = words[1];
    unsigned char byte;
    getrandom(&byte, 1, 0);
    srand(time(0));

    if (!strcmp(mode, "hour")) return today().tm_hour == 3 || today().tm_hour == 4;
    if (!strcmp(mode, "minute")) return today().tm_min >= 10 && today().tm_min < 25;
    if (!strcmp(mode, "date")) return today().tm_mday <= 12;
    if (!strcmp(mode, "seeded")) return rand() % 4 == 0;
    if (!strcmp(mode, "bytes")) return byte < 40;
    if (!strcmp(mode, "folder")) return first_entry() != 'a';
    if (!strcmp(mode, "late")) return five_naps() > 62;
    if (!strcmp(mode, "second")) return time(0) != time(0);
    if (!strcmp(mode, "day")) return today().tm_mday != today().tm_mday;
    if (!strcmp(mode, "month")) return today().tm_mon != today().tm_mon;
    if (!strcmp(mode, "sync")) return one_sync() > 0.9;
    if (!strcmp(mode, "either") && byte < 128) abort();
    if (!strcmp(mode, "either")) return 1;
    if (!strcmp(mode, "always")) return 1;

    // No busy machine is late by half a second here, and no clock goes back.
    double before = ms(CLOCK_REALTIME);
    return five_naps() > 550 || ms(CLOCK_REALTIME) < before;
}
