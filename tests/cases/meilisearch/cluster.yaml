# One Meilisearch server.
services:
  server:
    command: meilisearch --no-analytics --http-addr 0.0.0.0:7700 --db-path /data/db --log-level WARN
    working_dir: /data
x-faultrun:
  client: python3 client.py {server}
  clients: 2
  operations: 15
  workload: set
