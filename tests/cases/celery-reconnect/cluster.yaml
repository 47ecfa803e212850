services:
  redis:
    command: redis-server --protected-mode no --appendonly yes --appendfsync always --save "" --dir /data
    volumes: ["data:/data"]
    x-faultrun: {faults: [no_power_off]}
  worker:
    command: python3 -m celery -A tasks worker --concurrency 1 --loglevel info
    working_dir: /cluster
    restart: always
    depends_on: [redis]

x-faultrun:
  client: python3 client.py
  clients: 1
  workload: jobs
  recovery_timeout: 3m
  known: ["jobs: lost"]
