"""Serves the set of LIBRARY_set.py, one request at a time. An exception ends the server."""
import importlib
import json
import socket
import sys

store = importlib.import_module(sys.argv[1] + "_set")
listener = socket.socket()
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
listener.bind((sys.argv[2] if sys.argv[2:] else "0.0.0.0", 7000))
listener.listen()
while True:
    with listener.accept()[0] as client:
        client.settimeout(0.3)
        try:
            request = json.loads(client.makefile().readline())
        except (OSError, ValueError):
            continue
        answer = {"type": "ok"}
        if request["f"] == "add":
            store.add(request["value"])
        else:
            answer["value"] = store.read()
        try:
            client.sendall(json.dumps(answer).encode() + b"\n")
        except OSError:
            continue
