services:
  base:
    command: sleep 1000
