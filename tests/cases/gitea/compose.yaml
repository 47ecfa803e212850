services:
  gitea:
    # Gitea adds generated secrets to its configuration, so that is in the volume, as in the image.
    command: sh -ec '[ -f /data/app.ini ] || { cp /etc/gitea.ini /data/app.ini; sync; }; exec gitea web -w /data -c /data/app.ini'
    restart: always
    environment: {USER: user}
    ports: ["3000:3000"]
    volumes: ["repositories:/data", "./app.ini:/etc/gitea.ini:ro"]
  db:
    extends: {file: ../stacks/services.yaml, service: postgres}
    restart: always
    volumes: ["tables:/data"]
volumes: {repositories: {}, tables: {}}
x-faultrun:
  # The folder of the repositories does not exist before the first one.
  known: ["server error: page /api/v1/admin/unadopted keeps getting 5xx"]
