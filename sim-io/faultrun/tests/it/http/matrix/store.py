"""The notes of `server.py`, in a log that its replicas share, and the defects that damage them.

The arguments are the number of the replica, a style, a defect, and when that strikes: `always`, or
`later`, which is in a process that has found notes at its start.
"""

import fcntl
import json
import os
import sys

REPLICA, STYLE, DEFECT, WHEN = sys.argv[1:]
NAME = DEFECT.removesuffix("-sometimes")

notes, accounts = {}, {}
log = os.open("/data/log", os.O_RDWR | os.O_CREAT | os.O_APPEND)
position = writes = 0


def catch_up():
    """Applies the writes of all replicas. A note keeps its versions, each with the number of its write."""
    global position, writes
    data = os.pread(log, 1 << 22, position)
    position += len(data)
    for kind, key, fields in map(json.loads, data.splitlines()):
        if kind == "account":
            accounts[key] = fields
            continue
        writes += 1
        if kind == "create":
            notes.pop(key, None)
            notes[key] = {"key": key, "rank": writes, "versions": []}
        notes[key]["versions"].append((writes, fields))


def append(kind, key, fields):
    os.write(log, json.dumps([kind, key, fields]).encode() + b"\n")
    os.fsync(log)
    catch_up()


class Turn:
    """While one replica serves a request, the others wait. Otherwise two of them could undo each other's writes."""

    def __enter__(self):
        fcntl.flock(log, fcntl.LOCK_EX)
        catch_up()

    def __exit__(self, *_):
        fcntl.flock(log, fcntl.LOCK_UN)


catch_up()
os.fsync(os.open("/data", os.O_RDONLY))
writes_at_start, keys_at_start = writes, list(notes)
is_broken = WHEN == "always" or writes > 0


def strikes(name, note=None):
    """Whether the defect is `name`. One that strikes sometimes takes a quarter of the notes or requests."""
    if not is_broken or name != NAME:
        return False
    if note is None:
        return NAME == DEFECT or os.urandom(1)[0] < 64
    return is_old(note["rank"]) and (NAME == DEFECT or list(notes).index(note["key"]) % 4 == 1)


def is_old(write):
    return WHEN == "always" or write <= writes_at_start


def is_lost(note, view):
    keys = list(notes) if WHEN == "always" else keys_at_start
    return (
        strikes("loses-all", note)
        or strikes(f"{view}-misses", note)
        or strikes(f"replica-{REPLICA}-misses", note)
        or (strikes("loses-newest") and note["key"] in keys[-1:])
        or (strikes("loses-oldest") and note["key"] in keys[:1])
    )


def is_skipped(write, fields, view):
    """Whether `view` lacks an update, or a delete, which has no fields."""
    if fields is None:
        return is_old(write) and (strikes("revives-deleted") or strikes(f"{view}-revives-deleted"))
    is_stale = strikes(f"stale-{view}") or strikes(f"replica-{REPLICA}-undoes-updates")
    return is_stale or (is_old(write) and strikes("undoes-updates"))


def current(note, view):
    """The fields of `note` as `view` has them, or None."""
    (_, first), *later = note["versions"]
    fields = [first, *(it for write, it in later if not is_skipped(write, it, view))][-1]
    if fields is None or is_lost(note, view):
        return None
    return damaged(dict(fields), note, view) if is_old(note["versions"][-1][0]) else dict(fields)


def damaged(fields, note, view):
    for name, value in fields.items():
        if strikes(f"erases-{name}", note) or strikes(f"{view}-erases-{name}", note):
            fields[name] = None
        if strikes(f"garbles-{name}", note):
            fields[name] = value[::-1] if isinstance(value, str) else 77
    if strikes("swaps-columns", note):
        fields["title"], fields["text"] = fields["text"], fields["title"]
    if strikes("truncates-text", note):
        fields["text"] = fields["text"][:10]
    if strikes("resets-price", note):
        fields["price"] = 0
    if strikes("shifts-rows", note):
        fields["text"] = next(iter(notes.values()))["versions"][0][1]["text"]
    return fields
