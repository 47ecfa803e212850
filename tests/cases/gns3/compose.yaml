services:
  gns3:
    # The database is in the folder of the configuration.
    command: sh -ec 'cat /etc/gns3.conf >/data/gns3_server.conf; exec gns3server --config /data/gns3_server.conf'
    environment: {HOME: /data, LANG: C.UTF-8}
    restart: unless-stopped
    ports: ["3080:3080"]
    volumes: ["projects:/data", "./server.conf:/etc/gns3.conf:ro"]
    healthcheck: {test: "curl -fs http://127.0.0.1:3080/v3/version", interval: 5s, retries: 20}
volumes: {projects: {}}
x-faultrun:
  http:
    login: {post: /v3/access/users/authenticate, json: {username: admin, password: test-only}, token: $.access_token}
