# One Valkey server that syncs its log at every write, and rewrites it often.
services:
  server:
    command: valkey-server --protected-mode no --appendonly yes --appendfsync always --auto-aof-rewrite-min-size 1kb
    working_dir: /data
x-faultrun:
  client: python3 client.py {server}
  clients: 2
  workload: set
  consistency: linearizable
