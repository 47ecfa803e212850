// System V semaphores: keys, atomic operations, waits, SEM_UNDO, and the errors of each call.
#include "children.h"
#include <sys/sem.h>

static int id;

#define OPERATE(...) semop(id, (struct sembuf[]){__VA_ARGS__}, sizeof (struct sembuf[]){__VA_ARGS__} / sizeof(struct sembuf))

static int value(int index) { return semctl(id, index, GETVAL); }
static void await(int index, int command, int count) { while (semctl(id, index, command) != count) usleep(1000); }
static void ignore(int signal) {}
static void *take(void *unused) { EQUAL(OPERATE({0, -1, SEM_UNDO}), 0); }

static void keys(void) {
    key_t key = 0x51e00000 + getpid();
    FAILS(semget(key, 1, 0600), ENOENT);
    FAILS(semget(key, 0, IPC_CREAT | 0600), EINVAL);
    FAILS(semget(key, -1, IPC_CREAT | 0600), EINVAL);
    int made = semget(key, 2, IPC_CREAT | 0400);
    CHECK(made >= 0 && made != id && semget(key, 0, 0) == made && semget(key, 1, IPC_CREAT | 0400) == made);
    FAILS(semget(key, 2, IPC_CREAT | IPC_EXCL), EEXIST);
    FAILS(semget(key, 3, 0), EINVAL);
    FAILS(semget(key, 2, 0600), EACCES);
    FAILS(semop(made, &(struct sembuf){0, 1}, 1), EACCES);
    FAILS(semctl(made, 0, SETVAL, 1), EACCES);
    struct semid_ds status;
    CHECK(semctl(made, 0, IPC_STAT, &status) == 0 && status.sem_nsems == 2 && status.sem_perm.__key == key);
    CHECK(status.sem_otime == 0 && status.sem_ctime > 0 && status.sem_perm.cuid == geteuid());
    // The creator keeps the rights of the owner.
    status.sem_perm.uid++, status.sem_perm.mode = 0600;
    CHECK(semctl(made, 0, IPC_SET, &status) == 0 && semop(made, &(struct sembuf){0, 1}, 1) == 0);
    CHECK(semctl(made, 0, IPC_STAT, &status) == 0 && status.sem_otime > 0 && status.sem_perm.uid == geteuid() + 1);
    EQUAL(semctl(made, 0, IPC_RMID), 0);
    FAILS(semctl(made, 0, GETVAL), EINVAL);
    FAILS(semget(key, 0, 0), ENOENT);
}

static void operations(void) {
    unsigned short all[2] = {1, 32767};
    CHECK(semctl(id, 0, GETPID) == 0 && semctl(id, 0, SETALL, all) == 0 && semctl(id, 1, GETPID) == getpid());
    FAILS(OPERATE({0, -1}, {1, 1}), ERANGE);
    FAILS(OPERATE({0, -1}, {0, -1, IPC_NOWAIT}), EAGAIN);
    FAILS(OPERATE({0, -1}, {2, 1}), EFBIG);
    CHECK(value(0) == 1 && OPERATE({0, -1}, {0, 0}, {0, 5}, {1, -32767, SEM_UNDO}, {1, 1}) == 0);
    FAILS(OPERATE({1, -1, SEM_UNDO}), ERANGE);
    CHECK(semctl(id, 0, GETALL, all) == 0 && all[0] == 5 && all[1] == 1);
    FAILS(semop(id, (void *)all, 0), EINVAL);
    FAILS(semop(id, (void *)all, 1 << 20), E2BIG);
    FAILS(semop(id, (void *)8, 1), EFAULT);
    FAILS(semop(-1, &(struct sembuf){0, 1}, 1), EINVAL);
    FAILS(semtimedop(id, &(struct sembuf){0, 1}, 1, &(struct timespec){0, -1}), EINVAL);
    FAILS(semctl(id, 0, SETVAL, -1), ERANGE);
    FAILS(semctl(id, 0, SETALL, (unsigned short[]){0, 32768}), ERANGE);
    FAILS(semctl(id, 2, SETVAL, 0), EINVAL);
    FAILS(semctl(id, -1, GETVAL), EINVAL);
    FAILS(semctl(id, 0, GETALL, 8L), EFAULT);
    FAILS(syscall(SYS_semctl, id, 0, 99, 0), EINVAL);
    EQUAL(semctl(id, 0, SETALL, (unsigned short[]){0, 0}), 0);
}

static void waits(void) {
    double before = now();
    FAILS(semtimedop(id, &(struct sembuf){0, -1}, 1, &(struct timespec){0, 20000000}), EAGAIN);
    CHECK(now() - before > 0.0199 && semctl(id, 0, GETNCNT) == 0);

    int first = CHILD(EQUAL(OPERATE({0, -1}), 0));
    await(0, GETNCNT, 1);
    sigaction(SIGUSR1, &(struct sigaction){.sa_handler = ignore, .sa_flags = SA_RESTART}, 0);
    int second = CHILD(FAILS(OPERATE({0, -1}), EINTR));
    await(0, GETNCNT, 2);
    CHECK(OPERATE({0, 1}) == 0 && value(0) == 0 && semctl(id, 0, GETPID) == first && status_of(first, 0) == 0);
    CHECK(kill(second, SIGUSR1) == 0 && status_of(second, 0) == 0);

    EQUAL(OPERATE({1, 1}), 0);
    int child = CHILD(EQUAL(OPERATE({1, 0}), 0));
    await(1, GETZCNT, 1);
    CHECK(OPERATE({1, -1}) == 0 && OPERATE({1, 1}) == 0 && status_of(child, 0) == 0);
}

static void undo(void) {
    // A thread and a child leave the adjustment to the process, and `execve` keeps it.
    EQUAL(semctl(id, 0, SETALL, (unsigned short[]){1, 0}), 0);
    int holder = CHILD(pthread_join(start(take), 0); status_of(CHILD(), 0); OPERATE({1, 1}); execlp("sleep", "sleep", "100", NULL));
    await(1, GETVAL, 1);
    int next = CHILD(EQUAL(OPERATE({0, -1}), 0));
    await(0, GETNCNT, 1);
    CHECK(kill(holder, SIGKILL) == 0 && status_of(holder, 0) == SIGKILL && status_of(next, 0) == 0 && value(0) == 0);
    // A value does not become negative, and setting it clears the adjustments.
    CHECK(status_of(CHILD(OPERATE({0, 3, SEM_UNDO}, {0, -2}, {1, 1, SEM_UNDO}); semctl(id, 1, SETVAL, 7)), 0) == 0);
    CHECK(value(0) == 0 && value(1) == 7);
}

static void all(void) { RUN(keys); RUN(operations); RUN(waits); RUN(undo); }

int main(void) {
    CHECK((id = semget(IPC_PRIVATE, 2, 0600)) >= 0);
    int status = status_of(CHILD(all()), 0), child = CHILD(FAILS(OPERATE({0, -9}), EIDRM));
    await(0, GETNCNT, 1);
    CHECK(semctl(id, 0, IPC_RMID) == 0 && status == 0 && status_of(child, 0) == 0);
}
