"""A set that is spread over three keys, one in each shard."""
import json
import socket
import subprocess
import sys
import time

KEYS = ["b", "c", "a"]  # slots 3300, 7365, 15495


class Refused(Exception):
    pass


def reply(f):
    line = f.readline().decode()
    if not line.endswith("\r\n"):
        raise OSError("connection closed")
    if line[0] == "-":
        raise Refused(line[1:].strip())
    if line[0] == "*":
        return [reply(f) for _ in range(int(line[1:]))]
    return f.read(int(line[1:]) + 2)[:-2].decode() if line[0] == "$" else line[1:].strip()


def call(f, command):
    f.write(command.encode() + b"\r\n")
    f.flush()
    return reply(f)


def connect(host):
    return socket.create_connection((host, 6379), timeout=1).makefile("rwb")


def routed(command):
    f = connect(sys.argv[1])
    try:
        return f, call(f, command)
    except Refused as error:
        if not str(error).startswith("MOVED"):
            raise
        f = connect(str(error).split()[2].split(":")[0])
        return f, call(f, command)


if sys.argv[2:] == ["setup"]:
    hosts = sys.argv[1].split(",")
    addresses = [socket.gethostbyname(h) + ":6379" for h in hosts]
    subprocess.run(["valkey-cli", "--cluster", "create", *addresses, "--cluster-replicas", "1", "--cluster-yes"], check=False)
    while sum("master_link_status:up" in call(connect(h), "INFO replication") for h in hosts) < 3:
        time.sleep(0.3)
    sys.exit()
for line in sys.stdin:
    r = json.loads(line)
    try:
        if r["f"] == "add":
            f, _ = routed(f"SADD {KEYS[r['value'] % 3]} {r['value']}")
            try:
                answer = {"type": "ok" if call(f, "WAITAOF 1 1 800") == ["1", "1"] else "info"}
            except Refused as error:
                answer = {"type": "info", "error": str(error)}
        else:
            answer = {"type": "ok", "value": [int(v) for k in KEYS for v in routed(f"SMEMBERS {k}")[1]]}
    except Refused as error:
        answer = {"type": "fail", "error": str(error)}
    except OSError as error:
        answer = {"type": "info", "error": str(error)}
    print(json.dumps(answer), flush=True)
