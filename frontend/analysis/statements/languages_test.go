package statements

import (
	"fmt"
	"strings"
	"testing"

	"github.com/cespare/xxhash/v2"
)

// A statement as it should be shown, and texts that must become it. ´ stands for a backquote.
type spellings struct {
	system, want string
	texts        []string
}

func as(system, want string, texts ...string) spellings { return spellings{system, want, texts} }

func backquoted(s string) string { return strings.ReplaceAll(s, "´", "`") }

var fieldStatements = []spellings{
	// Strings, names and comments.
	as("postgresql", `SELECT a FROM t WHERE dir = ? AND b = ?`,
		`SELECT a FROM t WHERE dir = 'C:\' AND b = 'x'`, `SELECT a FROM t WHERE dir = E'it\'s, ok' AND b = $f$ $$ ' $f$`, `SELECT a FROM t WHERE dir = 'a\''b' AND b = $?`),
	as("pg", `SELECT 1x_a FROM "a" JOIN "b" ON "k" = "l"`, `SELECT 1x_a FROM "a" JOIN "b" ON "k" = "l"`),
	as("postgresql", `SELECT doc #>> ?, tags[?:?] FROM t WHERE doc @> ?::jsonb AND n % ? = ?`, `SELECT doc #>> '{a}', tags[1:2] FROM t WHERE doc @> '{"a":1}'::jsonb AND n % 2 = 0`),
	as("mysql2", `UPDATE ´t´ SET a = ?, b = b-? WHERE c = ?`,
		`UPDATE ´t´ SET a = 'the dogs\' bowl', b = b--1 WHERE c = _binary'\0\', x' -- it's`, `UPDATE ´t´ SET a = "x\", y", b = b-1 # it's`+"\nWHERE c = x'0F'"),
	as("mariadb", `SELECT a FROM t WHERE note = ? AND b = ?`, `SELECT a FROM t WHERE note = "a letter from " AND b = "Ann"`),
	as("tidb", `SELECT "t"."a" FROM "t" WHERE "b" = ?`, `SELECT "t"."a" FROM "t" WHERE "b" = "x"`),
	as("microsoft.sql_server", `SELECT TOP ? [o].[it's -- 1]]] FROM [Orders] AS [o] WHERE [o].[Dir] = ? AND [o].[Price] > ? AND @@ROWCOUNT = ?`,
		`SELECT TOP (@__p_0) [o].[it's -- 1]]] FROM [Orders] AS [o] WHERE [o].[Dir] = N'\' AND [o].[Price] > $12.50 AND @@ROWCOUNT = 1`),
	as("mssql", `SET QUOTED_IDENTIFIER OFF; SELECT ? FROM t WHERE a=?`, `SET QUOTED_IDENTIFIER OFF; SELECT "it's" FROM t WHERE a="Ann"`),
	as("sybase", `set quoted_identifier, ansi_nulls off print ? set quoted_identifier on select "a"`,
		`set quoted_identifier, ansi_nulls off print "Ann" set quoted_identifier on select "a"`),
	as("oracle", `SELECT ?, ? FROM v$session@remote WHERE serial# = ? AND dir = ?`, `SELECT q'^it's^', q'<a'>' FROM v$session@remote WHERE serial# = :1 AND dir = '\'`),
	as("oracle.db", `ALTER USER ann IDENTIFIED BY ?`, `ALTER USER ann IDENTIFIED BY tiger`, `ALTER USER ann IDENTIFIED BY "ti ger"`),
	as("sqlite", `SELECT "a", [b c] FROM "t" WHERE "d" = ? AND e IN (?) AND f BETWEEN ? AND ?`,
		`SELECT "a", [b c] FROM "t" WHERE "d" = "x" AND e IN ("y", "z") AND f BETWEEN "a" AND "b"`, `SELECT "a", [b c] FROM "t" WHERE "d" = ?1 AND e IN (:e, @e) AND f BETWEEN $lo AND 2`),
	as("clickhouse", `SELECT "a" FROM t WHERE has([?], b) AND c = ?`, `SELECT "a" FROM t WHERE has([1, 2], b) AND c = {c:Array(String)}`, `SELECT "a" FROM t WHERE has(['x\', y'], b) AND c = 1 # it's`),
	as("clickhouse", `INSERT INTO t (a, format) FORMAT CSV`, "INSERT INTO t (a, format) FORMAT CSV\n1,ann\n2,bob", "INSERT INTO t (a, format) FORMAT CSV"),
	as("postgresql", `COPY t FROM STDIN`, "COPY t FROM STDIN;\n1\tAnn\n\\.", "COPY t FROM STDIN\r\n1\tit's\r\n2\tBo", "COPY t FROM STDIN"),
	as("postgresql", `COPY t (a) FROM stdin WITH (FORMAT csv); ANALYZE t`, "COPY t (a) FROM stdin\nWITH (FORMAT\ncsv);\nAnn\n\\.\nANALYZE t"),
	as("cassandra", `UPDATE t USING TTL ? SET m = {?:?}, s = s + {?}, d = ? WHERE id = ?`,
		`UPDATE t USING TTL 60 SET m = {'a':1,'b':-2}, s = s + {'x', 'y'}, d = 1h30m WHERE id = f47ac10b-58cc-4372-a567-0e02b2c3d479 // it's`,
		`UPDATE t USING TTL :ttl SET m = {'a':1}, s = s + {$$it's$$}, d = NaN WHERE id = ?`),
	as("gcp.spanner", `SELECT a FROM ´p-1.d.t´ WHERE b = ? AND c IN UNNEST([?])`,
		`SELECT a FROM ´p-1.d.t´ WHERE b = """say "x" now""" AND c IN UNNEST([r"a\d", b'x'])`, `SELECT a FROM ´p-1.d.t´ WHERE b = '''it's''' AND c IN UNNEST([@c]) # "`),
	as("snowflake", `SELECT v:name::string FROM @orders WHERE a = ?`, `SELECT v:name::string FROM @orders WHERE a = 'x\' y' // it's`, `SELECT v:name::string FROM @orders WHERE a = $$it's$$`),
	as("azure.cosmosdb", `SELECT c FROM root c WHERE c["Kind"] = ? AND c.a IN (?)`, `SELECT c FROM root c WHERE (c["Kind"] = "Order") AND c.a IN ("x", @y)`),
	as("neo4j", `MATCH (p:Person {id: ?})-[:OWNS]->(:Boat) RETURN count(*)`, `MATCH (p:Person {id: $id})-[:OWNS]->(:Boat) RETURN count(*)`, `MATCH (p:Person {id: -4})-[:OWNS]->(:Boat) RETURN count(*)`),
	as("neo4j", `MATCH (p:Person {id: ?})-[:OWNS]->(:House) RETURN count(*)`, `MATCH (p:Person {id: $id})-[:OWNS]->(:House) RETURN count(*)`),
	as("neo4j", `CREATE(n {name: ?, tags: [?]}) RETURN n`, `CREATE(n {name: "Ann", tags: ["a", 'b']}) RETURN n`),
	as("influxdb", `SELECT mean("v") FROM "cpu" WHERE host =~ ? AND time > now() - ?`, `SELECT mean("v") FROM "cpu" WHERE host =~ /ann's\/x/ AND time > now() - 5m`),
	as("dynamodb", `INSERT INTO "t" VALUE {?: ?}`, `INSERT INTO "t" VALUE {'id': 7, 'name': 'Ann'}`),
	as("other_sql", `SELECT a FROM t WHERE b = ? AND c = ?`, `SELECT a FROM t WHERE b = 'C:\' AND c = 'the dogs\' bowl'`, `SELECT a FROM t WHERE b = "x" AND c = '\'a\', \'b\''`),
	as("", `DELETE FROM t`, `DELETE /* job */ FROM t`),

	// Double quotes that may enclose a name or a string.
	as("sqlite", `SELECT "order", ? || a AS "b c", ?, CASE d WHEN ? THEN ? END FROM t WHERE instr(lower(e), ?) AND "group" IS ?`,
		`SELECT "order", "Dear" || a AS "b c", "ann@mail.test", CASE d WHEN "x" THEN 1 END FROM t WHERE instr(lower(e), "ann") AND "group" IS "y"`),
	as("", `INSERT INTO s.t ("order") VALUES (?) ON CONFLICT ("order") DO UPDATE SET "order" = coalesce(a, ?)`,
		`INSERT INTO s.t ("order") VALUES ("x") ON CONFLICT ("order") DO UPDATE SET "order" = coalesce(a, "y")`),
	as("sqlite3", `SELECT max("a b"), "c d" FROM "t" WHERE lower("e") = lower(?)`, `SELECT max("a b"), "c d" FROM "t" WHERE lower("e") = lower("Ann")`),
	as("bigquery", `SELECT a FROM t WHERE b IS DISTINCT FROM ? AND f(?)`, `SELECT a FROM t WHERE b IS DISTINCT FROM "Ann" AND f("Bob")`),

	// Statements in strings.
	as("postgresql", `DO(BEGIN PERFORM ?; END)`, `DO$$ BEGIN PERFORM 'x'; END $$`),
	as("postgresql", `DO (BEGIN CALL p(?); END)`, `DO $do$BEGIN CALL p($$it's$$); END;$do$;`),
	as("postgresql", `DO LANGUAGE plpgsql (BEGIN DELETE FROM b; END)`, `DO LANGUAGE plpgsql $$ BEGIN DELETE FROM b; END $$`),
	as("postgresql", `DO ? LANGUAGE plpython3u`, `DO $$ greet("Ann") $$ LANGUAGE plpython3u`),
	as("mysql", `DO ?`, `DO 'Ann'`),
	as("mssql", `EXEC sp_executesql (SELECT a FROM t WHERE b IN (?) AND c = ?)`,
		`EXEC sp_executesql N'SELECT a FROM t WHERE b IN (@p0) AND c = ''it''''s''', N'@p0 int', @p0 = -1`,
		`EXEC sp_executesql N'SELECT a FROM t WHERE b IN (@p0, @p1) AND c = 1',N'@p0 int,@p1 int',@p0=NULL,@p1=N'x';`,
		`EXEC sp_executesql N'SELECT a FROM t WHERE b IN (1) AND c = ''cu`),
	as("mssql", `exec sp_prepexec ? output,?,(SELECT a, b FROM t WHERE c = ?)`,
		`exec sp_prepexec @p1 output,N'@P0 text',N'SELECT a, b FROM t WHERE c = @P0',N'Ann'`, `exec sp_prepexec @p1 output,NULL,N'SELECT a, b FROM t WHERE c = 7'`),
	as("mssql", `EXEC [sys].[sp_cursoropen] ? OUTPUT, (SELECT a FROM u)`, `EXEC [sys].[sp_cursoropen] @c OUTPUT, N'SELECT a FROM u', 2, 8193`),
	as("mssql", `EXEC sp_prepare ?; SELECT ?, ?, ?`, `EXEC sp_prepare @h; SELECT 'a', 'b', 'c'`),
	as("mssql", `exec sys.sp_executesql ? = (DELETE FROM t)`, `exec sys.sp_executesql @stmt = N'DELETE FROM t'`),
	as("mssql", `EXEC sp_executesql ?, ?, ? = ?`, `EXEC sp_executesql @sql, N'@a text', @a = N'Select Ann'`),
	as("mssql", `EXEC(DELETE FROM t WHERE a = ? + ? + ?)`, `EXEC('DELETE FROM t WHERE a = ''' + 'Ann' + '''')`),
	as("oracle", `BEGIN EXECUTE IMMEDIATE (DELETE FROM t WHERE a = ?) USING ?; END`, `BEGIN EXECUTE IMMEDIATE 'DELETE FROM t WHERE a = :1' USING 'x'; END;`),
	as("mysql", `PREPARE s FROM (SELECT a FROM t WHERE b = ?)`, `PREPARE s FROM "SELECT a FROM t WHERE b = 'Ann'"`),
	as("mysql", `PREPARE s FROM ?`, `PREPARE s FROM 'SELECT a FROM t WHERE b = \'Ann\''`),

	// Signs and constants.
	as("postgresql", `INSERT INTO places (at) VALUES (POINT(?, ?))`, `INSERT INTO places (at) VALUES (POINT(1.5, 2.5))`, `INSERT INTO places (at) VALUES (POINT((-1.5), 2.5))`,
		`INSERT INTO places (at) VALUES (POINT(1.5, (-2.5)))`, `INSERT INTO places (at) VALUES (POINT((-1.5), (-2.5)))`, `INSERT INTO places (at) VALUES (POINT( -.5, +2e-3))`),
	as("postgresql", `SELECT ?, a * ?, b - ? FROM t WHERE c BETWEEN ? AND ? LIMIT ?`,
		`SELECT -1, a * -2, b - -3 FROM t WHERE c BETWEEN -4 AND (-5) LIMIT -1`, `SELECT NULL, a * (-2), b - 3 FROM t WHERE c BETWEEN -? AND 5 LIMIT 1`),
	as("postgresql", `SELECT abs(?), count(*) - ?, offset - ? FROM t WHERE a IS NOT NULL`, `SELECT abs(-1), count(*) - 1, offset - 1 FROM t WHERE a IS NOT NULL`),
	as("postgresql", `SELECT a, b FROM t GROUP BY 1, 2 ORDER BY 2 DESC, 1 LIMIT ?, ?`, `SELECT a, b FROM t GROUP BY 1, 2 ORDER BY 2 DESC, 1 LIMIT 5, 10`),

	// Generated names.
	as("postgresql", `SAVEPOINT ?`, `SAVEPOINT "s139900001000001_x1"`, `SAVEPOINT "s139900001000002_x40"`, `SAVEPOINT active_record_1`, `SAVEPOINT __asyncpg_savepoint_a__;`),
	as("mysql", `ROLLBACK TO SAVEPOINT ?`, `ROLLBACK TO SAVEPOINT ´s14_x2´`, `ROLLBACK TO SAVEPOINT trx5`),
	as("sqlite", `RELEASE SAVEPOINT ?`, `RELEASE SAVEPOINT sa_savepoint_3`, `RELEASE SAVEPOINT "0e02b2c3-sp-1"`),
	as("mssql", `SAVE TRANSACTION ?`, `SAVE TRANSACTION [sp_1]`, `SAVE TRANSACTION a1f09c`),
	as("postgresql", `DECLARE ? NO SCROLL CURSOR WITH HOLD FOR SELECT a1 FROM t2`, `DECLARE "_django_curs_1403_sync_7" NO SCROLL CURSOR WITH HOLD FOR SELECT a1 FROM t2`),
	as("postgresql", `FETCH FORWARD ? FROM ?`, `FETCH FORWARD 2000 FROM "c_7f3a_1"`, `FETCH FORWARD 10 FROM "<unnamed portal 3>"`),
	as("postgresql", `DEALLOCATE ?`, `DEALLOCATE a12`, `DEALLOCATE pdo_stmt_0000001a`),
	as("postgresql", `PREPARE ? AS SELECT a1 FROM t WHERE b = ?`, `PREPARE s7 AS SELECT a1 FROM t WHERE b = $1`),
	as("postgresql", `EXECUTE stmt_{id}(?)`, `EXECUTE stmt_7(1)`, `EXECUTE stmt_4711('x')`),
	as("postgresql", `SELECT temp_1, address_2 FROM tmp_orders_{id}`, `SELECT temp_1, address_2 FROM tmp_orders_7`, `SELECT temp_1, address_2 FROM tmp_orders_k3j9x`, `SELECT temp_1, address_2 FROM tmp_orders_1767225600`),
	as("postgresql", `SELECT a FROM p_{id}`, `SELECT a FROM p_y2026m01`, `SELECT a FROM p_y2026m02d28`, `SELECT a FROM p_2026q1`, `SELECT a FROM p_2026_01`,
		`SELECT a FROM p_1918d5adc821f4747be2d08e0da7bd42`),
	as("mssql", `DROP TABLE #ids{id}`, `DROP TABLE #ids1`, `DROP TABLE #ids52`),
	as("postgresql", `SELECT pg_advisory_lock(?) AS t{id}`, `SELECT pg_advisory_lock(7) AS t0f3a9bc1d2e4f5a6b7c8`),

	// Batches.
	as("postgresql", `UPDATE "item" SET "stock" = CASE WHEN "item"."id" = ? THEN ? ELSE ? END WHERE "item"."id" IN (?)`,
		`UPDATE "item" SET "stock" = CASE WHEN ("item"."id" = %s) THEN %s ELSE NULL END WHERE "item"."id" IN (%s)`,
		`UPDATE "item" SET "stock" = CASE WHEN ("item"."id" = %s) THEN %s WHEN ("item"."id" = %s) THEN NULL ELSE NULL END WHERE "item"."id" IN (%s, %s)`),
	as("postgresql", `SELECT a FROM t WHERE b = ? ORDER BY a`, `SELECT a FROM t WHERE (((b = 1) OR (b = 2)) OR (b = 3)) ORDER BY a`, `SELECT a FROM t WHERE (b = 1 OR b = 2) ORDER BY a`),
	as("postgresql", `SELECT a FROM t WHERE b BETWEEN ? AND ? AND c BETWEEN ? AND ?`, `SELECT a FROM t WHERE b BETWEEN 1 AND 2 AND c BETWEEN 1 AND 2`),
	as("postgresql", `INSERT INTO t VALUES (?, ?) RETURNING id`, `INSERT INTO t VALUES ('2026-01-01'::timestamp with time zone, '{}'::int[]), (NULL, NULL) RETURNING id`),
	as("postgresql", `UPDATE t SET a = ?, b = (CASE WHEN id = ? THEN ? END)::date FROM u`,
		`UPDATE t SET a = 'x'::varchar(9), b = (CASE WHEN id = 1 THEN 'x'::date WHEN id = 2 THEN NULL END)::date FROM u`, `UPDATE t SET a = NULL, b = (CASE WHEN id = 1 THEN NULL END)::date FROM u`),
	as("mysql", `SELECT a, a FROM t WHERE b = ? ORDER BY id=? DESC FOR UPDATE`, `SELECT a, a FROM t WHERE (b = 1) ORDER BY id=3 DESC, id=1 DESC FOR UPDATE`),
	as("mysql", `SELECT a FROM t ORDER BY FIELD(id, ?)`, `SELECT a FROM t ORDER BY FIELD(id, 3, 1, 2)`),
	as("mysql", `INSERT INTO t VALUES(?, ?)`, `INSERT INTO t VALUES ROW(1, 2), ROW(3, 4)`, `INSERT INTO t VALUES(1, 2), (3, 4), ..`),
	as("postgresql", `GRANT INSERT, UPDATE, DELETE ON t TO ann`, `GRANT INSERT, UPDATE, DELETE ON t TO ann`),

	// Search engines and documents.
	as("opensearch", `GET /*/_search`, `GET /*/_search`, `GET /*/_search?q=name:ann`),
	as("opensearch", `GET /*/_mapping`, `GET /*/_mapping`),
	as("opensearch", `POST /shop--live/_search`, `POST /shop--live/_search`),
	as("opensearch", `POST /shop--live/_bulk`, `POST /shop--live/_bulk`, `POST https://ann:pw@search:9200/shop--live/_bulk`),
	as("opensearch", `GET _cluster/health`, `GET _cluster/health`),
	as("elasticsearch", `DELETE /users/_doc/{id}`, `DELETE /users/_doc/ann`, `DELETE /users/_doc/17`),
	as("elasticsearch", `POST /users/_search {"query": {"term": {"field": ?}}}`, "POST /users/_search\n"+`{"query":{"term":{"field":"ann"}}}`,
		"Successful (200) low level call on POST: /users/_search?typed_keys=true\n# Audit trail of this API call:\n - [1] Took: 3\n# Request:\n"+`{"query":{"term":{"field":"x"}}}`+"\n# Response:\n{\"took\":1}"),
	as("elasticsearch", `{} {"query": {"match": {"title": ?}}}`, "{}\n"+`{"query":{"match":{"title":"lamp"}}}`+"\n", `{}{"query":{"match":{"title":"a"}}}{}{"query":{"match":{"title":"b"}}}{}{"query":{"ma`),
	as("elasticsearch", `{} {"size": ?, "aggs": {"brands": {"terms": {"field": "brand"}}}}`, "{}\n"+`{"size":0,"aggs":{"brands":{"terms":{"field":"brand"}}}}`+"\n"),
	as("elasticsearch", `SELECT a FROM "logs" WHERE b = ?`, `SELECT a FROM "logs" WHERE b = 'x'`),
	as("solr", `operation`, `name:ann AND city:oslo`),
	as("mongodb", `{"aggregate": "a", "pipeline": [{"$match": {"from": ?}}, {"$lookup": {"from": "b"}}]}`,
		`{"aggregate":"a","pipeline":[{"$match":{"from":"$ann"}},{"$lookup":{"from":"b"}}]}`, `{"aggregate":"a","pipeline":[{"$match":{"from":{"$numberLong":"7"}}},{"$lookup":{"from":"b"}}]}`),
	as("mongodb", `{"updates": [{"q": {"_id": ?}}]}`, `{"updates":[{"q":{"_id":"?"}},"..."]}`, `{"updates":[{"q":{"_id":{"$oid":"65a1"}}}]}`),
	as("mongodb", `db.users.find {"a": ?} {"b": ?}`, `db.users.find({a: "x"}, {b: 1})`),

	// Commands.
	as("redis", `GET user:{id}`, `get user:7: redis: nil`, "get user:1\nget user:2\nget us"),
	as("redis", `SET note`, "SET note dear Ann\nget well; Type less"),
	as("valkey", `MULTI; JSON.SET cart:{id}; GEOADD shops; EXEC`, "MULTI\nJSON.SET cart:1 $ {}\nGEOADD shops 1 2 a\nEXEC"),
	as("redis", `EVAL get del`, "EVAL if redis.call('get', KEYS[1]) == 'ann' then\nreturn redis.call('del', KEYS[1]) end 1 lock:7"),
	as("redis", `XREADGROUP orders:{id}`, "xreadgroup group g c7 count 10 streams orders:3 >"),
	as("redis", `HSET`, "HSET ? ? ?\nHSET ? ? ?\nHSET ?..."),
	as("redis", `GET *; BF.ADD seen; ZUNIONSTORE top`,
		"GET a\nGET b\nGET c\nGET d\nGET e\nGET f\nGET g\nGET h\nGET i\nBF.ADD seen x\nZUNIONSTORE top 2 a b",
		"GET z\nBF.ADD seen y\nGET y\nGET x\nGET w\nGET v\nGET u\nGET t\nGET s\nGET r\nGET q\nZUNIONSTORE top 1 a"),
	as("redis", `MULTI; GET a; SET a; DEL a; INCR a; TTL a; HGET a; HSET a; SADD a; EXEC`, "MULTI\nGET a\nSET a\nDEL a\nINCR a\nTTL a\nHGET a\nHSET a\nSADD a\nEXEC"),
	as("memcached", `SET page:{id}`, "set page:7 0 60 5\r\nget well"),
}

func TestLanguages(t *testing.T) {
	ids := map[uint64]string{}
	for _, c := range fieldStatements {
		want := backquoted(c.want)
		for _, text := range c.texts {
			got, f := source{system: c.system, query: backquoted(text), operation: "operation"}.normalise(nil)
			if got != want {
				t.Errorf("%s: %s\n got %s\nwant %s", c.system, text, got, want)
			}
			id := idOf(got, f)
			if other, ok := ids[id]; ok && other != got {
				t.Errorf("%s has the ID of %s", got, other)
			}
			ids[id] = got
			again, _ := source{system: c.system, query: got}.normalise(nil)
			if f == sqlForm && again != got {
				t.Errorf("%s: normalising again changes %s to %s", c.system, got, again)
			}
		}
	}
}

func idOfQuery(system, query string) uint64 {
	return idOf(source{system: system, query: query}.normalise(nil))
}

func TestNumbersOfAliasesDoNotMatter(t *testing.T) {
	const format = `SELECT t%[1]d.id AS id_%[2]d FROM shop.users t%[1]d JOIN [orders] AS [o%[2]d] ON [o%[2]d].a = t%[1]d.id ORDER BY id_%[2]d`
	want := idOfQuery("mssql", fmt.Sprintf(format, 0, 1))
	for _, query := range []string{fmt.Sprintf(format, 7, 15), fmt.Sprintf(format, 3, 3)} {
		if idOfQuery("mssql", query) != want {
			t.Errorf("%s is another statement", query)
		}
	}
}

// Links to the page of a dependency have the ID of a statement.
func TestIDsAreKept(t *testing.T) {
	got := idOfQuery("postgresql", `SELECT "A", b2 FROM t WHERE c IN (1, 2)`)
	if want := xxhash.Sum64String(`select"a",b2 from t where c in(?)`); got != want {
		t.Errorf("ID %x, want %x", got, want)
	}
}

func TestDifferentStatementsStayApart(t *testing.T) {
	for system, queries := range map[string][]string{
		"postgresql": {
			`SELECT a FROM t1`, `SELECT a FROM t2`, `SELECT t1.a FROM t1`, `SELECT t2.a FROM t2`, `SELECT a FROM shard1.t`, `SELECT a FROM shard2.t`,
			`SELECT a1 AS a1 FROM t`, `SELECT a2 AS a2 FROM t`, `SELECT CAST(a AS int4)`, `SELECT CAST(a AS int8)`, `SELECT a FROM "sales q1"`, `SELECT a FROM "sales q2"`,
			`SELECT t1.a FROM t t1 JOIN t t2 ON t1.b = t2.c`, `SELECT t2.a FROM t t1 JOIN t t2 ON t1.b = t2.c`,
			`SELECT a - 1`, `SELECT a + 1`, `SELECT a -1 * b`, `SELECT a * b`, `SELECT f(1)`, `SELECT f(1, 2)`, `SELECT a, b FROM t ORDER BY 1`, `SELECT a, b FROM t ORDER BY 2`,
			`DELETE FROM t WHERE a = "b"`, `DELETE FROM t WHERE a = "c"`, `DELETE FROM t WHERE a IS NULL`, `DELETE FROM t WHERE a IS NOT NULL`, `DELETE FROM t WHERE a IS TRUE`,
			`DELETE FROM t WHERE a = 1`, `DELETE FROM t WHERE a = 1 OR b = 1`, `DELETE FROM t WHERE a = 1 OR a = 1 + b`, `DELETE FROM t WHERE a = 1 OR a = 2 OR a > 3`,
			`DELETE FROM t WHERE NOT a = 1`, `DELETE FROM t WHERE NOT a = 1 OR a = 1`, `DELETE FROM t WHERE u.a = 1`, `DELETE FROM t WHERE u.a = 1 OR a = 1`,
			`DELETE FROM t WHERE (a = 1 OR b = 1) AND c = 1`, `DELETE FROM t WHERE a = 1 OR b = 1 AND c = 1`, `DELETE FROM t WHERE a = 1; DELETE FROM t WHERE a = 2; COMMIT`,
			`EXECUTE get_user(1)`, `EXECUTE get_order(1)`, `FETCH 1 FROM users`, `FETCH 1 FROM orders`, `SAVEPOINT a`, `RELEASE SAVEPOINT a`, `ROLLBACK TO SAVEPOINT a`, `ROLLBACK`,
			`DEALLOCATE ALL`, `DEALLOCATE a1`, `SELECT a FROM template_1`, `SELECT a FROM template_2`, `SELECT a FROM tmp_users_1`, `SELECT a FROM tmp_orders_1`,
		},
		"mssql":     {`SELECT [2024] FROM t`, `SELECT [a--b] FROM t`, `SELECT [a--c] FROM t`, `SELECT a FROM #users`, `SELECT a FROM #orders`, `EXEC report_v1`, `EXEC report_v2`},
		"oracle":    {`BEGIN pay1(:1); END;`, `BEGIN pay2(:1); END;`},
		"snowflake": {`SELECT v:a FROM t`, `SELECT v:b FROM t`},
		"neo4j":     {`MATCH (a)-->(b) RETURN b`, `MATCH (a)<--(b) RETURN b`, `MATCH (a)--(b) RETURN b`, `MATCH (a)-[r :OWNS]-(b) RETURN b`, `MATCH (a)-[r :RENTS]-(b) RETURN b`},
		"elasticsearch": {
			`{"index":"a"}{"query":{}}`, `{"index":"b"}{"query":{}}`, `{"aggs":{"x":{"avg":{"field":"a"}}}}`, `{"aggs":{"x":{"avg":{"field":"b"}}}}`,
		},
		"redis": {`EVAL return redis.call('get', KEYS[1]) 1 a`, `EVAL return redis.call('del', KEYS[1]) 1 a`, "GET a\nGET ab", "GET ab\nGET a", "GET ab"},
	} {
		seen := map[uint64]string{}
		for _, query := range queries {
			id := idOfQuery(system, query)
			if seen[id] != "" {
				t.Errorf("%s: one statement:\n%s\n%s", system, seen[id], query)
			}
			seen[id] = query
		}
	}
}

func TestCommandInAttributes(t *testing.T) {
	for want, s := range map[string]source{
		`find users`:                       {system: "mongodb", query: "find", collection: "users"},
		`POST /users/_search {"query": ?}`: {system: "elasticsearch", query: `{"query":"?"}`, verb: "search", method: "POST", url: "http://search:9200/users/_search"},
	} {
		if got, _ := s.normalise(nil); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
