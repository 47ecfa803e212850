x-faultrun:
  first_start: saved
  reads: ["${NEW}"]
  upgrade:
    web: {environment: {PYTHONPATH: "${NEW}:/site"}}
    migrate: {environment: {PYTHONPATH: "${NEW}:/site"}}
  http:
    data:
      - create: {post: /grants, form: {name: "{marker}"}}
        read: /grants/{marker}
