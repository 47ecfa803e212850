// Three races, of which the argument chooses one.
#include <pthread.h>
#include <unistd.h>
volatile int hits, loaded;
void *count(void *_) {
    int seen = hits;
    hits = seen + 1;
}
void *load(void *_) { loaded = 1; }
void *stop(void *_) { close(3); }
int main(int argc, char **argv) {
    pthread_t other;
    if (*argv[1] == 'u') {
        pthread_create(&other, 0, count, 0);
        count(0);
        pthread_join(other, 0);
        return hits != 2;
    }
    dup2(1, 3);
    pthread_create(&other, 0, *argv[1] == 't' ? load : stop, 0);
    if (*argv[1] == 't') return usleep(2000), !loaded;
    return write(3, "\n", 1) < 0;
}
