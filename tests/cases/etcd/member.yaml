# Three members of etcd with frequent snapshots. An operator adds a fourth, which gets a snapshot from the leader.
x-members: &members etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380
x-etcd: &etcd
  command: >
    etcd --name {host} --data-dir /data --logger zap --snapshot-count 5 --heartbeat-interval 50 --election-timeout 500
    --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls http://{host}:2380
    --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://{host}:2379
  volumes: ["data:/data"]

services:
  etcd:
    <<: *etcd
    deploy: { replicas: 3 }
    environment:
      ETCD_INITIAL_CLUSTER: *members
  spare:
    <<: *etcd
    profiles: [spare]
    # It exits if it cannot ask a member for the cluster.
    restart: always
    environment:
      ETCD_INITIAL_CLUSTER: etcd-1=http://etcd-1:2380,etcd-2=http://etcd-2:2380,etcd-3=http://etcd-3:2380,spare-1=http://spare-1:2380
      ETCD_INITIAL_CLUSTER_STATE: existing

x-faultrun:
  client: python3 client.py {server}
  workload: register
  operator:
    add-member:
      command: etcdctl member add spare-1 --peer-urls http://spare-1:2380
      service: etcd
      starts: spare
