services:
  web:
    command: python3 -IS /cluster/site.py sqlite ${STYLE}
    volumes: ["data:/data"]
volumes: {data: {}}
x-faultrun: {faults: [none], duration: 2s}
