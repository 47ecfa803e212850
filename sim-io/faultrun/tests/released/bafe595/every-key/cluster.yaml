# Every key and form that this release adds to those of ../../48ba09c/every-key, and the name of every fault.
# Those that need an image are in images.yaml.
include:
  - { path: [included.yaml], project_directory: ., env_file: .env }
models: { unused: { model: any } }
networks:
  back:
    name: backend
    ipam: { config: [{ subnet: 172.20.0.0/16, ip_range: 172.20.1.0/24, gateway: 172.20.0.1 }] }
volumes:
  uploads: { name: files, external: true, driver_opts: {} }
configs:
  greeting: { content: hello, name: any, labels: {}, external: false, driver_opts: {} }
  script: { file: client.sh }
secrets:
  token: { environment: TOKEN }

services:
  store:
    extends: { file: included.yaml, service: base }
    scale: 2
    user: nobody:nogroup
    stop_signal: SIGINT
    env_file: [{ path: .env, format: raw }]
    networks: [back]
    configs: [greeting, { source: script, target: /etc/script, uid: "0", gid: "0", mode: 0444 }]
    secrets: [token]
    tmpfs: ["/cache:size=1m,mode=1777,uid=0,gid=0"]
    volumes:
      - uploads:/uploads:nocopy
      - { type: tmpfs, target: /scratch, tmpfs: { size: 1m, mode: 01777 }, image: {} }
      - { type: bind, source: ./absent, target: /absent, bind: { create_host_path: true } }
    post_start:
      - { command: "true", user: root, privileged: true, working_dir: /tmp, environment: [STEP=1] }
    x-faultrun: { faults: no_power_off }
  proxy:
    command: sleep 1000
    container_name: front
    links: ["store:database"]
    extra_hosts: ["mirror=172.20.0.9", "machine:host-gateway"]
    networks:
      back: { ipv4_address: 172.20.0.5, ipv6_address: "fd00::5" }
    volumes:
      - { type: volume, source: uploads, target: /part, volume: { subpath: part, nocopy: true } }
  sidecar:
    command: sleep 1000
    network_mode: service:proxy
    volumes_from: ["proxy:ro"]
  exporter:
    extends: sidecar
    network_mode: container:front
  monitor:
    command: sleep 1000
    network_mode: host
    extra_hosts: { mirror: 172.20.0.9 }
    depends_on: [store]
    ipc: host
    pid: host
    uts: host
    # These keys concern only a container engine.
    cpu_rt_period: any
    cpu_rt_runtime: any
    credential_spec: any
    device_cgroup_rules: any
    pre_stop: any
    pull_refresh_after: any
  offline:
    command: sleep 1000
    network_mode: none
  left-out:
    gpus: all
    deploy: { replicas: 0 }

x-faultrun:
  client:
    old: { command: sh client.sh, count: 2 }
    new: sh client.sh
  workload: lock
  consistency: fencing
  servers: [store]
  operations: 4
  duration: 3s
  longest_hold: 100ms
  longest_outage: 10s
  hanging_calls: allow
  max_latency: 1s
  first_start: fresh
  placeholders: false
  shared_volumes: [uploads]
  known: [never printed]
  operator:
    compact: { command: "true", per_run: 0.5 }
  faults: [kill, power_off, pause, freeze, slow_node, partition, bridge, isolate, cut_link, cut_one_way, slow_links, loss_burst,
    duplication_burst, reset_connections, wall_step, drift, disk_stall, slow_disk, fsync_errors, io_errors, disk_full, bit_rot,
    rolling_deploy, kill_process, pause_client, long_outage, "lost_disk:store", "lost_host:offline", "no_kill:proxy"]
---
services:
  monitor:
    command: !override sleep 2000
    depends_on: !reset null
