services:
  store: {command: /cluster/server, volumes: [/data]}
x-faultrun:
  client: bash client.sh {server}
  workload: unique-ids
  disk: posix
  faults: [power_off]
  clients: 1
  operations: 30
  duration: 1s
  recovery_timeout: 10s
