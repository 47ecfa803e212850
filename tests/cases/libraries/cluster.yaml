# A library from PyPI behind a small server. `--set LIBRARY=zodb` selects zodb_set.py.
services:
  server:
    command: python3 /cluster/serve.py ${LIBRARY:?the name of a library}
    working_dir: /data
x-faultrun:
  client: python3 client.py {server}
  clients: 2
  operations: ${OPERATIONS:-60}
  workload: set
  consistency: linearizable
