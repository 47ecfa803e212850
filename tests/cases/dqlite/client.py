"""Registers without `cas`. The server reports errors in the body of an answer with status 200."""

import http.client
import json
import sys


def perform(f, key, value):
    if f == "cas":
        return {"type": "fail"}
    connection = http.client.HTTPConnection(sys.argv[1], 8000, timeout=2)
    connection.request(*(("GET", f"/{key}") if f == "read" else ("PUT", f"/{key}", str(value))))
    text = connection.getresponse().read().decode().strip()
    if f == "read" and (text.isdigit() or "no rows" in text):
        return {"type": "ok", "value": int(text) if text.isdigit() else None}
    return {"type": "ok"} if text == "done" else {"type": "info", "error": text[:100]}


for line in sys.stdin:
    request = json.loads(line)
    try:
        answer = perform(request["f"], request["key"], request.get("value"))
    except (OSError, http.client.HTTPException) as error:
        answer = {"type": "fail" if isinstance(error, ConnectionRefusedError) else "info", "error": str(error)}
    print(json.dumps(answer), flush=True)
