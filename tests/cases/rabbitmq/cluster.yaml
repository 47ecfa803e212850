# A quorum queue in RabbitMQ.
services:
  rabbit:
    command: rabbitmq-server
    environment:
      RABBITMQ_NODENAME: rabbit@{host}
      RABBITMQ_CONFIG_FILE: /cluster/rabbitmq.conf
      RABBITMQ_MNESIA_BASE: /data
      RABBITMQ_LOG_BASE: /data/log
      RABBITMQ_LOGS: "-"
      RABBITMQ_ENABLED_PLUGINS_FILE: /data/plugins
      RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS: -setcookie test +sbwt none +sbwtdcpu none +sbwtdio none
      LANG: C.UTF-8
    working_dir: /data
    deploy: {replicas: 3}
x-faultrun:
  reads: ["${RABBIT_ENV:?the folder of the conda environment}"]
  setup: python3 client.py {servers} setup
  client: python3 client.py {server}
  workload: queue
