// Documents of a datastore. NeDB syncs only when it compacts, so each add does that.
const Datastore = require("@seald-io/nedb");

module.exports = async () => {
  const db = new Datastore({ filename: "set.db" });
  await db.loadDatabaseAsync();
  return {
    add: (v) => db.insertAsync({ v }).then(() => db.compactDatafileAsync()),
    read: async () => (await db.findAsync({})).map(({ v }) => v),
  };
};
