# The keys that need an image, in a project without a client.
name: shop
services:
  web:
    build: .
    command: sleep 1000
    platform: linux
    user: "1000:1000"
    group_add: ["50"]
    init: true
    stdin_open: true
x-faultrun:
  image: shop-web
  check: sleep 0
  first_start: saved
