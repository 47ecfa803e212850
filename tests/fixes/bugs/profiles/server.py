"""Profiles, each in a file of its own. Each request has its own thread."""

import contextlib
import itertools
import json
import os
import socket
import threading

FIELDS = ["title", "motto"]
SCHEMA = {"type": "object", "properties": {name: {"type": "string"} for name in FIELDS}}
BODY = {"requestBody": {"content": {"application/json": {"schema": SCHEMA}}}}
DOCUMENT = {"openapi": "3.0.3", "paths": {"/profiles": {"post": BODY}, "/profiles/{id}": {"get": {}, "patch": BODY}}}

ids, lock = itertools.count(len(os.listdir("/data")) + 1), threading.Lock()


def load(key):
    with open(f"/data/{key}.json") as file:
        return json.load(file)


def store(profile):
    draft = f"/data/draft-{threading.get_native_id()}"
    with open(draft, "w") as file:
        json.dump(profile, file)
        file.flush()
        os.fsync(file.fileno())
    os.replace(draft, f"/data/{profile['id']}.json")


def known_fields(body):
    return {name: str(body[name]) for name in FIELDS if name in body}


def create(body):
    with lock:
        profile = {"id": next(ids)} | dict.fromkeys(FIELDS, "") | known_fields(body)
    store(profile)
    return 201, profile


def update(key, body):
    # Bug: two updates read the same profile, and the later one overwrites the field of the earlier one.
    profile = load(key)
    profile.update(known_fields(body))
    store(profile)
    return 200, profile


def route(method, path, body):
    with contextlib.suppress(FileNotFoundError):
        match method, path.strip("/").split("/"):
            case "GET", ["openapi.json"]:
                return 200, DOCUMENT
            case "POST", ["profiles"]:
                return create(body)
            case "GET", ["profiles", key]:
                return 200, load(key)
            case "PATCH", ["profiles", key]:
                return update(key, body)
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
