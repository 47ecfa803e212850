# Mnesia in a small server. It moves its log into the tables after every 20 writes.
services:
  server:
    command: erl -noinput -pa /app -mnesia dump_log_write_threshold 20 -s serve main
    environment: {ERL_FLAGS: +S 1 +SDcpu 1 +SDio 1 +sbwt none +sbwtdcpu none +sbwtdio none, ERL_CRASH_DUMP_SECONDS: "0"}
    working_dir: /data
x-faultrun:
  prepare:
    server: sh -c 'mkdir /app && erlc -o /app /cluster/serve.erl'
  client: python3 client.py {server}
  clients: 2
  operations: 20
  workload: set
