"""Does what an operator would: promotes a replica by hand when the cluster has had no primary for a minute."""

import http.client
import json
import sys
import time
from contextlib import closing


def succeeds(host, method, path, body=None):
    try:
        with closing(http.client.HTTPConnection(host, 8008, timeout=5)) as patroni:
            patroni.request(method, path, body and json.dumps(body))
            return patroni.getresponse().status == 200
    except (OSError, http.client.HTTPException):
        return False


hosts, last_primary = sys.argv[1:], time.monotonic()
while True:
    time.sleep(10)
    if any(succeeds(host, "GET", "/primary") for host in hosts):
        last_primary = time.monotonic()
    elif time.monotonic() > last_primary + 60:
        for host in hosts:
            if succeeds(host, "GET", "/replica") and succeeds(host, "POST", "/failover", {"candidate": host}):
                print("promoted", host, flush=True)
                break
