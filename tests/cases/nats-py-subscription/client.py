"""Publishes jobs to a stream, and lists those that have run."""

import asyncio
import json
import sys

import nats
import redis

results = redis.Redis("results", socket_timeout=2, socket_connect_timeout=2)


async def call(stream, request):
    if request["f"] == "read":
        return {"type": "ok", "value": [int(value) for value in results.smembers("done")]}
    await stream.publish("jobs", b"%d" % request["value"], timeout=2)
    return {"type": "ok"}


async def main():
    connection = await nats.connect("nats://nats:4222", max_reconnect_attempts=-1)
    stream = connection.jetstream()
    while line := await asyncio.to_thread(sys.stdin.readline):
        try:
            answer = await call(stream, json.loads(line))
        except (nats.errors.Error, TimeoutError, redis.RedisError) as error:
            answer = {"type": "info", "error": repr(error)}
        print(json.dumps(answer), flush=True)


asyncio.run(main())
