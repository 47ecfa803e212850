x-faultrun:
  http:
    pages: ["/solr/notes/select?q=*:*"]
    data:
      # Without a commit, Solr does not promise that a document survives a power loss.
      - create: {post: "/solr/notes/update?commit=true", json: [{id: "{marker}", text_s: "{value}"}]}
        read: /solr/notes/get?id={marker}
        update: {post: "/solr/notes/update?commit=true", json: [{id: "{marker}", text_s: "{value}"}]}
        delete: {post: "/solr/notes/update?commit=true", json: {delete: {id: "{marker}"}}}
