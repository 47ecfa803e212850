"""The file queue. A read takes all items, and never calls `task_done`, so they stay on the disk."""
import persistqueue

queue = persistqueue.Queue("queue", chunksize=20, tempdir=".")
taken = []


def add(value):
    queue.put(value)


def read():
    while not queue.empty():
        taken.append(queue.get_nowait())
    return taken
