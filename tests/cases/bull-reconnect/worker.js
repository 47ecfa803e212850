// Each job records its value in Redis. A job whose worker has died is always run again.
const Queue = require("bull");
const Redis = require("ioredis");

const store = new Redis({ host: "redis" }).on("error", () => {});
const queue = new Queue("jobs", { redis: { host: "redis" }, settings: { maxStalledCount: 1000 } });
queue.on("error", (error) => console.log("queue error:", error.message));
// A worker that cannot start leaves the retry to its restart policy.
queue.isReady().catch(() => process.exit(1));
queue.process((job) => store.sadd("done", job.data.value));
