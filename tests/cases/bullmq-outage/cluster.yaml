services:
  redis:
    command: redis-server --protected-mode no --appendonly yes --appendfsync always --save "" --dir /data
    volumes: ["data:/data"]
    x-faultrun: {faults: [no_power_off]}
  worker:
    command: node /cluster/worker.js
    environment: {NODE_PATH: "${MODULES:?}"}
    restart: always
    depends_on: [redis]

x-faultrun:
  client: node client.js
  environment: {NODE_PATH: "${MODULES:?}"}
  reads: ["${MODULES:?}"]
  clients: 1
  workload: jobs
  recovery_timeout: 3m
