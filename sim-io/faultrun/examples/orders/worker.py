"""Ships orders. An order stays in the list `taken` until it is shipped, so a crash of the worker loses none."""

import time

from stores import ERRORS, queue, sql

while True:
    try:
        order = queue.lindex("taken", -1) or queue.brpoplpush("waiting", "taken", timeout=2)
        if order:
            sql("update orders set is_shipped = true where id = %s returning id", int(order))
            queue.lrem("taken", 1, order)
    except ERRORS as error:
        print("will try again:", error, flush=True)
        time.sleep(1)
