import redis
import rq


class Worker(rq.SimpleWorker):
    should_run_maintenance_tasks = True  # not only every ten minutes


Worker(["default"], connection=redis.Redis("redis", socket_connect_timeout=2), default_worker_ttl=25).work()
