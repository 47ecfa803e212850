x-faultrun:
  http:
    pages: [/api/work_pools/local-pool]
    data:
      - create: {post: /api/variables/, json: {name: "{marker}", value: "{value}"}}
        read: /api/variables/{id}
        update: {patch: "/api/variables/{id}", json: {value: "{value}"}}
        delete: /api/variables/{id}
