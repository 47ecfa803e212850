# Every key and form of `http`, and of an upgrade to a new version. Needs python3.
# The other keys that this release adds are in cluster.yaml and images.yaml.
services:
  web:
    command: python3 -S server.py
    working_dir: /app
    volumes: ["./server.py:/app/server.py:ro"]

x-faultrun:
  operations: 6
  operation_timeout: 2s
  duration: 2s
  faults: [kill, no_upgrade]
  upgrade:
    web: { command: python3 -S server.py new }
  http:
    url: http://web:8000
    openapi: openapi.json
    pages: [/about]
    skip: [/admin]
    headers: { Accept-Language: en }
    login:
      - { basic: "ann:Swordfish7" }
      - { headers: { X-Api-Key: Zebra1234 } }
      - { post: /login, json: { user: ann }, token: $.token, header: "X-Auth: {token}", save: { user: $.id } }
      - { page: /form, form: { user: ann } }
    setup:
      - /signup
      - { post: /books, json: { name: first }, save: { book: $.id } }
      - { get: /about, headers: { X-User: "{user}" } }
      - { put: /motto, body: plain text }
      - { post: /uploads, form: { kind: text }, files: { file: { name: a.txt, content: hello } } }
      - { delete: /motto }
    data:
      - create: { post: "/books/{book}/notes", json: { title: "{marker}", text: "{value}", number: "{number}", key: "{uuid}" } }
        id: $.id
        read: /books/{book}/notes/{id}
        list: /books/{book}/notes
        update: { patch: "/books/{book}/notes/{id}", json: { text: "{value}" } }
        delete: /books/{book}/notes/{id}
