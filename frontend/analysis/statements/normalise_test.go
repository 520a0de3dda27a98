package statements

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestNormalise(t *testing.T) {
	sql := func(q string) source { return source{system: "postgresql", query: q, operation: "operation"} }
	mysql := func(q string) source { return source{system: "MySQL", query: q} }
	redis := func(q string) source { return source{system: "redis", query: q} }
	mongo := func(q string) source { return source{system: "mongodb", query: q} }
	get := func(url string) source { return source{method: "get", url: url} }
	many := func(item string) string { return strings.Repeat(item+", ", 20_000) + item }
	for want, sources := range map[string][]source{
		"SELECT * FROM users WHERE id = ?": {
			sql("SELECT * FROM users WHERE id = 7"), sql("SELECT * FROM users WHERE id = -1.5e-3;"), sql("SELECT * FROM users WHERE id = $12"),
			sql("\uFEFF SELECT *\r\n\tFROM users -- it's late\r\nWHERE id = 'O''Brien -- /*'\r\n"), sql("SELECT * FROM users WHERE id = %(id_1)s"),
			sql("/* a /* b */ 'c */ SELECT * FROM users WHERE id = :id /*traceparent='00-4bf9-01'*/"), sql("SELECT * FROM users WHERE id = @id"),
			sql("SELECT * FROM users WHERE id = $a$it's $$ here$a$"), sql("SELECT * FROM users WHERE id = TRUE"), sql("SELECT * FROM users WHERE id = 'cut"),
			mysql("SELECT * FROM users # why\nWHERE id = \"a\\\"b\""), mysql("SELECT * FROM users WHERE id = %s"), mysql("SELECT * FROM users WHERE id = 0xFF"),
		},
		"SELECT a FROM t WHERE b IN (?)": {
			sql("SELECT a FROM t WHERE b IN (1)"), sql("SELECT a FROM t WHERE b IN ( " + many("'x'") + " )"), sql("SELECT a FROM t WHERE b IN ($1::int, $2::int)"),
			sql("SELECT a FROM t WHERE b IN (1, /* two */ 2, NULL)"), sql("SELECT a FROM t WHERE b IN (%(b_1)s, %(b_2)s)"), sql("SELECT a FROM t WHERE b IN (1, 2, 3"),
			sql("SELECT a FROM t WHERE b IN ((1, 2), (3, 4))"), mysql(`SELECT a FROM t WHERE b IN ("x", "y")`),
		},
		"INSERT INTO t (a, b) VALUES (?, ?)": {
			sql("INSERT INTO t (a, b) VALUES (1, 'x')"), sql("INSERT INTO t (a, b) VALUES (NULL, DEFAULT), " + many("($1, now())")),
			sql("INSERT INTO t (a, b) VALUES (1, 2), (3, 4), (5, 'cu"), mysql(`INSERT INTO t (a, b) VALUES (1, "x"),(2, "y")`),
		},
		"INSERT INTO t VALUES (?) ON DUPLICATE KEY UPDATE a = VALUES(a), b = VALUES(b)": {mysql("INSERT INTO t VALUES (1), (2) ON DUPLICATE KEY UPDATE a = VALUES(a), b = VALUES(b)")},
		"SELECT * FROM (VALUES (?)) v (a) WHERE a IN (SELECT b FROM u)":                 {sql("SELECT * FROM (VALUES (1), (2)) v (a) WHERE a IN (SELECT b FROM u)")},
		`SELECT "a--b", t1.c #> ? FROM events_{id} t1 WHERE d IS NULL LIMIT ?`:          {sql(`SELECT "a--b", t1.c #> '{x}' FROM events_20261229 t1 WHERE d IS NULL LIMIT 10`)},
		"SELECT CONCAT(?, `a\"`) FROM t WHERE b BETWEEN ? AND ?": {
			mysql("SELECT CONCAT(\"it's\", `a\"`) FROM t /* \" */ WHERE b BETWEEN 'say \"' AND \"x\\\"y\"\"z\""), mysql("SELECT CONCAT(1, `a\"`) FROM t WHERE b BETWEEN 2 AND \"cut"),
		},
		`SELECT "a" FROM "t"`: {mysql(`SELECT "a" FROM "t"`)},
		"SELECT ?, ? FROM dual": {
			{system: "oracle", query: "SELECT q'[it's]', Nq'!a'b!' FROM dual"}, {system: "oracle.db", query: "SELECT 'q', Q'{'}' FROM dual"},
		},
		"MATCH (a {name: ?})-->(b)<--(c) RETURN b": {
			{system: "neo4j", query: `MATCH (a {name: "O'Hara"})-->(b)<--(c) RETURN b`}, {system: "neo4j", query: "MATCH (a {name: 'http://x--y'})-->(b)<--(c) // it's\nRETURN b"},
		},
		"{call pay(?)}": {sql("{call pay(17)}")},
		"operation":     {sql("-- ping"), sql(" ")},
		"SELECT orders": {{summary: "SELECT orders", operation: "query"}},

		"GET user:{id}":              {redis("GET user:17"), redis("get user:550e8400-e29b-41d4-a716-446655440000")},
		"SET order":                  {redis("set order [1 other arguments]"), redis("SET order line one\nline two; three")},
		"MGET cart:{id}":             {redis("MGET cart:1"), redis("MGET " + strings.Repeat("cart:77 ", 9000))},
		"AUTH":                       {redis("AUTH hunter2"), redis("auth ?")},
		"CLIENT SETINFO":             {redis("client setinfo LIB-NAME go\nclient setinfo LIB-VER 9")},
		"INCR n:{id}; EXPIRE n:{id}": {redis("incr n:1\nexpire n:1 60\nincr n:2"), redis("INCR n:5;EXPIRE n:5 ?")},

		`{"find": "users", "filter": {"age": {"$in": [?]}}}`: {
			mongo(`{"find":"users","filter":{"age":{"$in":[1,"a,]"]}},"lsid":{"id":{"$uuid":"x"}},"$db":"shop"}`), mongo(`{"find": "users", "filter": {"age": {"$in": [` + many("7") + `]}}}`),
			mongo(`{'find': 'users', 'filter': {'age': {'$in': [ObjectId('a'), datetime(2020, 1, 1)]}}}`), mongo(`{"find":"users","filter":{"age":{"$in":[1,2,`),
		},
		`{"insert": "t", "documents": [{"a": ?}]}`: {mongo(`{"insert":"t","documents":[` + many(`{"a":1}`) + `]}`), mongo(`{"insert":"t","documents":[{"a":1},{"b`)},
		`{"$group": {"_id": "$city", "note": ?}}`:  {mongo(`{"$group":{"_id":"$city","note":"$5 each"}}`)},
		`find users {"_id": ?}`:                    {{system: "mongodb", query: `{"_id":"?"}`, verb: "find", collection: "users"}, {query: `find {'_id': 7}`, collection: "users"}},

		"GET /v2/users/{id}/orders": {get("https://ann:secret@api.example.com:8443/v2/users/17/orders?token=a/b#c"), get("/v2/users/4711/orders"), get("/v2/users/{id}/orders{?page}")},
		"GET /":                     {get("http://example.com"), get("http://example.com/?next=http://a/b")},
	} {
		for _, s := range sources {
			if got, _ := s.normalise(nil); got != want {
				t.Errorf("%.100q %.100q:\n got %.200s\nwant %s", s.query, s.url, got, want)
			}
		}
	}
}

func TestStatementsAreToldApartBeyondWhatIsShown(t *testing.T) {
	all := newTexts(rollups.Database, nil)
	of := func(q string) *text { return all.intern(source{query: q}.normalise(nil)) }
	long := "SELECT " + strings.Repeat("größe, ", 2000) + "a FROM t WHERE "
	if a, b := of(long+"x = 1"), of(long+"y = 1"); a == b || len(a.shown) > maxTextBytes+3 || a != of(long+"x = 2") {
		t.Errorf("long statements: IDs %x and %x, %d bytes", a.id, b.id, len(a.shown))
	}
	if a := of("select a,b from t where c=1"); a != of("SELECT a, b FROM t WHERE c = 2") || a == of("SELECT a, b FROM tWHERE c = 2") {
		t.Error("only case and the spaces around symbols may be ignored")
	}
}

func TestTextsAreBounded(t *testing.T) {
	all := newTexts(rollups.Database, nil)
	var last *text
	for i := range 2 * maxAllTextBytes / maxTextBytes {
		last = all.intern(fmt.Sprint(i, strings.Repeat("x", maxTextBytes)), plainForm)
	}
	if last != all.other || all.bytes > maxAllTextBytes+2*maxTextBytes {
		t.Errorf("%d bytes of texts", all.bytes)
	}
}

// Any text gives a result that is at most a few times as long.
func TestNormaliseOddTexts(t *testing.T) {
	pieces := strings.Fields(`( ) [ ] { } {" " ' \ , : :: ; $ $$ $1 % %s -- /* */ # @ IN VALUES ROW ARRAY OR WHEN SAVEPOINT FORMAT AS EXEC( sp_executesql FROM q' ~ = a a1 7 - . ? GET / :// ` + "` \xff é")
	pieces = append(pieces, " ", "\n")
	rng := rand.New(rand.NewPCG(testseed.New(t), 2))
	systems := append(strings.Fields("redis neo4j mongodb elasticsearch"), sqlSystems...)
	check := func(q string) {
		for _, s := range []source{{query: q}, {query: q, system: systems[rng.IntN(len(systems))]}, {query: "q'[" + q, system: "oracle"}, {query: `{"a":` + q}, {url: q}} {
			got, f := s.normalise(nil)
			if len(got) > 5*len(q)+40 {
				t.Fatalf("%.200q became %.200q", q, got)
			}
			idOf(got, f)
		}
	}
	for range 10_000 {
		var b strings.Builder
		for range rng.IntN(12) {
			b.WriteString(pieces[rng.IntN(len(pieces))])
		}
		check(b.String())
	}
	for _, unit := range []string{"IN (", "IN (IN (1),", "VALUES (", `{"a":`, "[", "/*", "$a", "%("} {
		check(strings.Repeat(unit, 20_000))
	}
}
