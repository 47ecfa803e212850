"""Accounts with unique names, in memory and in a journal. Each request has its own thread."""

import contextlib
import itertools
import json
import os
import socket
import threading
import time

TEXT = {"type": "string"}
SCHEMA = {"type": "object", "properties": {"name": TEXT, "city": TEXT}, "required": ["name"]}
BODY = {"requestBody": {"content": {"application/json": {"schema": SCHEMA}}}}
DOCUMENT = {"openapi": "3.0.3", "paths": {"/accounts": {"get": {}, "post": BODY}, "/accounts/{id}": {"get": {}}}}

accounts, ids, lock = {}, itertools.count(1), threading.Lock()
journal = os.open("/data/journal", os.O_WRONLY | os.O_CREAT | os.O_APPEND)


def is_taken(name):
    with lock:
        return any(account["name"] == name for account in accounts.values())


def look_up_region(city):
    time.sleep(0.004)  # Stands for a call of another service.
    return "north" if city < "n" else "south"


def register(body):
    name, city = str(body.get("name", "")), str(body.get("city", ""))
    # Bug: a second request for the name passes this check until the first has stored its account.
    if is_taken(name):
        return 409, {"detail": "the name is taken"}
    account = {"id": next(ids), "name": name, "city": city, "region": look_up_region(city)}
    os.write(journal, json.dumps(account).encode() + b"\n")
    os.fsync(journal)
    with lock:
        accounts[str(account["id"])] = account
    return 201, account


def route(method, path, body):
    match method, path.strip("/").split("/"):
        case "GET", ["openapi.json"]:
            return 200, DOCUMENT
        case "POST", ["accounts"]:
            return register(body)
        case "GET", ["accounts"]:
            with lock:
                return 200, list(accounts.values())
        case "GET", ["accounts", key] if key in accounts:
            return 200, accounts[key]
    return 404, {"detail": "not found"}


def serve(peer):
    with peer, peer.makefile("rb") as stream, contextlib.suppress(OSError, ValueError):
        method, target, _ = stream.readline().decode().split(" ")
        headers = dict(line.lower().split(": ", 1) for line in iter(lambda: stream.readline().decode().strip(), ""))
        body = json.loads(stream.read(int(headers.get("content-length", 0))) or "{}")
        status, value = route(method, target.partition("?")[0], body)
        peer.sendall(f"HTTP/1.0 {status} -\r\nContent-Type: application/json\r\n\r\n{json.dumps(value)}".encode())


listener = socket.create_server(("", 8000))
while True:
    threading.Thread(target=serve, args=[listener.accept()[0]]).start()
