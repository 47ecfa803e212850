version: 0.1
log: {level: error, accesslog: {disabled: true}}
storage:
  filesystem: {rootdirectory: /data}
http: {addr: ":5000", secret: test}
