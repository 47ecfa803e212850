"""For tests/cases/native: `fill PID..` kills the servers after a confirmed message in an old and a new queue; `read` asks for both."""
import os
import signal
import sys
import time

import pika


def connect():
    channel = pika.BlockingConnection(pika.ConnectionParameters("127.0.0.1")).channel()
    channel.confirm_delivery()
    return channel


if sys.argv[1] == "fill":
    channel = connect()
    for queue, pause in ("old", 3), ("new", 0):
        channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "quorum"})
        channel.basic_publish("", queue, "confirmed", pika.BasicProperties(delivery_mode=2), mandatory=True)
        time.sleep(pause)
    for pid in sys.argv[2:]:
        os.kill(int(pid), signal.SIGKILL)
else:
    for queue in "old", "new":
        try:
            print(f"{queue}: {connect().basic_get(queue)[2]}", end="; ", flush=True)
        except pika.exceptions.AMQPError as error:
            print(f"{queue}: {error!r}", end="; ", flush=True)
