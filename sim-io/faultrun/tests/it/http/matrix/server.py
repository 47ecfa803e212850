"""A store of notes on port 8000, in one of many correct styles, and perhaps with a defect. See `store.py`."""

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

cache, recent = {}, []
MISSING = (200, None) if STYLE == "null-200" else (404, {"detail": "no such note"})


def public_key(note):
    return note["key"] + 1000 if strikes("renumbers", note) and isinstance(note["key"], int) else note["key"]


def shown(note, view):
    fields, age = store.current(note, view), time.time() - note["time"]
    if fields is None or (STYLE == "queued" and age < 0.5):
        return None
    return forms.shown(public_key(note), fields, age, view)


def find(key):
    return next((note for note in notes.values() if str(public_key(note)) == key), None)


def new_key():
    if STYLE == "reused-id":
        return 1 + max((key for key, note in notes.items() if note["versions"][-1][1]), default=0)
    number = time.time_ns() // 1000 * 10 + int(REPLICA)
    return {"uuid": os.urandom(16).hex(), "slash-id": f"a/{number}", "space-id": f"a {number}"}.get(
        STYLE, number
    )


def list_notes(query):
    if STYLE == "default-parent" and query.get("user_id") != "41":
        return 200, []
    found = [it for note in notes.values() for it in [shown(note, "list")] if it]
    for note in notes.values():
        if strikes("duplicates", note) and (fields := store.current(note, "list")):
            found.append(forms.shown(f"9{note['key']}", fields, 0, "list"))
    return forms.listing(found, query)


def read(key):
    note = find(key)
    body = note and shown(note, "read")
    if body:
        return 200, [body] if STYLE == "array-read" else forms.single(body), 'ETag: "1"'
    if note and note["versions"][-1][1] is None:
        if STYLE == "soft-delete":
            return 200, {**note["versions"][-2][1], "id": note["key"], "deleted": True}
        if STYLE == "gone-410":
            return 410, {"id": note["key"]}
    return (200, []) if STYLE == "array-read" else MISSING


def create(fields, key):
    if STYLE == "quota" and sum(bool(note["versions"][-1][1]) for note in notes.values()) >= 12:
        return 403, {"detail": "your plan has no room"}
    if not strikes("create-ignored"):
        store.append("create", key, fields)
    if STYLE == "location-id":
        return 201, "", f"Location: {NOTES}/{key}"
    return {"queued": 202, "result-200": 200}.get(STYLE, 201), forms.single(
        forms.shown(key, fields, 0, "read")
    )


def change(operation, note, fields):
    before = note and store.current(note, "change")
    if not before:
        return 404, {"detail": "no such note"}
    if strikes("locks-old", note):
        return 409, {"detail": "the note is locked"}
    if operation == "update" and STYLE != "whole-put":
        fields = before | fields
    if not strikes(f"{operation}-ignored"):
        store.append(operation, note["key"], fields)
    if STYLE == "late-delete" and operation == "delete":
        return 202, {"job": 7}
    if operation == "delete" or STYLE == "silent-update":
        return 204, ""
    return 200, forms.single(forms.shown(note["key"], fields, 0, "read"))


def cached(operation, target, answer):
    seconds = {"cached-read": 5, "cached-list": 30}.get(STYLE) if STYLE.endswith(operation) else None
    if not seconds:
        return answer()
    if cache.get(target, [0])[0] < time.time():
        cache[target] = time.time() + seconds, answer()
    return cache[target][1]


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
    if STYLE == "token-400" and int(token[1:]) < time.time() - 3:
        return 400, {"detail": "the token has expired"}
    return None


def is_throttled():
    recent[:] = [moment for moment in recent if moment > time.time() - 3]
    if len(recent) < 30:
        recent.append(time.time())
        return False
    return True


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
        store.append("account", body["email" if STYLE == "email-login" else "username"], body)
        return 201, {}
    return 404, {"detail": "no such path"}


def answer(method, target, headers, body):
    """Returns the status, the body, and any headers."""
    path, _, query = target.partition("?")
    if STYLE == "trailing-slash" and path == NOTES:
        return 307, "", f"Location: {NOTES}/"
    match = re.fullmatch(NOTES + "(?:/([^/]*))?", path)
    if not match:
        return other(method, path, body)
    if STYLE in LOGINS and (refused := refusal(headers)):
        return refused
    if STYLE.startswith("limit-") and is_throttled():
        return int(STYLE[-3:]), {}, "Retry-After: 3"

    key = re.sub("%(..)", lambda it: chr(int(it[1], 16)), match[1] or "")
    note = find(key)
    operation = {"GET": "read" if key else "list", "POST": "create", "DELETE": "delete"}.get(method, "update")
    if STYLE == "client-id" and operation == "update" and not (note and store.current(note, "change")):
        operation = "create"
    if strikes(f"{operation}-fails") or (method != "GET" and strikes(f"replica-{REPLICA}-write-fails")):
        return 500, {"detail": "dead worker"}
    if method == "GET":
        parameters = dict(re.findall(r"(\w+)=([^&]*)", query))
        return cached(operation, target, lambda: read(key) if key else list_notes(parameters))
    if STYLE == "if-match" and operation != "create" and "if-match" not in headers:
        return 428, {"detail": "send If-Match"}

    fields = body and (body.get("data", {}).get("attributes", {}) if STYLE == "json-api" else body)
    if operation != "delete" and (found := mistakes(fields or {})):
        return 422, {"detail": found}
    return create(fields, key or new_key()) if operation == "create" else change(operation, note, fields)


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
    peer.sendall(forms.encoded(headers, *result))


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
