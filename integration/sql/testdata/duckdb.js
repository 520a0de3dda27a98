// Usage: node duckdb.js MODULE <statements
//
// Runs statements in the DuckDB of an npm module, and prints their rows as `duckdb -list -noheader -bail` does.
const { DuckDBInstance, ResultReturnType } = require(process.argv[2]);

function text(value) {
  return value === null ? "NULL" : String(value);
}

function double(value) {
  if (Number.isInteger(value)) return value.toFixed(1);
  return text(value).replace("NaN", "nan").replace("Infinity", "inf");
}

async function main() {
  const connection = await (await DuckDBInstance.create()).connect();
  const statements = await connection.extractStatements(require("fs").readFileSync(0, "utf8"));
  for (let i = 0; i < statements.count; i++) {
    const result = await (await statements.prepare(i)).run();
    if (result.returnType !== ResultReturnType.QUERY_RESULT) continue;
    const formats = result.columnTypes().map((type) => (String(type) === "DOUBLE" ? double : text));
    for (const row of await result.getRows()) {
      console.log(row.map((value, column) => formats[column](value)).join("|"));
    }
  }
}

main().catch((error) => {
  console.error(error.message);
  process.exitCode = 1;
});
