"""Orders in memory, served by one thread for each request. Each access of the store takes a millisecond.

The first argument is a correct style. Any further one is a defect.
"""

import contextlib
import itertools
import json
import os
import socket
import sys
import threading
import time

STYLE, *DEFECTS = sys.argv[1:]
orders, ids, recent, cache = {}, itertools.count(1), [], {}
lock, payments = threading.Lock(), itertools.count(1)
MISSING = 404, {"detail": "no such order"}


def document():
    text = {"type": "string"}

    def taking(*names):
        schema = {"type": "object", "properties": dict.fromkeys(names, text), "required": []}
        return {"requestBody": {"content": {"application/json": {"schema": schema}}}}

    update = taking("note", "address")
    if STYLE == "optimistic":
        update["parameters"] = [{"in": "header", "name": "If-Match"}]
    method = "put" if STYLE in ["whole-put", "upsert"] else "patch"
    paths = {
        "/orders": {"get": {}, "post": taking("name", "note", "address")},
        "/orders/{id}": {"get": {}, method: update, "delete": {}},
        "/orders/{id}/pay": {"post": {}},
        "/orders/{id}/like": {"post": {}},
    }
    if STYLE == "large-document":
        # The same orders are served at nine further paths.
        for letter in "abcdefghi":
            paths |= {path.replace("orders", f"orders-{letter}"): paths[path] for path in list(paths)[:2]}
    return {"openapi": "3.0.3", "paths": paths}


def unless(defect):
    """The lock of the store, or none with this defect."""
    return contextlib.nullcontext() if defect in DEFECTS else lock


def load(key):
    found = orders.get(key)
    time.sleep(0.001)
    return found and dict(found)


def save(order):
    time.sleep(0.001)
    orders[order["id"]] = order | {"version": order["version"] + 1, "changed_ms": time.time_ns() // 10**6}
    return orders[order["id"]]


def new(key, body):
    return {"name": "", "note": "", "address": "", **body, "id": key, "version": 0, "charged": 0, "likes": 0, "booked": 0}


def create(body):
    if "exits-after-twins" in DEFECTS and len({it["name"] for it in orders.values()}) < len(orders):
        fail(0)
    if "refuses-creates" in DEFECTS:
        return 403, {}
    with unless("duplicates"):
        is_taken = any(order["name"] == body.get("name") for order in list(orders.values()))
        if is_taken and STYLE != "no-unique-key":
            return 409, {"detail": "the name is taken"}
        if "checks-again" in DEFECTS or "unique-index" in DEFECTS:
            time.sleep(0.001)
            if any(order["name"] == body.get("name") for order in list(orders.values())):
                return (500 if "unique-index" in DEFECTS else 409), {}
            order = new(next(ids), body)
            if "checks-again" in DEFECTS:
                time.sleep(0.0001)
            orders[order["id"]] = order
            return 201, order
        order = save(new(next(ids), body))
    return 201, order


def read(key):
    with unless("read-fails"):
        if not load(key):
            return MISSING
        if STYLE == "counts-reads":
            orders[key]["views"] = orders[key].get("views", 0) + 1
        return 200, orders[key]


def listing():
    if STYLE != "cached-list" or cache.get("until", 0) < time.time():
        cache.update(until=time.time() + 20, orders=list(orders.values()))
    return 200, cache["orders"]


def fail(key):
    import traceback  # Other styles start faster without it.

    print("\x1b[33mWARN\x1b[39m no mail server\n" * 9, flush=True)
    time.sleep(1)
    try:
        raise LookupError(f"no order {key}")
    except LookupError:
        traceback.print_exc()
    os._exit(1)


def update(key, body, tag):
    # An optimistic lock protects only the clients that name a version.
    is_unprotected = STYLE == "optimistic" and not tag
    with contextlib.nullcontext() if is_unprotected else unless("loses-updates"):
        order = load(key) or ((STYLE == "upsert" or "revives" in DEFECTS) and new(key, {}))
        if not order and "exits" in DEFECTS:
            fail(key)
        if not order:
            return MISSING
        if tag and tag != f'"{order["version"]}"':
            return 412, {"detail": "the order has changed"}
        emptied = {"note": "", "address": ""} if STYLE == "whole-put" or "overwrites" in DEFECTS else {}
        return 200, save(order | emptied | body)


def delete(key):
    if "deadlocks" in DEFECTS and lock.locked():
        lock.acquire()
    with lock:
        time.sleep(0.001)
        return (200, {}) if orders.pop(key, None) else MISSING


def pay(key):
    is_unlocked = {"pays-twice", "books-twice"} & set(DEFECTS)
    with contextlib.nullcontext() if is_unlocked else lock:
        order = load(key)
        if not order:
            return MISSING
        if order["charged"] and "no-guard" not in DEFECTS:
            return 409, {"detail": "it is paid"}
        time.sleep(0.001)
        with lock if is_unlocked else contextlib.nullcontext():
            order = load(key)
            if not order:
                return MISSING
            if order["charged"] and "refuses-late" in DEFECTS:
                save(order | {"charged": order["charged"] + 5})
                return 409, {"detail": "it is paid"}
            gift = {"gift": next(payments) % 7 == 0} if STYLE == "rare-gifts" else {}
            if STYLE == "later-job":
                threading.Thread(target=book, args=[key]).start()
            return 200, save(order | gift | {"charged": 5 if "books-twice" in DEFECTS else order["charged"] + 5})


def like(key):
    with unless("loses-likes"):
        order = load(key)
        with lock if "loses-likes" in DEFECTS else contextlib.nullcontext():
            now = load(key)
            return (200, save(now | {"likes": order["likes"] + 1})) if order and now else MISSING


def book(key):
    """The job that follows a payment."""
    time.sleep(5)
    with lock:
        if key in orders:
            orders[key]["booked"] += 5


def is_throttled():
    recent[:] = [moment for moment in recent if moment > time.time() - 2]
    recent.extend([time.time()] * (len(recent) < 60))
    return len(recent) >= 60


def answer(method, path, headers, body):
    first, *others = path.strip("/").split("/")
    match method, [first.partition("-")[0], *others]:
        case "GET", ["openapi.json"]:
            return 200, document()
        case _, ["orders", *_] if STYLE == "rate-limit" and is_throttled():
            return 429, {}
        case "GET", ["orders"]:
            return listing()
        case "POST", ["orders"]:
            return create(body)
        case "GET", ["orders", key]:
            return read(int(key))
        case "PATCH" | "PUT", ["orders", key]:
            return update(int(key), body, headers.get("if-match"))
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
            status, value = answer(method, target.partition("?")[0], headers, body)
        except KeyError:
            status, value = 500, {}
        if method != "GET":
            os.write(journal, f"{method} {target}\n".encode())
        if "hides-charge" in DEFECTS and "charged" in value:
            value = value | {"charged": 0}
        tag = f'ETag: "{value["version"]}"\r\n' if "version" in value else ""
        peer.sendall(f"HTTP/1.0 {status} -\r\nContent-Type: application/json\r\n{tag}\r\n{json.dumps(value)}".encode())


journal = os.open("/data/journal", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
listener = socket.create_server(("", 8000))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
