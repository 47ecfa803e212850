"""A quorum queue with publisher confirms and manual acknowledgements."""
import json
import sys

import pika


def connect(host):
    channel = pika.BlockingConnection(pika.ConnectionParameters(host, socket_timeout=1, stack_timeout=2, heartbeat=3)).channel()
    channel.confirm_delivery()
    return channel


def take(channel):
    method, _, body = channel.basic_get("q")
    if method:
        channel.basic_ack(method.delivery_tag)
        return int(body)


if sys.argv[2:] == ["setup"]:
    channels = [connect(host) for host in sys.argv[1].split(",")]
    channels[0].queue_declare("q", durable=True, arguments={"x-queue-type": "quorum"})
    sys.exit()
channel = None
for line in sys.stdin:
    r, taken = json.loads(line), []
    try:
        channel = channel or connect(sys.argv[1])
        if r["f"] == "enqueue":
            channel.basic_publish("", "q", str(r["value"]), pika.BasicProperties(delivery_mode=2), mandatory=True)
            answer = {"type": "ok"}
        elif r["f"] == "dequeue":
            answer = {"type": "ok", "value": take(channel)}
        else:
            while (value := take(channel)) is not None:
                taken.append(value)
            answer = {"type": "ok", "value": taken}
    except (pika.exceptions.AMQPError, pika.adapters.utils.connection_workflow.AMQPConnectorException, OSError) as error:
        answer, channel = {"type": "info", "error": repr(error)[:100]}, None
    print(json.dumps(answer), flush=True)
