production: {adapter: postgresql, host: db, database: app, username: app, password: test-only, encoding: utf8}
