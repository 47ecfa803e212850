x-app: &app
  environment:
    DJANGO_SETTINGS_MODULE: shop.settings
    PYTHONPATH: /cluster

services:
  db:
    command: postgres -D /data -h 0.0.0.0 -k /tmp
    environment: {PATH: "/usr/lib/postgresql/15/bin:/usr/bin:/bin"}
    volumes: ["db:/data"]
    healthcheck: {test: [CMD, pg_isready, -h, localhost, -U, shop, -d, postgres], interval: 2s}
  redis:
    command: redis-server --protected-mode no --appendonly yes --appendfsync always --save "" --dir /data
    volumes: ["redis:/data"]
    healthcheck: {test: [CMD, redis-cli, ping], interval: 2s}
    x-faultrun: {faults: [no_power_off]}
  migrate:
    <<: *app
    command: python3 -m django migrate --run-syncdb
    restart: on-failure
    depends_on: {db: {condition: service_healthy}}
  web:
    <<: *app
    command: python3 -m gunicorn --bind 0.0.0.0:8000 --workers 2 "django.core.wsgi:get_wsgi_application()"
    restart: always
    depends_on: &needs {migrate: {condition: service_completed_successfully}, redis: {condition: service_healthy}}
    healthcheck:
      test: [CMD, python3, -c, "import urllib.request as r; r.urlopen('http://localhost:8000/health')"]
      interval: 2s
  worker:
    <<: *app
    command: python3 -m celery -A shop.tasks worker --concurrency 2 --without-mingle --without-gossip
    restart: always
    depends_on: *needs
    healthcheck: {test: [CMD, python3, -m, celery, -A, shop.tasks, inspect, ping], interval: 5s, timeout: 10s}

x-faultrun:
  prepare:
    db: sh -c 'initdb -D /data -U shop -A trust --no-locale --wal-segsize 1 && echo host all all all trust >>/data/pg_hba.conf'
  servers: [web]
  client: python3 client.py
  workload: jobs
