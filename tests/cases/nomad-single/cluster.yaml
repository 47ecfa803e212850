# One Nomad server.
services:
  server:
    command: nomad agent -config /cluster/nomad.hcl -bind {ip}
x-faultrun:
  client: python3 client.py {server}
  clients: 2
  operations: 15
  workload: set
