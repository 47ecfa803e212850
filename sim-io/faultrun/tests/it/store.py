"""A server for all workloads, which speaks the protocol of a client. With the argument `lossy`, it forgets some writes.

With `early`, it answers before it syncs.
"""
import json
import os
import socket
import sys
from _thread import allocate_lock, start_new_thread

data = {"registers": {}, "elements": [], "balances": [20] * 5, "lists": {}}
lock, is_lossy, is_counter = allocate_lock(), sys.argv[2] == "lossy", sys.argv[1] == "counter"
is_early = sys.argv[2] == "early"


def apply(f, key=None, value=None, forgets=False):
    elements, balances = data["elements"], data["balances"]
    if f == "cas" and data["registers"].get(key) != value[0] or f == "transfer" and balances[value["from"]] < value["amount"]:
        return {"type": "fail"}
    if f in ("write", "cas") and not forgets:
        data["registers"][key] = value if f == "write" else value[1]
    elif f in ("add", "enqueue") and not forgets:
        elements.append(value)
    elif f == "transfer":
        balances[value["from"]] -= value["amount"]
        balances[value["to"]] += 0 if forgets else value["amount"]
    elif f == "txn":
        for step in value:
            if step[0] == "r":
                step[2] = list(data["lists"].get(step[1], []))
            elif not forgets:
                data["lists"].setdefault(step[1], []).append(step[2])
    elif f == "dequeue":
        value = elements.pop(0) if elements else None
    elif f == "drain":
        value, data["elements"] = elements, []
    elif f == "read" and key is not None:
        value = data["registers"].get(key)
    elif f == "read":
        value = sum(elements) if is_counter else balances if sys.argv[1] == "bank" else elements
    return {"type": "ok", "value": value}


def serve(connection):
    try:
        for line in connection.makefile():
            with lock:
                os.write(log, f"\n{line}".encode())
                if not is_early:
                    os.fsync(log)
                forgets = is_lossy and os.urandom(1)[0] < 80
                answer = json.dumps(apply(**json.loads(line), forgets=forgets))
            connection.sendall(answer.encode() + b"\n")
            if is_early:
                os.fsync(log)
    except (OSError, ValueError):
        pass


log = os.open("log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
os.fsync(log)
for line in open("log", errors="replace"):
    try:
        apply(**json.loads(line))
    except ValueError:
        pass
listener = socket.create_server(("0.0.0.0", 7000))
while True:
    start_new_thread(serve, (listener.accept()[0],))
