services:
  ids:
    command: python3 -S /cluster/server.py ${DURABLE:-no}

x-faultrun:
  client: python3 -S client.py
  workload: unique-ids
