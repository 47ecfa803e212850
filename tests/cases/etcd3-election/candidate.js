// Campaigns for leadership, and again after each error. Port 7000 says whether it leads.
const { Etcd3 } = require("etcd3");

const election = new Etcd3({ hosts: "http://etcd:2379" }).election("singleton");
let leads = false;

function campaign() {
  election
    .campaign(require("os").hostname())
    .on("elected", () => {
      console.log("elected");
      leads = true;
    })
    .on("error", (error) => {
      console.log("campaign error:", error.message);
      leads = false;
      setTimeout(campaign, 5000);
    });
}

campaign();
require("net")
  .createServer((peer) => peer.on("error", () => {}).end(leads ? "leader\n" : "follower\n"))
  .listen(7000, "0.0.0.0");
