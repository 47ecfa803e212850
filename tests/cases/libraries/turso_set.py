"""Rows of a table, with a checkpoint after every 20 commits."""
import itertools

import turso

db = turso.connect("set.db")
db.execute("PRAGMA synchronous = FULL")
db.execute("CREATE TABLE IF NOT EXISTS s (v INTEGER, padding TEXT)")
db.commit()
commits = itertools.count(1)


def add(value):
    db.execute("INSERT INTO s VALUES (?, ?)", (value, "x" * 500))
    db.commit()
    if next(commits) % 20 == 0:
        db.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchall()


def read():
    return [v for v, in db.execute("SELECT v FROM s").fetchall()]
