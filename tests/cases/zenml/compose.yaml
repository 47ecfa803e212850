services:
  zenml:
    command: uvicorn zenml.zen_server.zen_server_api:app --host 0.0.0.0 --port 8080
    environment:
      ZENML_CONFIG_PATH: /data
      ZENML_SERVER: "true"
      ZENML_ANALYTICS_OPT_IN: "false"
      ZENML_SERVER_AUTO_ACTIVATE: "1"
      ZENML_DEFAULT_USER_NAME: admin
      ZENML_DEFAULT_USER_PASSWORD: test-only
    restart: unless-stopped
    ports: ["8080:8080"]
    volumes: ["config:/data"]
volumes: {config: {}}
