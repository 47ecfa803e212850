// serve [SECONDS]  greets callers on $PORT or 80, with `n` while the file `loading` exists. Ends with 0 after that time without one.
// ask HOST         fails unless HOST greets with `y` within a second.
// hold HOST        the same, and then ends with 0 when the connection does.
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

int main(int count, char **words) {
    int serves = !strcmp(words[1], "serve"), own = socket(AF_INET, SOCK_STREAM, 0);
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM, .ai_flags = AI_PASSIVE}, *at;
    struct pollfd input = {own, POLLIN};
    char greeting = 0;
    if (getaddrinfo(serves ? NULL : words[2], getenv("PORT") ?: "80", &hints, &at)) return fputs("unknown host\n", stderr), 1;
    if (serves) {
        setsockopt(own, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
        if (bind(own, at->ai_addr, at->ai_addrlen) || listen(own, 9)) return perror("listen"), 1;
        while (poll(&input, 1, count > 2 ? 1000 * atoi(words[2]) : -1))
            send(accept(own, 0, 0), access("loading", F_OK) ? "y" : "n", 1, MSG_NOSIGNAL);
        return 0;
    }
    setsockopt(own, SOL_SOCKET, SO_SNDTIMEO, &(struct timeval){1}, sizeof(struct timeval));
    if (!connect(own, at->ai_addr, at->ai_addrlen) && poll(&input, 1, 1000)) read(own, &greeting, 1);
    if (greeting != 'y') return fputs("the database is away\n", stderr), 1;
    if (!strcmp(words[1], "hold")) read(own, &greeting, 1);
}
