"""A lock with a lease of argv[1] seconds, and ids. Tokens and ids come from the clock, or with `counter` from memory."""
import json
import select
import socket
import sys
import time

lease, has_counter = float(sys.argv[1]), sys.argv[2] == "counter"
listener = socket.socket()
listener.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
listener.bind(("0.0.0.0", 7000))
listener.listen()
clients, holder, expiry, count = [], None, 0, 0


def serve(client, f):
    global holder, expiry, count
    if time.monotonic() >= expiry:
        holder = None
    if f == "acquire" and holder or f == "release" and holder is not client:
        return {"type": "fail"}
    if f != "generate":
        holder, expiry = client if f == "acquire" else None, time.monotonic() + lease
    count = count + 1 if has_counter else max(count + 1, time.time_ns())
    return {"type": "ok", "value": count}


while True:
    for client in select.select([listener, *clients], [], [])[0]:
        if client is listener:
            clients.append(listener.accept()[0])
            continue
        try:
            client.sendall(json.dumps(serve(client, json.loads(client.recv(100))["f"])).encode() + b"\n")
        except (OSError, ValueError):
            clients.remove(client)
            client.close()
