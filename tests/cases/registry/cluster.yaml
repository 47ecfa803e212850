# The container registry of the Distribution project, with its driver for local files.
services:
  server:
    command: docker-registry serve /cluster/config.yml
x-faultrun:
  client: python3 client.py {server}
  clients: 2
  operations: 15
  workload: set
