// A thread formats queued mails until it is stopped. `main` is its test.
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t changed = PTHREAD_COND_INITIALIZER;
static const char *queue[16];
static int head, tail;
static atomic_int is_stopped;
static char outbox[1024];

static void deliver(const char *address) {
    const char *domain = strchr(address, '@');
    size_t used = strlen(outbox);
    if (domain) snprintf(outbox + used, sizeof outbox - used, "%.*s via %s\n", (int)(domain - address), address, domain + 1);
}

void submit(const char *address) {
    pthread_mutex_lock(&lock);
    queue[tail++] = address;
    pthread_cond_signal(&changed);
    pthread_mutex_unlock(&lock);
}

const char *next_mail(void) {
    pthread_mutex_lock(&lock);
    while (head == tail && !is_stopped) pthread_cond_wait(&changed, &lock);
    const char *address = head < tail ? queue[head++] : NULL;
    pthread_mutex_unlock(&lock);
    return address;
}

void stop(void) {
    // Bug: without the lock, the signal can come between the worker's check and its wait, which then never ends.
    is_stopped = 1;
    pthread_cond_signal(&changed);
}

static void *work(void *unused) {
    for (const char *address; (address = next_mail());) deliver(address);
    return unused;
}

int main(void) {
    pthread_t worker;
    pthread_create(&worker, NULL, work, NULL);
    submit("ann@example.org");
    submit("no address");
    submit("bob@example.com");
    stop();
    pthread_join(worker, NULL);
    return strcmp(outbox, "ann via example.org\nbob via example.com\n") != 0;
}
