// Prints what a program learns from the way in which it was loaded.
#include <stdio.h>
#include <sys/auxv.h>
#include <unistd.h>

volatile int initialised = 7;
volatile char zeros[20000];

int main(int count, char **arguments) {
    char executable[100] = "";
    int sum = initialised;
    for (unsigned at = 0; at < sizeof zeros; at++) sum += zeros[at];
    if (readlink("/proc/self/exe", executable, sizeof executable - 1) < 0) return 1;
    printf("%s %s %d", executable, (char *)getauxval(AT_EXECFN), sum);
    for (int at = 0; at < count; at++) printf(" %s", arguments[at]);
    return 0;
}
