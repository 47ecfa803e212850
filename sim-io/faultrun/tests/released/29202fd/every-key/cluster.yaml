# The keys that this release adds to those of ../../bafe595/every-key, except those in http.yaml and images.yaml.
services:
  store:
    command: sleep 1000
    environment: { VERSION: "1" }

x-faultrun:
  tests: sh -c 'echo 1 passed in 0.1s'
  http: false
  duration: 3s
  faults: [default, hold_threads]
  upgrade:
    store:
      entrypoint: [sleep]
      command: ["2000"]
      environment: { VERSION: "2" }
      healthcheck: { test: "true", interval: 10s }
