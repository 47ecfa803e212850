// One thread exits at once. After a second, another sets its thread-local variables and crashes. With LIBRARY, it is `lib.so`.
#include <dlfcn.h>
#include <pthread.h>
#include <unistd.h>

#ifdef LIBRARY
__thread int of_library = 1;
void set(void) { of_library = 33; }
#else
__thread int own = 11;

void *crash(void *library) {
    if (library) ((void (*)(void))dlsym(library, "set"))();
    own = 22;
    close(-1);
    return *(void **)0x2324;
}

int main(void) {
    pthread_t thread;
    pthread_create(&thread, 0, (void *)usleep, (void *)1000);
    sleep(1);
    pthread_create(&thread, 0, crash, dlopen("/cluster/lib.so", RTLD_NOW));
    pause();
}
#endif
