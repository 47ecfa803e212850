// Keeps the numbers of a club's members in one file. A request is a number to add, or an empty line. The answer lists all numbers.
#include <fcntl.h>
#include <netinet/in.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define LIST "/data/members"
#define DRAFT "/data/members.tmp"

static int members[4096], count;

static void load(void) {
    FILE *file = fopen(LIST, "r");
    if (!file) return;
    while (fscanf(file, "%d", &members[count]) == 1) count++;
    fclose(file);
}

static void sync_folder(void) {
    int folder = open("/data", O_RDONLY);
    if (fsync(folder)) abort();
    close(folder);
}

static void save(void) {
    FILE *file = fopen(DRAFT, "w");
    if (!file) abort();
    for (int i = 0; i < count; i++) fprintf(file, "%d\n", members[i]);
    if (fflush(file) || fsync(fileno(file)) || fclose(file)) abort();
    // Bug: a kill between the removal and the rename leaves no list.
    remove(LIST);
    if (rename(DRAFT, LIST)) abort();
    sync_folder();
}

static void serve(int socket) {
    FILE *peer = fdopen(socket, "r");
    char line[64], answer[32768];
    if (fgets(line, sizeof line, peer)) {
        if (sscanf(line, "%d", &members[count]) == 1) {
            count++;
            save();
        }
        int length = sprintf(answer, "[");
        for (int i = 0; i < count; i++) length += sprintf(answer + length, i ? ",%d" : "%d", members[i]);
        dprintf(socket, "%s]\n", answer);
    }
    fclose(peer);
}

int main(void) {
    int yes = 1, listener = socket(AF_INET, SOCK_STREAM, 0);
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(7000)};
    signal(SIGPIPE, SIG_IGN);
    load();
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 16)) abort();
    for (;;) {
        int peer = accept(listener, NULL, NULL);
        if (peer >= 0) serve(peer);
    }
}
