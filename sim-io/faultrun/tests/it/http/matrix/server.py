"""A store of notes on port 8000, in one of several correct styles, and perhaps with a defect. See `store.py`."""

import _socket
import binascii
import json
import os
import re
import time

import forms
import store
from document import LOGINS, NOTES, document, mistakes
from store import REPLICA, STYLE, accounts, notes, strikes

MISSING = 404, {"detail": "no such note"}


def public_key(note):
    return note["key"] + 1000 if strikes("renumbers", note) and isinstance(note["key"], int) else note["key"]


def shown(note, view):
    fields = store.current(note, view)
    return fields and forms.shown(public_key(note), fields)


def find(key):
    return next((note for note in notes.values() if str(public_key(note)) == key), None)


def new_key():
    number = time.time_ns() // 1000 * 10 + int(REPLICA)
    return {"uuid": os.urandom(16).hex(), "slash-id": f"a/{number}"}.get(STYLE, number)


def list_notes():
    found = [it for note in notes.values() for it in [shown(note, "list")] if it]
    for note in notes.values():
        if strikes("duplicates", note) and (fields := store.current(note, "list")):
            found.append(forms.shown(f"9{note['key']}", fields))
    return 200, forms.listing(found)


def read(key):
    note = find(key)
    body = note and shown(note, "read")
    return (200, forms.single(body), 'ETag: "1"') if body else MISSING


def create(fields, key):
    if not strikes("create-ignored"):
        store.append("create", key, fields)
    if STYLE == "location-id":
        return 201, "", f"Location: {NOTES}/{key}"
    return 201, forms.single(forms.shown(key, fields))


def change(operation, note, fields):
    before = note and store.current(note, "change")
    if not before:
        return MISSING
    if strikes("locks-old", note):
        return 409, {"detail": "the note is locked"}
    if operation == "update":
        fields = before | fields
    if not strikes(f"{operation}-ignored"):
        store.append(operation, note["key"], fields)
    if operation == "delete":
        return 204, ""
    return 200, forms.single(forms.shown(note["key"], fields))


def log_in(body):
    account = accounts.get(body["username"])
    if STYLE == "admin-account":
        account = (
            {"password": os.environ["ADMIN_PASSWORD"]}
            if body["username"] == os.environ["ADMIN_USER"]
            else None
        )
    if not account or account["password"] != body["password"]:
        return 401, {"detail": "who?"}
    token = f"t{int(time.time())}"
    if STYLE == "cookie-login":
        return 204, "", f"Set-Cookie: session={token}; Path=/; Max-Age=3600"
    return 200, {"refresh_token": "r", "access_token": token, "token_type": "bearer"}


def refusal(headers):
    """The answer to a request without the login that it needs."""
    kind, _, token = headers.get("authorization", "").partition(" ")
    if STYLE == "basic-login":
        user, _, password = binascii.a2b_base64(token).decode().partition(":")
        return None if accounts.get(user, {}).get("password") == password else (401, {})
    if STYLE == "cookie-login":
        kind, token = "Bearer", headers.get("cookie", "").removeprefix("session=")
    if kind != ("Token" if STYLE == "token-prefix" else "Bearer") or not re.fullmatch(r"t\d+", token):
        return 401, {"detail": "log in"}
    return None


def other(method, path, body):
    if path == "/":
        return (500, "no template") if strikes("page-fails") else (200, "<title>Notes</title>")
    if path == "/openapi.json":
        return 200, document()
    if path in ["/books", "/users"]:
        return 200, [{"id": "b7" if path == "/books" else 41, "name": "first"}]
    if (method, path) == ("POST", "/auth/login"):
        return log_in(body)
    if (method, path) == ("POST", "/auth/register") and STYLE != "admin-account":
        store.append("account", body["username"], body)
        return 201, {}
    return 404, {"detail": "no such path"}


def answer(method, target, headers, body):
    """Returns the status, the body, and any headers."""
    path = target.partition("?")[0]
    match = re.fullmatch(NOTES + "(?:/([^/]*))?", path)
    if not match:
        return other(method, path, body)
    if STYLE in LOGINS and (refused := refusal(headers)):
        return refused

    key = re.sub("%(..)", lambda it: chr(int(it[1], 16)), match[1] or "")
    note = find(key)
    operation = {"GET": "read" if key else "list", "POST": "create", "DELETE": "delete"}.get(method, "update")
    if strikes(f"{operation}-fails") or (method != "GET" and strikes(f"replica-{REPLICA}-write-fails")):
        return 500, {"detail": "dead worker"}
    if method == "GET":
        return read(key) if key else list_notes()

    fields = body and (body.get("data", {}).get("attributes", {}) if STYLE == "json-api" else body)
    if operation != "delete" and (found := mistakes(fields or {})):
        return 422, {"detail": found}
    return create(fields, new_key()) if operation == "create" else change(operation, note, fields)


def serve(peer):
    def receive():
        data = peer.recv(65536)
        if not data:
            raise ConnectionResetError("the peer has closed the connection")
        return data.decode()

    text = receive()
    while "\r\n\r\n" not in text:
        text += receive()
    head, body = text.split("\r\n\r\n", 1)
    headers = {name.lower(): value for name, value in re.findall(r"\n(.*?): ([^\r]*)", head)}
    while len(body) < int(headers.get("content-length", 0)):
        body += receive()

    method, target, _ = head.split(" ", 2)
    with store.Turn():
        result = answer(method, target, headers, json.loads(body or "null"))
    peer.sendall(forms.encoded(*result))


listener = _socket.socket()
listener.setsockopt(_socket.SOL_SOCKET, _socket.SO_REUSEADDR, 1)
listener.bind(("", 8000))
listener.listen()
while True:
    connection = _socket.socket(_socket.AF_INET, _socket.SOCK_STREAM, 0, listener._accept()[0])
    try:
        connection.settimeout(5)
        serve(connection)
    except OSError:
        pass
    connection.close()
