"""Gives out ids from a counter. With "yes", each start takes a new, synced range."""

import os
import socket
import sys

count = 0
if sys.argv[1] == "yes":
    with open("starts", "ab", 0) as file:
        file.write(b"x")
        os.fsync(file.fileno())
        count = file.tell() * 10**6
listener = socket.create_server(("", 7000))
while True:
    count += 1
    with listener.accept()[0] as peer:
        try:
            peer.sendall(b"%d\n" % count)
        except OSError:
            pass
