// Two threads or processes add to a counter in a library that is loaded late. Arguments: threads|processes|exit [locked].
#include <dlfcn.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#ifdef LIBRARY
void add(volatile int *counter, int is_locked) {
    for (int i = 0; i < 50; i++) is_locked ? __sync_fetch_and_add(counter, 1) : ++*counter;
}
#else
static volatile int *counter;
static int is_locked;

static void *work(void *unused) {
    // Breakpoints must not be written into the memory of a library that is gone.
    for (int i = 0; i < 3; i++) {
        void *library = dlopen("./libadd.so", RTLD_NOW);
        void (*add)(volatile int *, int) = dlsym(library, "add");
        add(counter, is_locked);
        dlclose(library);
        char *page = mmap((void *)((long)add & -4096), 4096, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        for (int call = 0; call < 100; call++) getppid();
        if (memchr(page, 0xcc, 4096)) abort();
    }
    return unused;
}

static void *use_later(void *unused) {
    usleep(500);
    if (!counter) _exit(1);
    return unused;
}

int main(int argc, char **argv) {
    pthread_t thread;
    int status = 0;
    is_locked = argc > 2;
    counter = mmap(0, 4, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (!strcmp(argv[1], "exit")) {
        pthread_create(&thread, 0, use_later, 0);
        if (is_locked) pthread_join(thread, 0);
        counter = 0;
        return 0;
    } else if (!strcmp(argv[1], "threads")) {
        pthread_create(&thread, 0, work, 0);
        work(0);
        pthread_join(thread, 0);
    } else {
        int child = fork();
        work(0);
        if (!child) return 0;
        wait(&status);
    }
    return status || *counter != 300;
}
#endif
