# Merge this into a cluster file to sweep the first start of its service `server`.
# A sweep has no moment before the cluster is ready. So the host counts as healthy at once, and its program begins a little later.
# The client repeats `client.py HOST setup` and then one `add` until they succeed. `check` expects that value in a `read`.
services:
  server:
    entrypoint: [sh, -c, 'sleep 0.5; exec "$$@"', sh]
    healthcheck: {test: [CMD, "true"]}
x-faultrun:
  workload: !reset null
  consistency: !reset null
  operations: !reset null
  setup: !reset null
  clients: 1
  client: >
    sh -c 'until sleep 0.6; python3 client.py {server} setup </dev/null; do :; done;
    while sleep 0.2; do echo "{\"f\":\"add\",\"value\":1005}"; done | python3 client.py {server} | grep -m 1 "\"ok\""'
  check: >
    sh -c 'for i in $$(seq 20); do echo "{\"f\":\"read\"}"; sleep 1; done | python3 client.py {server} | tee /dev/stderr | grep -m 1 "\"ok\".*1005"'
