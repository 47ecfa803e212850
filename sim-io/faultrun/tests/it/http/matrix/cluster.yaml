services:
  web:
    command: python3 -S /cluster/server.py {index} ${OLD}
    environment: {ADMIN_USER: ann, ADMIN_PASSWORD: Zq7pw4Kx9v}
    volumes: ["notes:/data"]
    deploy: {replicas: "${REPLICAS}"}
volumes: {notes: {}}
x-faultrun:
  faults: [kill]
  shared_volumes: [notes]
  duration: 6s
  recovery_timeout: 70s
  operations: 40
