"""Submits jobs, and lists those that have run."""

import json
import sys

import redis
from tasks import store, work

for line in sys.stdin:
    request, answer = json.loads(line), {"type": "ok"}
    try:
        if request["f"] != "read":
            work.send(request["value"])
        else:
            answer["value"] = [int(v) for v in store.smembers("done")]
    except redis.RedisError as error:
        answer = {"type": "info", "error": repr(error)[:80]}
    print(json.dumps(answer), flush=True)
