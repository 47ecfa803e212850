"""Counts votes in a file. A request is a number to add, or an empty line. The answer is the total."""

import contextlib
import os
import socket

STATE = "/data/tally"


def load():
    try:
        with open(STATE) as file:
            fields = dict(line.split() for line in file)
    except (FileNotFoundError, ValueError):
        fields = {}
    return {name: int(fields.get(name, 0)) for name in ["total", "ballots"]}


def sync_folder():
    folder = os.open("/data", os.O_RDONLY)
    os.fsync(folder)
    os.close(folder)


def audit(state):
    with open("/data/audit", "a") as file:
        file.write(f"ballot {state['ballots']}\n")
        file.flush()
        os.fsync(file.fileno())


def save(state):
    # Bug: opening empties the file, so a crash before the write loses the total.
    with open(STATE, "w") as file:
        audit(state)
        file.writelines(f"{name} {value}\n" for name, value in state.items())
        file.flush()
        os.fsync(file.fileno())
    sync_folder()


def serve(peer, state):
    with peer, peer.makefile("rb") as stream, contextlib.suppress(ConnectionError):
        if votes := stream.readline().strip():
            state["total"] += int(votes)
            state["ballots"] += 1
            save(state)
        peer.sendall(b"%d\n" % state["total"])


def main():
    state = load()
    listener = socket.create_server(("", 7000))
    while True:
        serve(listener.accept()[0], state)


main()
