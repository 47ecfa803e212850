import redis
from celery import Celery

app = Celery("tasks", broker="redis://redis")
app.conf.update(
    task_acks_late=True,
    task_reject_on_worker_lost=True,
    broker_connection_max_retries=None,
    broker_transport_options={"visibility_timeout": 5},
)
store = redis.Redis("redis", socket_timeout=1, socket_connect_timeout=1)


@app.task(autoretry_for=(redis.RedisError,), max_retries=None, default_retry_delay=1)
def work(value):
    store.sadd("done", value)
