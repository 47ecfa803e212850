x-faultrun:
  upgrade:
    web: {command: "python3 -S /cluster/server.py {index} ${NEW}"}
