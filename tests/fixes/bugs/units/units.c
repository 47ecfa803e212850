// Converts lengths such as "3 km" to millimetres, with a table that is built on first use. `main` is its test.
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

struct unit { char name[8]; long millimetres; };
struct table { int count; struct unit units[8]; };

static const char *definitions[] = {"mm=1", "cm=10", "dm=100", "m=1000", "km=1000000"};
static struct table *_Atomic shared;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;

static void fill(struct table *table) {
    for (size_t i = 0; i < sizeof definitions / sizeof *definitions; i++) {
        struct unit *unit = &table->units[table->count];
        if (sscanf(definitions[i], "%7[a-z]=%ld", unit->name, &unit->millimetres) == 2) table->count++;
    }
}

static struct table *units(void) {
    if (shared) return shared;
    pthread_mutex_lock(&lock);
    if (!shared) {
        // Bug: the table is visible to other threads before it is filled.
        shared = calloc(1, sizeof *shared);
        fill(shared);
    }
    pthread_mutex_unlock(&lock);
    return shared;
}

static long to_millimetres(const char *text) {
    char *name;
    long amount = strtol(text, &name, 10);
    struct table *table = units();
    for (int i = 0; i < table->count; i++)
        if (!strcmp(table->units[i].name, name + 1)) return amount * table->units[i].millimetres;
    fprintf(stderr, "error: unknown unit\n");
    exit(1);
}

static int compare(const void *left, const void *right) { return *(const int *)left - *(const int *)right; }

static int median(int seed) {
    int samples[31];
    for (int i = 0; i < 31; i++) samples[i] = (seed + i * 17) % 31;
    qsort(samples, 31, sizeof *samples, compare);
    return samples[15];
}

static void *measure(void *result) {
    long *total = result;
    char text[32];
    for (int i = 0; i < 4; i++) {
        snprintf(text, sizeof text, "%d %s", median(i), i % 2 ? "km" : "cm");
        *total += to_millimetres(text);
    }
    return NULL;
}

int main(void) {
    pthread_t threads[3];
    long totals[3] = {0};
    for (int i = 0; i < 3; i++) pthread_create(&threads[i], NULL, measure, &totals[i]);
    for (int i = 0; i < 3; i++) pthread_join(threads[i], NULL);
    return totals[0] != 30000300 || totals[1] != totals[0] || totals[2] != totals[0];
}
