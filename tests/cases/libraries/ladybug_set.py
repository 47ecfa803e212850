"""Nodes of a graph. The log is checkpointed when it has 2 KiB."""
import ladybug

db = ladybug.Database("set.lbug", buffer_pool_size=64 << 20, max_db_size=1 << 30, max_num_threads=2, checkpoint_threshold=2048)
connection = ladybug.Connection(db)
connection.execute("CREATE NODE TABLE IF NOT EXISTS Item(id SERIAL PRIMARY KEY, v INT64)")


def add(value):
    connection.execute(f"CREATE (:Item {{v: {value}}})")


def read():
    return [v for v, in connection.execute("MATCH (i:Item) RETURN i.v")]
