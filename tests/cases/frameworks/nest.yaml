services:
  web:
    command: >-
      sh -ec '[ -f /data/shop.js ] || node ${MODULES}/typescript/bin/tsc --noCheck --noResolve --noLib --target es2021 --module commonjs
      --experimentalDecorators --emitDecoratorMetadata --outDir /data /app/shop.ts; sync; exec node /data/shop.js'
    environment: {NODE_PATH: "${MODULES}"}
    restart: unless-stopped
    ports: ["3000:3000"]
    volumes: ["./shop.ts:/app/shop.ts:ro", "rows:/data"]
volumes: {rows: {}}
x-faultrun:
  reads: ["${MODULES}"]
