"""Registers in Nomad's variables, with the default consistency of reads. `cas` compares the index of the last change."""

import http.client
import json
import sys


def call(method, key, value=None, query=""):
    connection = http.client.HTTPConnection(sys.argv[1], 4646, timeout=2)
    body = None if value is None else json.dumps({"Items": {"value": str(value)}})
    connection.request(method, f"/v1/var/register/{key}{query}", body)
    response = connection.getresponse()
    text = response.read()
    if response.status not in (200, 404, 409):
        raise http.client.HTTPException(text.decode()[:100])
    return json.loads(text) if response.status == 200 else None


def perform(f, key, value=None):
    if f == "write":
        return {"type": "ok" if call("PUT", key, value) else "info"}
    found = call("GET", key)
    current = found and int(found["Items"]["value"])
    if f == "read":
        return {"type": "ok", "value": current}
    if current != value[0]:
        return {"type": "fail"}
    # After a conflict the outcome is unknown: the server may have repeated a request that had taken effect.
    return {"type": "ok" if call("PUT", key, value[1], f"?cas={found['ModifyIndex']}") else "info"}


for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = perform(request["f"], request["key"], request.get("value"))
    except (OSError, http.client.HTTPException) as error:
        answer = {"type": "fail" if isinstance(error, ConnectionRefusedError) else "info", "error": str(error)}
    print(json.dumps(answer), flush=True)
