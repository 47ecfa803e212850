# Corosync over UDP (knet). After the faults, all three must be members again.
services:
  ring:
    command: corosync -f -c /cluster/corosync.conf
    healthcheck: {test: "corosync-quorumtool -s | grep -q 'Total votes: *3'", interval: 1s}
    volumes: ["state:/var/lib/corosync", "run:/var/run"]
    deploy: {replicas: 3}
x-faultrun:
  client: sleep 3
