"""Calls the API at the given host."""

import http.client
import json
import sys
from contextlib import closing


def call(request):
    with closing(http.client.HTTPConnection(sys.argv[1], 8080, timeout=2)) as api:
        if request["f"] == "read":
            api.request("GET", "/")
        else:
            api.request("POST", f"/{request['value']}")
        response = api.getresponse()
        body = response.read().decode()
    return {"type": "ok", "value": json.loads(body)} if response.status == 200 else {"type": "info", "error": body}


for line in sys.stdin:
    try:
        answer = call(json.loads(line))
    except (OSError, http.client.HTTPException) as error:
        answer = {"type": "info", "error": repr(error)}
    print(json.dumps(answer), flush=True)
