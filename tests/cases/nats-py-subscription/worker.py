"""Subscribes to a stream, and records the value of each message in Redis. With "yes", its consumer is durable."""

import asyncio
import sys

import nats
import redis.asyncio

results = redis.asyncio.Redis(host="results", socket_timeout=2, socket_connect_timeout=2)


async def work(message):
    await results.sadd("done", message.data)
    await message.ack()


async def main():
    connection = await nats.connect("nats://nats:4222", max_reconnect_attempts=-1)
    stream = connection.jetstream()
    await stream.add_stream(name="jobs", subjects=["jobs"])
    await stream.subscribe("jobs", cb=work, manual_ack=True, durable="worker" if sys.argv[1] == "yes" else None)
    await asyncio.Event().wait()


asyncio.run(main())
