# Broken on purpose: nginx repeats a POST after an error or a timeout.
services:
  proxy:
    extends: {file: ../stacks/services.yaml, service: nginx}
    restart: always
    ports: ["8000:8000"]
    configs: [{source: site, target: /etc/site.conf}]
    depends_on: [kinto]
configs:
  site:
    # The server is listed twice, since nginx neither retries nor excludes a single one.
    content: |
      upstream app {
        server kinto:8888 max_fails=0;
        server kinto:8888 max_fails=0;
      }
      server {
        listen 8000;
        location / {
          proxy_pass http://app;
          proxy_read_timeout 1s;
          proxy_next_upstream error timeout non_idempotent;
        }
      }
x-faultrun:
  http: {url: "http://proxy:8000"}
