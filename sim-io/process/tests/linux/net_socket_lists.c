// /proc/net and NETLINK_SOCK_DIAG list sockets, with their states, queues and inode numbers.
#include "net.h"
#include <linux/inet_diag.h>
#include <linux/rtnetlink.h>
#include <linux/sock_diag.h>
#include <linux/unix_diag.h>

static int diag;
static char found[4096];

static long inode_of(int s) { struct stat status; fstat(s, &status); return status.st_ino; }

static int port_of(int s) {
    struct sockaddr_in6 own;
    getsockname(s, (void *)&own, &(socklen_t){sizeof own});
    return ntohs(own.sin6_port);
}

#define HAS(path, ...) ({ char line[200]; sprintf(line, __VA_ARGS__); strstr(text_of(path), line) != 0; })

// Returns the number of sockets, or minus the error. `found` gets the message about `s`, or zeros.
static int ask(void *request, int len, int s) {
    struct nlmsghdr head = {sizeof head + len, SOCK_DIAG_BY_FAMILY, NLM_F_REQUEST | NLM_F_DUMP};
    CHECK(writev(diag, (struct iovec[]){{&head, sizeof head}, {request, len}}, 2) > 0);
    memset(found, 0, sizeof found);
    for (int count = 0;;) {
        long reply[1024];
        CHECK((len = recv(diag, reply, sizeof reply, MSG_TRUNC)) > 0 && len <= sizeof reply);
        for (struct nlmsghdr *at = (void *)reply; NLMSG_OK(at, len); at = NLMSG_NEXT(at, len), count++) {
            unsigned *body = NLMSG_DATA(at);
            if (at->nlmsg_type != SOCK_DIAG_BY_FAMILY) return *body ? *body : count;
            if (body[*(char *)body == AF_UNIX ? 1 : 17] == inode_of(s)) memcpy(found, body, at->nlmsg_len - sizeof head);
        }
    }
}

static void *attribute(int offset, int kind) {
    struct rtattr *at = (void *)(found + offset);
    for (; at->rta_type != kind; at = (void *)at + RTA_ALIGN(at->rta_len)) CHECK(at->rta_len);
    CHECK(at->rta_len);
    return RTA_DATA(at);
}

static void internet(void) {
    int client, server, listener, udp = bound(SOCK_DGRAM), idle = bound(SOCK_STREAM);
    tcp_pair(&client, &server);
    CHECK(write(client, "abc", 3) == 3 && ready(server, POLLIN) && listen(listener = bound(SOCK_STREAM), 5) == 0);
    CHECK(connect(socket(AF_INET, SOCK_STREAM, 0), ADDRESS) == 0 && ready(listener, POLLIN));
    CHECK(HAS("/proc/net/tcp", ": 0100007F:%04X 00000000:0000 0A 00000000:00000001 00:00000000 00000000 %5d        0 %ld ",
              port_of(listener), geteuid(), inode_of(listener)));
    CHECK(HAS("/proc/self/net/tcp", ": 0100007F:%04X 0100007F:%04X 01 00000000:00000003 ", port_of(server), port_of(client)));
    CHECK(HAS("/proc/net/udp", ": 0100007F:%04X 00000000:0000 07 ", port_of(udp)) && !HAS("/proc/net/tcp", " %ld ", inode_of(idle)));

    struct { struct inet_diag_req_v2 head; struct rtattr filter; struct inet_diag_bc_op code[4]; } request = {{AF_INET, IPPROTO_TCP}};
    struct inet_diag_msg *message = (void *)found;
    request.head.idiag_states = 1 << TCP_LISTEN;
    CHECK(ask(&request, sizeof request.head, server) > 0 && !message->idiag_inode);
    CHECK(ask(&request, sizeof request.head, listener) > 0 && message->idiag_rqueue == 1 && message->idiag_wqueue == 5);
    CHECK(message->id.idiag_sport == address.sin_port && message->id.idiag_src[0] == address.sin_addr.s_addr);
    EQUAL(ask(&request, 8, listener), -EINVAL);

    request.head.idiag_states = 1 << TCP_ESTABLISHED, request.head.idiag_ext = 1 << (INET_DIAG_INFO - 1);
    request.filter = (struct rtattr){20, INET_DIAG_REQ_BYTECODE};
    memcpy(request.code, (struct inet_diag_bc_op[]){{INET_DIAG_BC_S_GE, 8, 20}, {.no = port_of(server)},
                                                    {INET_DIAG_BC_S_LE, 8, 12}, {.no = port_of(server)}}, 16);
    CHECK(ask(&request, sizeof request, server) == 1 && message->idiag_rqueue == 3 && message->idiag_uid == geteuid());
    EQUAL(((struct tcp_info *)attribute(sizeof *message, INET_DIAG_INFO))->tcpi_state, TCP_ESTABLISHED);
    struct inet_diag_hostcond *host = (void *)&request.code[1];
    request.code[0] = (struct inet_diag_bc_op){INET_DIAG_BC_D_COND, 16, 20};
    *host = (struct inet_diag_hostcond){AF_INET, 8, port_of(server)};
    memcpy(&request.code[3], "\x7f\1\2\3", 4);
    CHECK(ask(&request, sizeof request, client) == 1 && message->idiag_inode);
    host->prefix_len = 16;
    EQUAL(ask(&request, sizeof request, client), 0);
    request.code[0].yes = request.code[0].no = 0;
    EQUAL(ask(&request, sizeof request, client), -EINVAL);

    // The list takes several replies.
    for (int i = 0; i < 200; i++) udp = bound(SOCK_DGRAM);
    request.head = (struct inet_diag_req_v2){AF_INET, IPPROTO_UDP, .idiag_states = -1};
    CHECK(ask(&request, sizeof request.head, udp) > 200 && message->idiag_state == TCP_CLOSE);

    int v6 = socket(AF_INET6, SOCK_STREAM, 0);
    if (v6 < 0 && errno == EAFNOSUPPORT) return;
    CHECK(bind(v6, (void *)&(struct sockaddr_in6){AF_INET6, .sin6_addr.s6_addr = {[10] = 255, 255, 127, 0, 0, 1}}, 28) == 0);
    CHECK(listen(v6, 1) == 0 && HAS("/proc/net/tcp6", ": 0000000000000000FFFF00000100007F:%04X %032d:0000 0A ", port_of(v6), 0));
}

static void local(void) {
    int listener = socket(AF_UNIX, SOCK_STREAM, 0), pair[2];
    CHECK(bind(listener, (void *)&(struct sockaddr_un){AF_UNIX, "name"}, 7) == 0 && listen(listener, 4) == 0);
    CHECK(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair) == 0 && write(pair[1], "ab", 2) == 2);
    CHECK(HAS("/proc/net/unix", " 00010000 0001 01 %5ld name\n", inode_of(listener)));
    CHECK(HAS("/proc/net/unix", " 00000000 0005 03 %5ld\n", inode_of(pair[0])));
    struct unix_diag_req request = {AF_UNIX, .udiag_states = -1, .udiag_show = UDIAG_SHOW_NAME | UDIAG_SHOW_PEER | UDIAG_SHOW_RQLEN};
    CHECK(ask(&request, sizeof request, listener) >= 3 && !strcmp(attribute(16, UNIX_DIAG_NAME), "name"));
    EQUAL(((int *)attribute(16, UNIX_DIAG_RQLEN))[1], 4);
    CHECK(ask(&request, sizeof request, pair[0]) >= 3 && *(unsigned *)attribute(16, UNIX_DIAG_PEER) == inode_of(pair[1]));
    EQUAL(*(int *)attribute(16, UNIX_DIAG_RQLEN), 2);
    long inode = inode_of(listener);
    CHECK(close(listener) == 0 && !HAS("/proc/net/unix", " %ld name\n", inode));
}

int main(void) {
    CHECK((diag = socket(AF_NETLINK, SOCK_RAW, NETLINK_SOCK_DIAG)) >= 0);
    internet();
    local();
    CHECK(strstr(text_of("/proc/net/dev"), "\n    lo:") && !strncmp(text_of("/proc/net/route"), "Iface\tDestination\t", 18));
}
