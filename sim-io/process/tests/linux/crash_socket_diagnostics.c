// Requests of NETLINK_SOCK_DIAG with random lengths and filters are answered, and do not crash the simulator.
// test: node-only
#include "check.h"
#include <linux/netlink.h>

int main(void) {
    int diag = socket(AF_NETLINK, SOCK_RAW, NETLINK_SOCK_DIAG), client, server, pair[2], errors = 0, lists = 0;
    tcp_pair(&client, &server);
    CHECK(socketpair(AF_UNIX, SOCK_DGRAM, 0, pair) == 0 && listen(socket(AF_INET6, SOCK_STREAM, 0), 1) == 0);
    for (int round = 0; round < 2000; round++) {
        struct { struct nlmsghdr head; unsigned char body[100]; } message = {{0, 20, NLM_F_REQUEST | NLM_F_DUMP}};
        int len = rand() % 4 ? 60 + rand() % 40 : rand() % 60;
        for (int at = 60; at < 100; at++) message.body[at] = (int[]){0, 0, 2, 4, 8, rand() % 14, rand() % 14, rand()}[rand() % 8];
        message.body[0] = (int[]){AF_INET, AF_INET, AF_INET6, AF_UNIX, AF_NETLINK, rand()}[rand() % 6];
        message.body[1] = IPPROTO_TCP, message.body[2] = rand(), message.body[56] = len - 56, message.body[58] = 1;
        memset(message.body + 4, 255, 4);
        CHECK(send(diag, &message, message.head.nlmsg_len = 16 + len, 0) > 0);
        do CHECK(recv(diag, &message, sizeof message, MSG_DONTWAIT) > 0); while (message.head.nlmsg_type == 20);
        errors += message.head.nlmsg_type == NLMSG_ERROR, lists += message.head.nlmsg_type == NLMSG_DONE;
    }
    CHECK(errors > 100 && lists > 100);
}
