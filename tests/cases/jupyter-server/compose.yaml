services:
  jupyter:
    command: jupyter server --ip 0.0.0.0 --port 8888 --allow-root --ServerApp.root_dir=/data
    environment: {JUPYTER_TOKEN: test-only, HOME: /tmp}
    restart: unless-stopped
    ports: ["8888:8888"]
    volumes: ["notebooks:/data"]
volumes: {notebooks: {}}
x-faultrun:
  # A kernel with an unknown name gets status 500.
  known: ["server error: data of /api/kernels keeps getting 5xx"]
  http:
    login: {headers: {Authorization: token test-only}}
