# Broken on purpose: nginx does not reconnect for a day after an error.
services:
  proxy:
    extends: {file: ../stacks/services.yaml, service: nginx}
    restart: always
    ports: ["8000:8000"]
    configs: [{source: site, target: /etc/site.conf}]
    depends_on: {miniflux: {condition: service_healthy}}
  miniflux:
    healthcheck: {test: miniflux -healthcheck http://127.0.0.1:8080/healthcheck}
configs:
  site:
    # The server is listed twice, since nginx neither retries nor excludes a single one.
    content: |
      upstream app {
        server miniflux:8080 fail_timeout=24h;
        server miniflux:8080 fail_timeout=24h;
      }
      server {
        listen 8000;
        location / {
          proxy_pass http://app;
        }
      }
x-faultrun:
  http: {url: "http://proxy:8000"}
