services:
  store: {command: /cluster/server, volumes: [/data]}
x-faultrun:
  client: bash client.sh {server}
  workload: set
  clients: 1
  operations: 12
  duration: 1s
  settle: 500ms
  recovery_timeout: 2s
