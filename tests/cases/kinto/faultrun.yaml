x-faultrun:
  http:
    openapi: /v1/__api__
    login: {basic: "ann:test-only"}
