// Keys of an LMDB with its default, overlapping syncs. An add counts when it is flushed.
const { open } = require("lmdb");

module.exports = async () => {
  const db = open({ path: "db" });
  return {
    add: (v) => db.put(v, "x".repeat(500)).then(() => db.flushed),
    read: async () => [...db.getKeys()],
  };
};
