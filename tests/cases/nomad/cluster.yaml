# Variables in a cluster of three Nomad servers.
services:
  nomad:
    command: >
      nomad agent -server -config /cluster/server.hcl -data-dir /data -node {host} -bind {ip} -bootstrap-expect 3
    deploy: {replicas: 3}
x-faultrun:
  client: python3 client.py {server}
  workload: register
