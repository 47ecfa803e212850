// Submits jobs, and lists those that have run.
const { Queue } = require("bullmq");
const Redis = require("ioredis");
const store = new Redis({ host: "redis", commandTimeout: 1000, enableOfflineQueue: false }).on("error", () => {});
const queue = new Queue("jobs", { connection: store }).on("error", () => {});
(async () => {
  for await (const line of require("readline").createInterface({ input: process.stdin })) {
    const { f, value } = JSON.parse(line);
    let answer = { type: "ok" };
    try {
      if (f != "read") await queue.add("job", { value }, { attempts: 1000 });
      else answer.value = (await store.smembers("done")).map(Number);
    } catch (error) {
      answer = { type: "info", error: error.message };
    }
    console.log(JSON.stringify(answer));
  }
})();
