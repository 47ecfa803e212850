# Valkey in cluster mode: three primaries, three replicas.
# A write counts when WAITAOF reports it on the disks of the primary and its replica. Valkey does not promise that a failover keeps it.
services:
  valkey:
    command: >
      valkey-server --protected-mode no --cluster-enabled yes --cluster-node-timeout 1500 --appendonly yes --appendfsync always
      --repl-diskless-sync-delay 0 --auto-aof-rewrite-min-size 2kb --cluster-require-full-coverage no
    working_dir: /data
    deploy: {replicas: 6}
x-faultrun:
  setup: python3 client.py {servers} setup
  client: python3 client.py {server}
  clients: 3
  workload: set
