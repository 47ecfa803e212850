"""Submits jobs, and lists those that have run or that RQ reports as failed."""

import json
import sys

import redis
import rq
from jobs import store, work

queue = rq.Queue(connection=store)
for line in sys.stdin:
    request, answer = json.loads(line), {"type": "ok"}
    try:
        if request["f"] != "read":
            queue.enqueue(work, request["value"], job_id=str(request["value"]), job_timeout=5)
        else:
            queue.started_job_registry.cleanup()
            answer["value"] = list({int(v) for v in [*store.smembers("done"), *queue.failed_job_registry.get_job_ids()]})
    except redis.RedisError as error:
        answer = {"type": "info", "error": repr(error)[:80]}
    print(json.dumps(answer), flush=True)
