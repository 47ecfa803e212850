services:
  redis:
    command: redis-server --protected-mode no --appendonly yes --appendfsync always --save "" --dir /data
    volumes: ["data:/data"]
    x-faultrun: {faults: [no_power_off]}

x-faultrun:
  client: node client.js ${FENCE:-no}
  environment: {NODE_PATH: "${MODULES:?}"}
  reads: ["${MODULES:?}"]
  clients: 2
  workload: counter
