/* A store for all workloads, with the behaviour that the matrix names. In C, since the matrix starts it thousands of times.
 *
 *   store client HOST                 passes each request to HOST, and never gives up on an answer
 *   store replica INDEX               passes each request to the host `db`
 *   store db WORKLOAD BEHAVIOUR       keeps the log; it plays the part of a replica for that replica's requests
 *
 * The state is a log of commits, so an old state is a prefix of it. Each commit is synced before its answer. */
#include <fcntl.h>
#include <netdb.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { PORT = 7000, LINE = 1 << 16, ACCOUNTS = 5, FIRST_BALANCE = 20 };
/* An item with this key is the number of values that have left the queue. */
enum { HEAD = -1 };
/* Defects begin and end at these requests. Clients make about 60 before their final reads. */
enum { EARLY = 12, MIDDLE = 40, NEAR_THE_END = 56 };
/* The replica without a client. */
enum { UNATTENDED = 2 };

struct commit {
    long count, time_ms;
    struct { long key, value; } items[9];
    long checksum;
};

static const char *workload, *behaviour;
static struct commit commits[4096];
static int log_file, requests, first, length;
/* A request sees the commits from `first` up to `visible`, and then its own. */
static int visible;
static struct commit own;
static char answer[LINE];

static bool is(const char *a, const char *b) { return strcmp(a, b) == 0; }

#define SAY(...) sprintf(answer + strlen(answer), __VA_ARGS__)

static long now_ms(void) {
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

/* The log */

static long checksum(const struct commit *commit) {
    unsigned long sum = 1;
    for (const long *word = &commit->count; word < &commit->checksum; word++) sum = sum * 1000003 + *word;
    return sum;
}

static void open_log(void) {
    log_file = open("log", O_RDWR | O_CREAT, 0600);
    while (read(log_file, &own, sizeof own) == sizeof own && own.checksum == checksum(&own)) commits[length++] = own;
    if (fsync(log_file) || fsync(open(".", O_RDONLY))) abort();
}

static void commit(void) {
    own.time_ms = now_ms();
    own.checksum = checksum(&own);
    if (pwrite(log_file, &own, sizeof own, length * sizeof own) != sizeof own || fsync(log_file)) abort();
    commits[length++] = own;
}

static void put(long key, long value) {
    for (int copies = is(behaviour, "duplicates") ? 2 : 1; copies > 0; copies--) {
        own.items[own.count].key = key;
        own.items[own.count++].value = value;
    }
}

static long values[LINE];

/* Fills `values` with those of `key`, and returns their number. */
static int get(long key) {
    int count = 0;
    for (int index = first; index <= visible; index++) {
        const struct commit *commit = index < visible ? &commits[index] : &own;
        for (int item = 0; item < commit->count; item++)
            if (commit->items[item].key == key) values[count++] = commit->items[item].value;
    }
    return count;
}

static long last(long key) {
    int count = get(key);
    return count ? values[count - 1] : 0;
}

static long sum(long key) {
    long total = 0;
    for (int count = get(key); count > 0; count--) total += values[count - 1];
    return total;
}

/* The workloads */

static void say_list(int from, int to) {
    SAY("[");
    for (int index = from; index < to; index++) SAY("%s%ld", index > from ? "," : "", values[index]);
    SAY("]");
}

static void say_or_null(long value) { value ? SAY("%ld", value) : SAY("null"); }

static void transact(const char *request) {
    SAY("[");
    for (const char *step = strstr(request, "[\""), *comma = ""; step; step = strstr(step + 1, "[\""), comma = ",") {
        long key, value;
        if (sscanf(step, "[\"append\",%ld,%ld", &key, &value) == 2) {
            put(key, value);
            SAY("%s[\"append\",%ld,%ld]", comma, key, value);
        } else if (sscanf(step, "[\"r\",%ld", &key) == 1) {
            SAY("%s[\"r\",%ld,", comma, key);
            say_list(0, get(key));
            SAY("]");
        }
    }
    SAY("]");
}

static void take(bool is_drain) {
    int end = visible;
    visible = length;
    long head = is(behaviour, "goes-back") && requests >= EARLY && requests < MIDDLE ? 0 : last(HEAD);
    visible = end;
    int count = get(0);
    if (is_drain) say_list(head, count);
    else say_or_null(head < count ? values[head] : 0);
    if (head < count) put(HEAD, is_drain ? count : head + 1);
}

/* Appends the result to `answer`, and the changes to `own`. Returns false if the operation fails. */
static bool apply(const char *request) {
    char f[16] = "";
    long n[3] = {0};
    sscanf(request, "{\"f\":\"%15[a-z]\"%*[^0-9]%ld%*[^0-9]%ld%*[^0-9]%ld", f, &n[0], &n[1], &n[2]);
    if (is(f, "txn")) transact(request);
    else if (is(f, "dequeue") || is(f, "drain")) take(is(f, "drain"));
    else if (is(f, "read") && is(workload, "register")) say_or_null(last(n[0]));
    else if (is(f, "read") && is(workload, "set")) say_list(0, get(0));
    else if (is(f, "read") && is(workload, "counter")) SAY("%ld", sum(0));
    else if (is(f, "read")) {
        for (int account = 0; account < ACCOUNTS; account++) SAY("%c%ld", account ? ',' : '[', FIRST_BALANCE + sum(account));
        SAY("]");
    } else {
        if (is(f, "cas") && last(n[0]) != n[1] && !is(behaviour, "never-compares")) return false;
        if (is(f, "transfer") && FIRST_BALANCE + sum(n[1]) < n[0] * (is(behaviour, "duplicates") ? 2 : 1)) return false;
        if (is(f, "transfer")) put(n[1], -n[0]), put(n[2], n[0]);
        else if (is(f, "write") || is(f, "cas")) put(n[0], is(f, "cas") ? n[2] : n[1]);
        else put(0, n[0]);
        SAY("null");
    }
    return true;
}

/* The behaviours */

static int commits_older_than(long age_ms) {
    int count = length;
    while (count > 0 && commits[count - 1].time_ms > now_ms() - age_ms) count--;
    return count;
}

/* The commits that a request without writes sees. */
static int snapshot(int replica) {
    bool is_queue = is(workload, "queue");
    if (is(behaviour, "goes-back") && !is_queue && requests >= EARLY && requests < NEAR_THE_END) return 0;
    if (is(behaviour, "stays-stale") && replica == UNATTENDED) return 0;
    if (is(behaviour, "lags")) return commits_older_than(500);
    if (is(behaviour, "is-late") && (replica == UNATTENDED || is_queue)) return commits_older_than(4000);
    return length;
}

static bool is_write(const char *request) {
    const char *words[] = {"write", "cas", "add", "enqueue", "transfer", "append"};
    for (size_t index = 0; index < sizeof words / sizeof *words; index++)
        if (strstr(request, words[index])) return true;
    return false;
}

/* Fills `answer`. Returns false if the request gets none. */
static bool serve(const char *request, int replica) {
    bool has_begun = ++requests >= EARLY, is_drain = strstr(request, "drain");
    bool is_silent = is(behaviour, "times-out") && has_begun && requests % 5 == 0;
    if (is(behaviour, "dies") && has_begun) abort();
    if (is(behaviour, "hangs") && has_begun) return false;
    if (is(behaviour, "one-hangs") && replica == UNATTENDED) return false;
    /* Every second request that times out takes effect. */
    if (is_silent && (requests % 2 == 0 || is_drain)) return false;
    own = (struct commit){0};
    if (is(behaviour, "invents") && requests == MIDDLE) {
        for (int key = 0; key < 3; key++) put(key, 777770 + key);
        commit();
        own = (struct commit){0};
    }
    visible = is_write(request) ? length : snapshot(replica);
    strcpy(answer, "{\"type\":\"ok\",\"value\":");
    bool refuses = is(behaviour, "refuses") && has_begun && (requests < 2 * EARLY || requests % 3 == 0);
    if (refuses || !apply(request)) strcpy(answer, "{\"type\":\"fail\"");
    SAY("}\n");
    if (own.count > 0 && !(is(behaviour, "ignores") && has_begun && is_write(request))) commit();
    /* After a write, so that a queue has something to lose. */
    if (is(behaviour, "forgets") && requests >= MIDDLE && first == 0 && is_write(request)) first = length;
    return !is_silent;
}

/* The network: one request for each connection */

static void set_timeout(int connection, int timeout_ms) {
    struct timeval timeout = {.tv_usec = timeout_ms * 1000};
    setsockopt(connection, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
    setsockopt(connection, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
}

static bool receive(int connection, char *line) {
    for (long size = 0, count; (count = read(connection, line + size, LINE - 1 - size)) > 0;) {
        line[size += count] = 0;
        if (line[size - 1] == '\n') return true;
    }
    return false;
}

/* Fills `answer`. Returns false if the outcome is unknown. A timeout of 0 is none. */
static bool ask(const char *host, int replica, const char *request, int timeout_ms) {
    static struct sockaddr_in address;
    if (!address.sin_family) {
        address = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(PORT)};
        address.sin_addr = *(struct in_addr *)gethostbyname(host)->h_addr;
    }
    int connection = socket(AF_INET, SOCK_STREAM, 0);
    set_timeout(connection, timeout_ms);
    strcpy(answer, "{\"type\":\"fail\"}\n");
    bool is_known = connect(connection, (struct sockaddr *)&address, sizeof address) != 0
        || (dprintf(connection, "%d%s", replica, request) > 0 && receive(connection, answer));
    close(connection);
    return is_known;
}

int main(int argc, char **argv) {
    static char line[LINE];
    signal(SIGPIPE, SIG_IGN);
    if (is(argv[1], "client")) {
        while (fgets(line, LINE, stdin)) dprintf(1, "%s", ask(argv[2], 0, line, 0) ? answer : "{\"type\":\"info\"}\n");
        return 0;
    }
    bool is_db = argc == 4;
    if (is_db) workload = argv[2], behaviour = argv[3], open_log();
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int));
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(PORT)};
    if (bind(listener, (struct sockaddr *)&address, sizeof address) || listen(listener, 64)) abort();
    for (;;) {
        int connection = accept(listener, NULL, NULL);
        set_timeout(connection, 50);
        if (receive(connection, line)) {
            /* The connection of a request without an answer stays open. */
            if (!(is_db ? serve(line + 1, line[0] - '0') : ask("db", atoi(argv[2]), line + 1, 80))) continue;
            dprintf(connection, "%s", answer);
        }
        close(connection);
    }
}
