services:
  db:
    command: python3 -c 'import socket, time; time.sleep(1); port = socket.create_server(("", 80)); time.sleep(1e6)'
x-faultrun:
  first_start: mixed
