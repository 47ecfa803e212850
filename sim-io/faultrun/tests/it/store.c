// A set of numbers in one file. A line with a number adds it, and each line is answered with the set.
// The macro STEPS replaces the file.
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static char values[9999], line[99];

static void store(const char *path, int is_synced) {
    int file = creat(path, 0644);
    dprintf(file, "%s", values);
    if (is_synced) fsync(file);
    close(file);
}

int main(void) {
    int yes = 1, listener = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    bind(listener, (void *)&(struct sockaddr_in){AF_INET, htons(7000)}, 16);
    listen(listener, 9);
    signal(SIGPIPE, SIG_IGN);
    chdir("/data");
    read(open("values", O_RDONLY), values, sizeof values - 1);

    for (;;) {
        FILE *peer = fdopen(accept(listener, 0, 0), "r");
        if (fgets(line, sizeof line, peer) && strchr(line, '\n') > line) {
            *strchr(line, '\n') = ',';
            strcat(values, line);
            STEPS;
            sync();
        }
        dprintf(fileno(peer), "%s\n", values);
        fclose(peer);
    }
}
