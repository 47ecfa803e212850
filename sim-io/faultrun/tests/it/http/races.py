"""Orders in memory, served by one thread for each request. Each access of the store takes a millisecond.

Each argument is a defect, or adds to the document, which otherwise has only a create, a list and a delete:
`read`, `update`, or `large` for nine further collections. Each pair of requests costs time.
"""

import contextlib
import itertools
import json
import os
import socket
import sys
import threading
import time

OPTIONS = sys.argv[1:]
orders, ids, lock = {}, itertools.count(1), threading.Lock()
MISSING = 404, {"detail": "no such order"}


def document():
    def taking(*names):
        schema = {"type": "object", "properties": {name: {"type": "string"} for name in names}, "required": []}
        return {"requestBody": {"content": {"application/json": {"schema": schema}}}}

    of_order = {"delete": {}}
    if "read" in OPTIONS:
        of_order["get"] = {}
    if "update" in OPTIONS:
        of_order["patch"] = taking("note", "address")

    # The same orders are served at each path.
    further = [f"/orders-{letter}" for letter in "abcdefghi" if "large" in OPTIONS]
    paths = {}
    for path in ["/orders", *further]:
        paths |= {path: {"get": {}, "post": taking("name", "note", "address")}, path + "/{id}": of_order}
    return {"openapi": "3.0.3", "paths": paths}


def unless(defect):
    """The lock of the store, or none with this defect."""
    return contextlib.nullcontext() if defect in OPTIONS else lock


def load(key):
    found = orders.get(key)
    time.sleep(0.001)
    return found and dict(found)


def save(order):
    time.sleep(0.001)
    orders[order["id"]] = order | {"version": order["version"] + 1, "changed_ms": time.time_ns() // 10**6}
    return orders[order["id"]]


def new(key, body):
    return {"name": "", "note": "", "address": "", **body, "id": key, "version": 0, "charged": 0, "likes": 0}


def create(body):
    if "exits-after-twins" in OPTIONS and len({it["name"] for it in orders.values()}) < len(orders):
        fail(0)
    if "refuses-creates" in OPTIONS:
        return 403, {}
    with unless("duplicates"):
        is_taken = any(order["name"] == body.get("name") for order in list(orders.values()))
        if is_taken:
            return 409, {"detail": "the name is taken"}
        if "checks-again" in OPTIONS or "unique-index" in OPTIONS:
            time.sleep(0.001)
            if any(order["name"] == body.get("name") for order in list(orders.values())):
                return (500 if "unique-index" in OPTIONS else 409), {}
            order = new(next(ids), body)
            if "checks-again" in OPTIONS:
                time.sleep(0.0001)
            orders[order["id"]] = order
            return 201, order
        order = save(new(next(ids), body))
    return 201, order


def read(key):
    with unless("read-fails"):
        if not load(key):
            return MISSING
        return 200, orders[key]


def fail(key):
    import traceback  # Other servers start faster without it.

    print("\x1b[33mWARN\x1b[39m no mail server\n" * 9, flush=True)
    time.sleep(1)
    try:
        raise LookupError(f"no order {key}")
    except LookupError:
        traceback.print_exc()
    os._exit(1)


def update(key, body):
    with lock:
        order = load(key)
        if not order and "exits" in OPTIONS:
            fail(key)
        return (200, save(order | body)) if order else MISSING


def delete(key):
    with lock:
        time.sleep(0.001)
        return (200, {}) if orders.pop(key, None) else MISSING


def pay(key):
    with unless("pays-twice"):
        order = load(key)
        if order and order["charged"] and "no-guard" not in OPTIONS:
            return 409, {"detail": "it is paid"}
        time.sleep(0.001)
        with lock if "pays-twice" in OPTIONS else contextlib.nullcontext():
            order = load(key)
            return (200, save(order | {"charged": order["charged"] + 5})) if order else MISSING


def like(key):
    with unless("loses-likes"):
        order = load(key)
        with lock if "loses-likes" in OPTIONS else contextlib.nullcontext():
            now = load(key)
            return (200, save(now | {"likes": order["likes"] + 1})) if order and now else MISSING


def answer(method, path, body):
    first, *others = path.strip("/").split("/")
    match method, [first.partition("-")[0], *others]:
        case "GET", ["openapi.json"]:
            return 200, document()
        case "GET", ["orders"]:
            return 200, list(orders.values())
        case "POST", ["orders"]:
            return create(body)
        case "GET", ["orders", key]:
            return read(int(key))
        case "PATCH", ["orders", key]:
            return update(int(key), body)
        case "DELETE", ["orders", key]:
            return delete(int(key))
        case "POST", ["orders", key, "pay"]:
            return pay(int(key))
        case "POST", ["orders", key, "like"]:
            return like(int(key))
    return 404, {}


def serve(peer):
    with peer, peer.makefile("rb") as stream, contextlib.suppress(OSError, ValueError):
        method, target, _ = stream.readline().decode().split(" ")
        lines = iter(lambda: stream.readline().decode().strip(), "")
        headers = {name.lower(): value for name, _, value in (line.partition(": ") for line in lines)}
        body = json.loads(stream.read(int(headers.get("content-length", 0))) or "{}")
        try:
            status, value = answer(method, target.partition("?")[0], body)
        except KeyError:
            status, value = 500, {}
        if method != "GET":
            os.write(journal, f"{method} {target}\n".encode())
        peer.sendall(f"HTTP/1.0 {status} -\r\nContent-Type: application/json\r\n\r\n{json.dumps(value)}".encode())


journal = os.open("/data/journal", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
listener = socket.create_server(("", 8000))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
