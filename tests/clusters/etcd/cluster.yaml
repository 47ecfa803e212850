# Three members of etcd, with frequent snapshots.
services:
  server:
    command: >
      etcd --name {host} --data-dir /data --log-level warn
      --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://{host}:2380
      --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://{host}:2379
      --initial-cluster server-1=http://server-1:2380,server-2=http://server-2:2380,server-3=http://server-3:2380
      --snapshot-count 20 --heartbeat-interval 50 --election-timeout 500
    deploy: {replicas: 3}
x-faultrun:
  client: python3 client.py {server}
  workload: set
  consistency: linearizable
