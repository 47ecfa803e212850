// Adds to a set and reads it. The library has no timeout for commands: it queues them until it has reconnected.
const { createClient } = require("redis");

const redis = createClient({ url: "redis://redis:6379" }).on("error", (error) => console.log("error:", error.message));

async function call({ f, value }) {
  if (f == "read") return { type: "ok", value: (await redis.sMembers("items")).map(Number) };
  await redis.sAdd("items", String(value));
  return { type: "ok" };
}

(async () => {
  await redis.connect();
  for await (const line of require("readline").createInterface({ input: process.stdin })) {
    console.log(JSON.stringify(await call(JSON.parse(line)).catch((error) => ({ type: "info", error: error.message }))));
  }
})();
