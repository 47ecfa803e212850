"""A set of documents. An add counts when its task has succeeded."""
import json
import socket
import sys
import time


def call(method, path, body=b"", kind="application/json"):
    """Returns the status and the body. This starts sooner than `http.client`."""
    with socket.create_connection((sys.argv[1].encode(), 7700), timeout=1) as server:
        head = f"{method} {path} HTTP/1.0\r\nHost: server\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n"
        server.sendall(head.encode() + body)
        head, _, body = server.makefile("rb").read().partition(b"\r\n\r\n")
    return int(head[9:12]), body


def api(method, path, request=None):
    answer = json.loads(call(method, path, json.dumps(request).encode() if request else b"")[1])
    if answer.get("code") not in (None, "index_not_found"):
        raise OSError(answer["message"])
    return answer


def add(value):
    task = api("POST", "/indexes/s/documents?primaryKey=id", [{"id": value}])["taskUid"]
    for _ in range(10):
        time.sleep(0.1)
        if api("GET", f"/tasks/{task}")["status"] == "succeeded":
            return
    raise OSError("the task has not succeeded")


def read():
    return [document["id"] for document in api("GET", "/indexes/s/documents?limit=1000").get("results", [])]


for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = {"type": "ok", "value": add(request["value"]) if request["f"] == "add" else read()}
    except (OSError, ValueError) as error:
        answer = {"type": "info", "error": str(error)[:200]}
    print(json.dumps(answer), flush=True)
