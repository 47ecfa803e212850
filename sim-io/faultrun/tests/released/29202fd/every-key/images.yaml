# The keys that need an image, and each value of `pull_policy`.
name: shop
x-service: &service { image: shop-web, command: sleep 1000 }
services:
  web: { <<: *service, pull_policy: build, build: { context: ., dockerfile_inline: FROM scratch } }
  worker: { <<: *service, pull_policy: never, build: { context: ., dockerfile: Worker } }
  always: { <<: *service, pull_policy: always }
  refresh: { <<: *service, pull_policy: refresh }
  newer: { <<: *service, pull_policy: newer }
  missing: { <<: *service, pull_policy: missing }
  absent: { <<: *service, pull_policy: if_not_present }
  daily: { <<: *service, pull_policy: daily }
  weekly: { <<: *service, pull_policy: weekly }
  periodic: { <<: *service, pull_policy: every_12h }
x-faultrun:
  upgrade:
    web: { image: shop-new }
