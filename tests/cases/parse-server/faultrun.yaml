x-faultrun:
  http:
    login: {headers: {X-Parse-Application-Id: notes}}
    pages: [/parse/classes/Note]
    setup: [{post: /parse/classes/Note, json: {title: first, text: This creates the table.}}]
    data:
      - create: {post: /parse/classes/Note, json: {title: "{marker}", text: "{value}"}}
        id: $.objectId
        read: /parse/classes/Note/{id}
        list: /parse/classes/Note?limit=10000
        update: {put: "/parse/classes/Note/{id}", json: {text: "{value}"}}
        delete: /parse/classes/Note/{id}
