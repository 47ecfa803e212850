// Submits jobs, and lists those that have run.
const { setTimeout } = require("timers/promises");
const Queue = require("bull");
const Redis = require("ioredis");

const store = new Redis({ host: "redis" }).on("error", () => {});
const queue = new Queue("jobs", { redis: { host: "redis" } }).on("error", () => {});

async function call({ f, value }) {
  if (f == "read") return { type: "ok", value: (await store.smembers("done")).map(Number) };
  await queue.add({ value }, { attempts: 1000, backoff: 1000 });
  return { type: "ok" };
}

(async () => {
  for await (const line of require("readline").createInterface({ input: process.stdin })) {
    const answer = call(JSON.parse(line)).catch((error) => ({ type: "info", error: error.message }));
    console.log(JSON.stringify(await Promise.race([answer, setTimeout(2000, { type: "info", error: "timeout" })])));
  }
})();
