"""Asks the server for an id."""

import json
import socket
import sys

for _ in sys.stdin:
    try:
        with socket.create_connection(("ids", 7000), timeout=1) as peer:
            line = peer.makefile().readline()
        answer = {"type": "ok", "value": int(line)} if line.endswith("\n") else {"type": "info", "error": "closed"}
    except OSError as error:
        answer = {"type": "info", "error": repr(error)}
    print(json.dumps(answer), flush=True)
