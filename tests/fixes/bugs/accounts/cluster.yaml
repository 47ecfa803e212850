services:
  web: {command: python3 -IS /cluster/server.py, volumes: [/data]}
x-faultrun:
  faults: [none]
  duration: 2s
  recovery_timeout: 70s
  operations: 20
