x-faultrun:
  http:
    login: {basic: "ann:test-only"}
    setup:
      - {page: /user/sign_up, form: {user_name: ann, email: ann@example.com, password: test-only, retype: test-only}}
