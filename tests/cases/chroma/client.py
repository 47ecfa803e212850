"""A set of records with embeddings. The index is saved after every 5 records."""
import json
import socket
import sys

COLLECTIONS = "/api/v2/tenants/default_tenant/databases/default_database/collections"


def call(method, path, body=b"", kind="application/json"):
    """Returns the status and the body. This starts sooner than `http.client`."""
    with socket.create_connection((sys.argv[1].encode(), 8000), timeout=1) as server:
        head = f"{method} {path} HTTP/1.0\r\nHost: server\r\nContent-Type: {kind}\r\nContent-Length: {len(body)}\r\n\r\n"
        server.sendall(head.encode() + body)
        head, _, body = server.makefile("rb").read().partition(b"\r\n\r\n")
    return int(head[9:12]), body


def api(method, path, request=None):
    status, body = call(method, COLLECTIONS + path, json.dumps(request).encode() if request else b"")
    if status not in (200, 201):
        raise OSError(body)
    return json.loads(body)


def add(value):
    api("POST", f"/{api('GET', '/values')['id']}/add", {"ids": [str(value)], "embeddings": [[value, 1.0]]})


def read():
    found = api("POST", f"/{api('GET', '/values')['id']}/get", {"include": ["embeddings"]})
    return [round(embedding[0]) for embedding in found["embeddings"]]


if sys.argv[2:] == ["setup"]:
    api("POST", "", {"name": "values", "get_or_create": True, "configuration": {"hnsw": {"sync_threshold": 5}}})
    sys.exit()
for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = {"type": "ok", "value": add(request["value"]) if request["f"] == "add" else read()}
    except (OSError, ValueError) as error:
        answer = {"type": "fail" if isinstance(error, ConnectionRefusedError) else "info", "error": str(error)[:200]}
    print(json.dumps(answer), flush=True)
