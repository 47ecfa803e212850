# The key-value server that comes with dqlite, which writes its log with kernel AIO.
services:
  db:
    command:
      - sh
      - -ec
      - |
        join=; [ {index} = 1 ] || join="--join db-1:9000"
        exec dqlite-demo --api {ip}:8000 --db {ip}:9000 --dir /data $$join
    deploy: {replicas: 3}
    # It exits if it cannot reach a leader at its start.
    restart: on-failure
x-faultrun:
  client: python3 client.py {server}
  workload: register
