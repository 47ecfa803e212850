"""A set over HTTP."""
import http.client
import json
import sys

for line in sys.stdin:
    r = json.loads(line)
    try:
        c = http.client.HTTPConnection(sys.argv[1], 8000, timeout=2)
        c.request(*(("PUT", f"/{r['value']}") if r["f"] == "add" else ("GET", "/")))
        response = c.getresponse()
        answer = {"type": "ok", "value": json.loads(response.read() or "null")} if response.status == 200 else {"type": "info"}
    except (OSError, http.client.HTTPException) as error:
        answer = {"type": "fail" if isinstance(error, ConnectionRefusedError) else "info", "error": str(error)}
    print(json.dumps(answer), flush=True)
