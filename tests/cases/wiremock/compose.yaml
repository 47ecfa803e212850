services:
  wiremock:
    command: >
      java -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Xmx256m
      -jar ${MODULES}/wiremock/build/wiremock-standalone-3.13.2.jar --root-dir /data --disable-banner
    restart: unless-stopped
    ports: ["8080:8080"]
    volumes: ["stubs:/data"]
    healthcheck: {test: "curl -fs http://127.0.0.1:8080/__admin/health", interval: 5s, retries: 20}
volumes: {stubs: {}}
x-faultrun:
  reads: ["${MODULES}", /etc/java-17-openjdk]
  http:
    openapi: /__admin/docs/swagger
