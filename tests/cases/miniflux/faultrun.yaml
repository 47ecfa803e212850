x-faultrun:
  http:
    login: {page: /, form: {username: ann, password: test-only}}
    data:
      - create: {page: /category/create, form: {title: "{marker}"}}
        list: /categories
