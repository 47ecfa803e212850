// POST /VALUE inserts a value, and GET / lists all. A query that fails is answered with the status 500.
const sql = require("postgres")({ host: "db", username: "test", database: "postgres" });

async function serve({ method, url }) {
  if (method == "GET") return (await sql`select value from items`).map((row) => row.value);
  await sql`insert into items values (${Number(url.slice(1))})`;
  return null;
}

require("http")
  .createServer((request, response) =>
    serve(request).then(
      (value) => response.end(JSON.stringify(value)),
      (error) => response.writeHead(500).end(error.message),
    ),
  )
  .listen(8080, "0.0.0.0");
