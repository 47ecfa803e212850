services:
  tiled:
    command: tiled serve catalog /data/catalog.db --init --write /data/files --api-key testonly --host 0.0.0.0 --port 8000
    restart: unless-stopped
    ports: ["8000:8000"]
    volumes: ["catalog:/data"]
volumes: {catalog: {}}
x-faultrun:
  http:
    login: {headers: {Authorization: Apikey testonly}}
