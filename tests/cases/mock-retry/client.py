"""Tries each request three times. With "yes", it sends an idempotency key."""

import json
import socket
import sys

for line in sys.stdin:
    request = json.loads(line)
    if sys.argv[1] == "yes":
        request["key"] = request.get("value")
    for _ in range(3):
        try:
            with socket.create_connection(("payments", 7000), timeout=0.2) as peer:
                peer.sendall(json.dumps(request).encode() + b"\n")
                charges = json.loads(peer.makefile().readline())
            answer = {"type": "ok", "value": charges} if request["f"] == "read" else {"type": "ok"}
            break
        except (OSError, ValueError) as error:
            answer = {"type": "info", "error": repr(error)}
    print(json.dumps(answer), flush=True)
