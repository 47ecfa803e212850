// A program that makes a system call every few milliseconds does not hang.
// options: seeds=1
// test: node-only short-hang
#include "check.h"

static volatile unsigned long result;

// Each step takes four cycles, so the whole takes longer than the limit of one second on any processor.
int main(void) {
    int f = open("f", O_WRONLY | O_CREAT, 0644);
    for (int i = 0; i < 400; i++) {
        unsigned long x = result;
        for (unsigned long n = 0; n < 5000000; n++) x = x * x + n;
        result = x;
        EQUAL(write(f, "x", 1), 1);
    }
}
