"""Submits jobs, and lists those that have run."""

import json
import sys

import redis
from kombu.exceptions import OperationalError
from tasks import app, store, work

app.conf.broker_transport_options.update(socket_timeout=1, socket_connect_timeout=1, max_retries=0)
for line in sys.stdin:
    request = json.loads(line)
    try:
        if request["f"] != "read":
            work.apply_async([request["value"]], retry=False)
            answer = {"type": "ok"}
        else:
            answer = {"type": "ok", "value": [int(v) for v in store.smembers("done")]}
    except (OperationalError, redis.RedisError) as error:
        answer = {"type": "info", "error": repr(error)[:80]}
    print(json.dumps(answer), flush=True)
