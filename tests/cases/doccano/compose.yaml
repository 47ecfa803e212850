services:
  doccano:
    entrypoint:
      - sh
      - -ec
      - |
        if [ ! -f /data/ready ]; then
          doccano init
          doccano createuser --username "$$ADMIN_USERNAME" --password "$$ADMIN_PASSWORD"
          touch /data/ready; sync
        fi
        exec doccano webserver --port 8000 --workers 1
    environment: {DOCCANO_HOME: /data, MEDIA_ROOT: /data/media, ADMIN_USERNAME: admin, ADMIN_PASSWORD: test-only}
    restart: unless-stopped
    ports: ["8000:8000"]
    tmpfs: ["${PACKAGES}/lib/python3.11/site-packages/backend/filepond-temp-uploads"]
    volumes: ["projects:/data"]
volumes: {projects: {}}
x-faultrun:
  http:
    login: {post: /v1/auth/login/, json: {username: admin, password: test-only}}
