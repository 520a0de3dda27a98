package statements

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// secret is in every string that a program writes, and secretNumber in every number.
const secret, secretNumber = "zq", "97531"

// quoters write a string as the drivers of a system do.
var quoters = func() map[string][]func(string) string {
	with := func(opening, end string, escapes ...string) func(string) string {
		return func(s string) string { return opening + strings.NewReplacer(escapes...).Replace(s) + end }
	}
	standard := with("'", "'", "'", "''")
	single := with("'", "'", `\`, `\\`, "'", `\'`)
	double := with(`"`, `"`, `\`, `\\`, `"`, `\"`)
	return map[string][]func(string) string{
		"postgresql":    {standard, with("E'", "'", `\`, `\\`, "'", `\'`), with("$tag$", "$tag$")},
		"mysql":         {single, double, with("_utf8mb4'", "'", `\`, `\\`, "'", "''")},
		"mssql":         {standard, with("N'", "'", "'", "''")},
		"oracle":        {standard, with("q'!", "!'")},
		"sqlite":        {standard},
		"db2":           {standard},
		"clickhouse":    {single},
		"cassandra":     {standard, with("$$", " $$", "$", "")},
		"snowflake":     {single, with("$$", " $$", "$", "")},
		"bigquery":      {single, double, with(`"""`, ` """`, `\`, `\\`, `"`, `\"`)},
		"couchbase":     {single, double},
		"neo4j":         {single, double},
		"mongodb":       {single, double},
		"elasticsearch": {double},
	}
}()

var sqlSystems = strings.Fields("postgresql mysql mssql oracle sqlite db2 clickhouse cassandra snowflake bigquery couchbase")

// In a template, <v> is a value, <n> a generated number, <h> a hash and <t> a table. «item¦separator» is a batch.
var templates = []struct {
	systems []string
	text    string
}{
	{sqlSystems, `SELECT a FROM <t> WHERE b = <v> AND c IN («<v>¦, ») AND d BETWEEN <v> AND <v> LIMIT <n>`},
	{sqlSystems, `SELECT a FROM <t> WHERE (b, c) IN («(<v>, <v>)¦, »)`},
	{sqlSystems, `SELECT a FROM <t> WHERE b IN («lower(<v>)¦, »)`},
	{sqlSystems, `SELECT a FROM <t> WHERE x = <v> AND («b IN («<v>¦, »)¦ OR ») ORDER BY a`},
	{sqlSystems, `SELECT a FROM <t> WHERE («(b = <v> AND c = <v>)¦ OR »)`},
	{sqlSystems, `SELECT a FROM <t> WHERE «b LIKE <v> OR c LIKE <v>¦ OR » GROUP BY a`},
	{sqlSystems, `SELECT a FROM <t> WHERE «(b LIKE <v> OR c LIKE <v>)¦ AND »`},
	{sqlSystems, `SELECT a FROM <t> ORDER BY CASE id «WHEN <v> THEN <n>¦ » END`},
	{sqlSystems, `UPDATE <t> SET a = CASE «WHEN (id = <v>) THEN <v>¦ » ELSE NULL END, b = b + <v> WHERE id IN («<v>¦,»)`},
	{sqlSystems, `INSERT INTO <t> (a, b) VALUES «(<v>, f(<v>))¦, » ON CONFLICT (a) DO NOTHING`},
	{sqlSystems, `INSERT INTO <t> (a, b) «SELECT <v> AS a, <v> AS b¦ UNION ALL » ON CONFLICT DO NOTHING`},
	{sqlSystems, `«(SELECT a FROM <t> WHERE b = <v> LIMIT <n>)¦ UNION » ORDER BY a`},
	{sqlSystems, `INSERT ALL «INTO <t> (a) VALUES (<v>)¦ » SELECT 1 FROM dual`},
	{sqlSystems, `MERGE <t> USING (VALUES «(<v>, <n>)¦,») AS i (a, p) ON 1=0 WHEN NOT MATCHED THEN INSERT (a) VALUES (i.a);`},
	{sqlSystems, `SET NOCOUNT ON; «UPDATE <t> SET a = <v> WHERE id = <v>; SELECT changes();¦ »`},
	{sqlSystems, `BEGIN «UPDATE <t> SET a = <v>;¦ » END;`},
	{sqlSystems, `BEGIN UNLOGGED BATCH «INSERT INTO <t> (a) VALUES (<v>)¦; »; APPLY BATCH`},
	{sqlSystems, `BEGIN BATCH «DELETE FROM <t> WHERE a = <v>¦ » APPLY BATCH`},
	{sqlSystems, `SAVEPOINT s<n>_x<n>; DELETE FROM <t>_<h>; DROP TABLE tmp_<n>`},
	{sqlSystems, `DECLARE c_<n> CURSOR FOR SELECT a FROM <t> WHERE b > <v>`},
	{[]string{"postgresql"}, `SELECT a FROM <t> WHERE b = ANY(ARRAY[«<v>¦,»]::text[])`},
	{[]string{"neo4j"}, `UNWIND [«{id: <v>, tags: [«<v>¦, »]}¦, »] AS r MATCH (:<t> {id: r.id})-->(b) WHERE «b.a = <v>¦ OR » RETURN b`},
	{[]string{"mongodb"}, `{"update": "<t>", "updates": [«{"q": {"a": {"$in": [«<v>¦, »]}}, "u": {"$set": {"b": <v>}}}¦, »]}`},
	{[]string{"elasticsearch"}, "«{\"index\":{\"_index\":\"<t>\",\"_id\":<v>}}\n{\"a\":<v>}¦\n»"},
}

// program writes the texts of one template.
type program struct {
	*rand.Rand
	system, table string
	// size is the size of each outermost batch. If it is 0, sizes are random.
	size int
}

var (
	placeholder  = regexp.MustCompile(`<[vnht]>`)
	stringPieces = []string{secret, "'", `"`, "`", `\`, " ", ",", ")", "(", "]", "}", ";", "--", "/*", "*/", "#", "//", "$$", "?", " OR ", " FROM ", "\n", "é"}
)

func (p program) write(template string) string {
	// Batches are expanded from the inside, so that the items of an outer one differ only in their values.
	for strings.Contains(template, "«") {
		from := strings.LastIndex(template, "«")
		batch, rest, _ := strings.Cut(template[from+len("«"):], "»")
		item, separator, _ := strings.Cut(batch, "¦")
		size := 1 + p.IntN(5)
		if p.size > 0 && strings.Count(template[:from], "«") == strings.Count(template[:from], "»") {
			size = p.size
		}
		template = template[:from] + strings.Repeat(item+separator, size-1) + item + rest
	}
	return placeholder.ReplaceAllStringFunc(template, func(name string) string {
		switch name {
		case "<n>":
			return fmt.Sprint(p.Int64N(1 << (1 + p.IntN(50))))
		case "<h>":
			return fmt.Sprintf("%016x7%015x", p.Uint64(), p.Uint64()>>4)
		case "<t>":
			return p.table
		}
		return p.value()
	})
}

func (p program) value() string {
	if p.IntN(2) == 0 {
		numbers := []string{"#", "-#", "(-#)", "#.5", "-1.#e-3", "0x#", "NULL", "true"}
		return strings.ReplaceAll(numbers[p.IntN(len(numbers))], "#", secretNumber)
	}
	var text string
	for range p.IntN(4) {
		text += stringPieces[p.IntN(len(stringPieces))] + secret
	}
	text += stringPieces[p.IntN(len(stringPieces))]
	return quoters[p.system][p.IntN(len(quoters[p.system]))](text)
}

func showsSecret(s string) bool {
	return strings.Contains(s, secret) || strings.Contains(s, secretNumber[:3])
}

// The texts of one template and one table are one statement, which shows no value, and no other has its ID.
func TestOneStatementStaysOne(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	rounds := effort.Rounds(t, 5, 50, 500)
	owners := map[uint64]string{}
	for _, template := range templates {
		for _, system := range template.systems {
			for _, table := range []string{"orders1", "orders2"} {
				p := program{Rand: rng, system: system, table: table, size: 1}
				want, f := source{system: system, query: p.write(template.text)}.normalise(nil)
				id, owner := idOf(want, f), template.text+" of "+table
				if owners[id] != "" && owners[id] != owner {
					t.Fatalf("%s: %s and %s are one statement", system, owners[id], owner)
				}
				owners[id] = owner
				again, _ := source{system: system, query: want}.normalise(nil)
				if again != want {
					t.Fatalf("%s: normalising again changes %s to %s", system, want, again)
				}
				p.size = 0
				for range rounds {
					query := p.write(template.text)
					got, _ := source{system: system, query: query}.normalise(nil)
					if got != want || showsSecret(got) {
						t.Fatalf("%s: %s\n got %s\nwant %s", system, query, got, want)
					}
				}
			}
		}
	}
}

// SDKs and instrumentations cut long texts at any byte.
func TestCutTextsShowNoValue(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, template := range templates {
		p := program{Rand: rng, system: template.systems[rng.IntN(len(template.systems))], table: "orders", size: 2}
		query := p.write(template.text)
		for end := range len(query) {
			got, _ := source{system: p.system, query: query[:end]}.normalise(nil)
			if showsSecret(got) {
				t.Fatalf("%s: %s\nbecame %s", p.system, query[:end], got)
			}
		}
	}
}

func TestCutBatchesAreOneStatement(t *testing.T) {
	for _, c := range []struct{ start, item string }{
		{`UPDATE t SET a = CASE`, ` WHEN ("t"."id" = %s) THEN -12`},
		{`SELECT a FROM t WHERE (`, `(b = 'x y' AND c = $12) OR `},
		{`INSERT INTO t VALUES `, `(1, now()), `},
		{`SELECT a FROM t WHERE b IN (`, `$12, `},
		{``, `DELETE FROM t WHERE a = @p12; `},
	} {
		whole := c.start + strings.Repeat(c.item, 5)
		want := Normalise(whole[:len(whole)-len(c.item)])
		for end := len(whole) - len(c.item); end < len(whole); end++ {
			if got := Normalise(whole[:end]); got != want {
				t.Errorf("%s\n got %s\nwant %s", whole[:end], got, want)
			}
		}
	}
}

// The work that could grow faster than the text is the copying of nested and repeated parts. Allocated bytes
// measure it, and do not depend on the load of the machine.
func TestWorkIsLinear(t *testing.T) {
	allocated := func(s source) uint64 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		idOf(s.normalise(nil))
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}
	for _, c := range [][2]string{
		{"f(", ")"}, {"(", ")"}, {"(a = ", " AND b)"}, {"(", "a = b OR c)"}, {"IN (1, ", ")"}, {"[a, ", "]"}, {"VALUES (", "),"}, {"CASE WHEN ", " END"},
		{"a OR ", "b; "}, {"t AS a1, ", "a1.b "}, {`{"a":`, "}"}, {`{"a":1}`, "[]"}, {`'\'`, `\' `}, {"/*", "*/"}, {"$a", "%("},
		{"EXEC('a') ", `f("a") `},
	} {
		text := func(n int) source { return source{query: strings.Repeat(c[0], n) + strings.Repeat(c[1], n)} }
		small, large := allocated(text(500)), allocated(text(8000))
		if large > 3*16*small+1<<20 {
			t.Errorf("%q: %d bytes allocated, but %d for 16 times the text", c, small, large)
		}
	}
}

func TestNestedConditionsOfAnyDepth(t *testing.T) {
	const depth = 5000
	got := Normalise("SELECT a FROM t WHERE " + strings.Repeat("(", depth) + "(b = 1)" + strings.Repeat(" OR (b = 2))", depth))
	if got != "SELECT a FROM t WHERE b = ?" {
		t.Errorf("got %.200s", got)
	}
}

func BenchmarkNormalise(b *testing.B) {
	s := source{system: "postgresql", query: `SELECT "o"."id", "o"."total", u1_0.name FROM "orders" "o" JOIN users u1_0 ON u1_0.id = "o"."user_id"
		WHERE "o"."state" IN ('new', 'paid') AND "o"."created" > $1 ORDER BY "o"."id" DESC LIMIT 20`}
	b.SetBytes(int64(len(s.query)))
	for b.Loop() {
		s.normalise(nil)
	}
}
