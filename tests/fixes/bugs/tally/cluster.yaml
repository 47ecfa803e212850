services:
  store: {command: python3 -IS /cluster/server.py, volumes: [/data]}
x-faultrun:
  client: bash client.sh {server}
  workload: counter
  faults: [kill]
  clients: 1
  operations: 30
  duration: 1s
  settle: 500ms
  recovery_timeout: 2s
