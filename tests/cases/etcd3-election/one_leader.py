"""Waits for up to three minutes until exactly one of the given hosts leads."""

import socket
import sys
import time


def leads(host):
    try:
        with socket.create_connection((host, 7000), timeout=2) as peer:
            return peer.makefile().readline() == "leader\n"
    except OSError:
        return False


deadline = time.monotonic() + 180
while len(leaders := [host for host in sys.argv[1:] if leads(host)]) != 1:
    if time.monotonic() > deadline:
        sys.exit(f"{len(leaders)} leaders after three minutes: {leaders}")
    time.sleep(1)
