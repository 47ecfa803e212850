# No client, and a known failure in every run.
services:
  server:
    command: sleep 100000
x-faultrun:
  check: sh -c 'echo accepted; exit 1'
  known: [accepted]
