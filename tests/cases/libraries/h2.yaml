# H2, embedded in a small server.
services:
  server:
    command: java -cp /app:${JARS:?the folder with h2.jar}/h2.jar -XX:+UseSerialGC -XX:TieredStopAtLevel=1 -XX:-UsePerfData -Xmx64m Serve
    working_dir: /data
x-faultrun:
  reads: ["${JARS}"]
  prepare:
    server: javac -J-XX:+UseSerialGC -J-XX:TieredStopAtLevel=1 -XDstringConcat=inline -cp ${JARS}/h2.jar -d /app /cluster/Serve.java
  client: python3 client.py {server}
  clients: 2
  operations: 20
  workload: set
