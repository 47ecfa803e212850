// A server whose sessions overflow with a long name. It crashes at the next request.
// `client N` makes N short requests, one long one and a last one. The server's argument is the way in which it copies a name.
#include <arpa/inet.h>
#include <netdb.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct session {
    char name[16];
    long *counter;
};

long requests;
struct session session = {"", &requests};
const char *way;

void store(const char *name, long len) {
    if (!strcmp(way, "memcpy")) {
        memcpy(session.name, name, len);
        return;
    }
    char *to = session.name;
    for (long i = 0; i < len; i++) to[i] = name[i];
}

void count(void) {
    *session.counter += 1;
    if (requests % 100 == 1) dprintf(1, "request %ld\n", requests);
}

void *serve(void *connection) {
    char request[64];
    char *into = strcmp(way, "read") ? request : session.name;
    for (long len; (len = read((long)connection, into, 24)) > 0;) {
        if (into == request) store(request, len);
        if (len < 24) count();
        write((long)connection, "+", 1);
    }
    return NULL;
}

int client(int count) {
    struct addrinfo *server;
    if (getaddrinfo("db", "7000", &(struct addrinfo){.ai_family = AF_INET}, &server)) return 1;
    int connection = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(connection, server->ai_addr, server->ai_addrlen)) return 1;
    for (int i = 0; i < count + 2; i++) {
        char answer;
        write(connection, "AAAAAAAAAAAAAAAAAAAAAAAA", i == count ? 24 : 3);
        if (read(connection, &answer, 1) < 1) return 0;
        usleep(1000);
    }
    return 0;
}

int main(int argc, char **argv) {
    if (argc > 2) return client(atoi(argv[2]));
    way = argv[1];
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    bind(listener, (void *)&(struct sockaddr_in){AF_INET, htons(7000)}, sizeof(struct sockaddr_in));
    listen(listener, 8);
    for (pthread_t thread;;) pthread_create(&thread, NULL, serve, (void *)(long)accept(listener, NULL, NULL));
}
