services:
  nats:
    command: nats-server --jetstream --store_dir /data
    volumes: ["data:/data"]
    x-faultrun: {faults: [no_power_off]}   # it acknowledges messages before they are synced
  results:
    command: redis-server --protected-mode no --save ""
    x-faultrun: {faults: none}
  worker:
    command: python3 /cluster/worker.py ${DURABLE:-no}
    restart: always
    depends_on: [nats, results]

x-faultrun:
  client: python3 client.py
  clients: 1
  workload: jobs
  recovery_timeout: 3m
