# The keys and values that this release adds to those of ../../29202fd/every-key. Needs python3.
services:
  web:
    command: python3 -S server.py
    working_dir: /app
    volumes: ["./server.py:/app/server.py:ro"]
  worker:
    command: sleep 100000
    depends_on:
      web: { condition: service_started, restart: true }

x-faultrun:
  operations: 6
  duration: 2s
  faults: [kill]
  known: ["undecided: concurrent requests"]
  upgrade:
    web: { command: python3 -S server.py new }
  http:
    url: http://web:8000
    data:
      - create: { post: /books/1/notes, json: { title: "{marker}", text: "{value}", code: "{~A3}" } }
        read: /books/1/notes/{id}
        actions: ["/notes/{id}/print", { post: "/notes/{id}/share", json: { with: ann } }]
