# beanstalkd with a log that is synced at every write (`-f 0`). Its files are small, so that they are rotated and compacted.
services:
  server:
    command: beanstalkd -b /data -f 0 -s 4096 -z 1000
    working_dir: /data
x-faultrun:
  client: python3 client.py {server}
  clients: 2
  workload: set
