# A JetStream stream with three replicas, which syncs every write.
services:
  server:
    command: >
      nats-server --config /cluster/nats.conf --name {host} --cluster_name test --cluster nats://{ip}:6222
      --routes nats://server-1:6222,nats://server-2:6222,nats://server-3:6222
    deploy: {replicas: 3}
x-faultrun:
  setup: python3 client.py {server} setup
  client: python3 client.py {server}
  workload: set
