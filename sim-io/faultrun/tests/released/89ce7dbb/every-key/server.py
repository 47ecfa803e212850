"""Keeps notes in a journal, and accepts every other request."""

import json
import os
import socket

NOTES = "/books/1/notes"
FORM = '<form method="post" action="/form"><input name="user"></form>'

journal = open("/notes.log", "a+")
journal.seek(0)
changes = [json.loads(line) for line in journal]


def store(key, note):
    changes.append([key, note])
    print(json.dumps([key, note]), file=journal, flush=True)
    os.fsync(journal.fileno())
    return note


def answer(method, path, body):
    if not path.startswith(NOTES):
        return 200, {"id": 1, "token": "Walrus5678"}

    notes = {key: note for key, note in dict(changes).items() if note}
    key = path.removeprefix(NOTES).strip("/")
    if method == "POST":
        key = str(len(changes) + 1)
        return 201, store(key, json.loads(body) | {"id": key})
    if not key:
        return 200, list(notes.values())
    if key not in notes:
        return 404, {}
    if method == "GET":
        return 200, notes[key]
    return 200, store(key, notes[key] | json.loads(body) if method == "PATCH" else None)


def serve(stream):
    method, target, _ = stream.readline().decode().split()
    headers = dict(line.lower().split(b": ", 1) for line in iter(lambda: stream.readline().strip(), b""))
    body = stream.read(int(headers.get(b"content-length", 0)))

    status, value = answer(method, target.partition("?")[0], body)
    is_form = (method, target) == ("GET", "/form")
    kind, text = ("text/html", FORM) if is_form else ("application/json", json.dumps(value))
    head = f"HTTP/1.1 {status} X\r\nContent-Type: {kind}\r\nContent-Length: {len(text)}\r\nConnection: close\r\n\r\n"
    stream.write((head + text).encode())


listener = socket.create_server(("0.0.0.0", 8000))
while True:
    try:
        with listener.accept()[0] as connection, connection.makefile("rwb") as stream:
            serve(stream)
    except (OSError, ValueError):
        pass
