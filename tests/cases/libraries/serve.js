// Serves the set of LIBRARY_set.js, one request at a time. An exception ends the server.
const net = require("net");

require(`./${process.argv[2]}_set.js`)().then((store) => {
  let last = Promise.resolve();
  const serve = (client) => {
    let line = "";
    client.on("error", () => {});
    client.on("data", (data) => {
      line += data;
      if (!line.endsWith("\n")) return;
      const { f, value } = JSON.parse(line);
      last = last.then(async () => {
        const answer = { type: "ok" };
        if (f === "add") await store.add(value);
        else answer.value = await store.read();
        client.end(JSON.stringify(answer) + "\n");
      });
    });
  };
  net.createServer(serve).listen(7000, process.argv[3] ?? "0.0.0.0");
});
