#include <stdio.h>

int add(int a, int b);

int main(void) {
    int sum = add(2, 3);
    if (sum != 5) {
        fprintf(stderr, "the sum is %d\n", sum);
        return 1;
    }
    return 0;
}
