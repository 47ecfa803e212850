services:
  signalk:
    entrypoint:
      - sh
      - -ec
      - |
        [ -s /data/settings.json ] || { cat /etc/signalk.json >/data/settings.json; sync; }
        # The server finds its bundled plugins only after a global installation. This one stores the resources.
        mkdir -p /data/node_modules/@signalk
        ln -sfn ${MODULES}/@signalk/resources-provider /data/node_modules/@signalk/resources-provider
        exec node ${MODULES}/signalk-server/bin/signalk-server -c /data
    environment: {HOME: /data, SIGNALK_DISABLE_SERVER_UPDATES: "true"}
    restart: unless-stopped
    ports: ["3000:3000"]
    volumes: ["resources:/data", "./settings.json:/etc/signalk.json:ro"]
    healthcheck: {test: "curl -fs http://127.0.0.1:3000/signalk", interval: 5s, retries: 20}
volumes: {resources: {}}
x-faultrun:
  reads: ["${MODULES}"]
  http:
    openapi: /skServer/openapi/resources
