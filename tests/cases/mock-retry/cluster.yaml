services:
  payments:   # a mock of an outside service
    command: python3 -S /cluster/mock.py
    x-faultrun: {faults: network}

x-faultrun:
  client: python3 -S client.py ${KEY:-no}
  clients: 1
  workload: jobs
  consistency: exactly-once
