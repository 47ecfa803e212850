x-faultrun:
  http:
    openapi: /v1/__api__
    login: {basic: "ann:test-only"}
    data:
      - create: {post: /v1/buckets/default/collections/notes/records, json: {data: {title: "{marker}", text: "{value}"}}}
        id: $.data.id
        read: /v1/buckets/default/collections/notes/records/{id}
        list: /v1/buckets/default/collections/notes/records
        update: {patch: "/v1/buckets/default/collections/notes/records/{id}", json: {data: {text: "{value}"}}}
        delete: /v1/buckets/default/collections/notes/records/{id}
