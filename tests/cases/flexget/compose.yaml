services:
  flexget:
    entrypoint:
      - sh
      - -ec
      - |
        rm -f /data/.config-lock
        if [ ! -f /data/ready ]; then
          echo '{web_server: {web_ui: false}, schedules: false, tasks: {}}' >/data/config.yml
          flexget -c /data/config.yml web passwd test-only-Walnut-71
          sync; touch /data/ready; sync
        fi
        exec flexget -c /data/config.yml daemon start
    environment: {HOME: /data}
    restart: unless-stopped
    ports: ["5050:5050"]
    volumes: ["tasks:/data"]
    healthcheck: {test: "curl -fsI http://127.0.0.1:5050/api/swagger.json", interval: 5s, retries: 20}
volumes: {tasks: {}}
x-faultrun:
  http:
    openapi: /api/swagger.json
    login: {post: /api/auth/login/, json: {username: flexget, password: test-only-Walnut-71}}
