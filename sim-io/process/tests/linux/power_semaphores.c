// A power loss removes System V semaphores.
// options: power seeds=1-8
// test: node-only
#include "check.h"
#include <sys/sem.h>

int main(void) {
    int has_run = access("started", F_OK) == 0, id = semget(1, 2, IPC_CREAT | 0600);
    CHECK(semctl(id, 0, GETVAL) == 0 && semctl(id, 1, GETVAL) == 0);
    EQUAL(semop(id, (struct sembuf[]){{0, 1, SEM_UNDO}, {1, 1}}, 2), 0);
    durable_file("started", 0);
    if (!has_run) sleep(20);
}
