services:
  etcd:
    command: etcd --data-dir /data --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls http://etcd:2379
    volumes: ["data:/data"]
  candidate:
    command: node /cluster/candidate.js
    environment: {NODE_PATH: "${MODULES:?}"}
    deploy: {replicas: 2}
    restart: always
    depends_on: [etcd]

x-faultrun:
  reads: ["${MODULES:?}"]
  setup: python3 -S one_leader.py candidate-1 candidate-2
  check: python3 -S one_leader.py candidate-1 candidate-2
