# One Redis that syncs each write, and rewrites its log on request.
services:
  redis:
    command: redis-server --protected-mode no --appendonly yes --appendfsync always
    working_dir: /data
    # Redis does not sync the name of this folder either: see results/findings.md.
    volumes: [/data/appendonlydir]

x-faultrun:
  client: python3 client.py {server}
  clients: 1
  workload: set
  disk: posix
  operator:
    rewrite: redis-cli bgrewriteaof
