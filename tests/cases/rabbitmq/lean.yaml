# Merge this into cluster.yaml for cheaper seeds. Nearly all of their cost is in the starts of servers.
services:
  rabbit:
    environment:
      # A start reads all installed plugins, also those that are not enabled.
      RABBITMQ_PLUGINS_DIR: /plugins
      # A start runs further Erlang machines, which do not get the server's flags.
      ERL_FLAGS: +sbwt none +sbwtdcpu none +sbwtdio none +SDio 2
x-faultrun:
  duration: 6s
  prepare:
    rabbit: >
      bash -ec 'mkdir /plugins; ln -s -t /plugins
      ${RABBIT_ENV}/lib/rabbitmq/plugins/{amqp10_common,aten,cowlib,credentials_obfuscation,cuttlefish,enough,gen_batch_server,getopt,horus}-*
      ${RABBIT_ENV}/lib/rabbitmq/plugins/{khepri*,observer_cli,osiris,ra,rabbit,rabbit_common,rabbitmq_prelaunch,ranch,recon,redbug}-*
      ${RABBIT_ENV}/lib/rabbitmq/plugins/{seshat,stdout_formatter,syslog,sysmon_handler,systemd,thoas}-*'
