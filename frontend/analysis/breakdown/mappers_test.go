package breakdown

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
)

func TestLoopsAreRepeatedStatements(t *testing.T) {
	const database = "db.system.name"
	// Each makes the spans for one query of a table. The second span is below the first, or else after it.
	shapes := map[string]struct {
		spansOf func(table string) [2]testspans.Span
		isBelow bool
		named   string
	}{
		"a mapper above its driver": {func(table string) [2]testspans.Span {
			return [2]testspans.Span{{Name: "find"},
				{Name: "SELECT", Kind: ptrace.SpanKindClient, Attributes: testspans.Attributes{database: "mysql", "db.query.text": "select a, b from " + table + " where c = 1"}}}
		}, true, "“SELECT items”"},
		"documents": {func(table string) [2]testspans.Span {
			return [2]testspans.Span{{Name: "find"},
				{Name: "find", Kind: ptrace.SpanKindClient, Attributes: testspans.Attributes{database: "mongodb", "db.query.text": `{"_id":"?"}`, "db.collection.name": table}}}
		}, true, "“items {"},
		"a prepared statement": {func(table string) [2]testspans.Span {
			return [2]testspans.Span{
				{Name: "PDO::prepare", Kind: ptrace.SpanKindClient, Attributes: testspans.Attributes{database: "mysql", "db.query.text": "update " + table + " set a = ?"}},
				{Name: "PDOStatement::execute", Kind: ptrace.SpanKindClient, Attributes: testspans.Attributes{database: "mysql"}}}
		}, false, "“UPDATE items”"},
	}
	tables := append([]string{"tenants", "users", "plans", "invoices", "addresses"}, slices.Repeat([]string{"items"}, 6)...)
	for name, shape := range shapes {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			id := l.trace(0, at("root", "", 0, 110))
			for i, table := range tables {
				for k, s := range shape.spansOf(table) {
					s.Trace, s.ID, s.Parent, s.Service = id, testspans.ID(uint64(2*i+k+1)), spanID("root"), "app"
					s.Start, s.Duration = l.start.Add(time.Duration(10*i+k)*time.Millisecond), 8*time.Millisecond
					if k == 1 && shape.isBelow {
						s.Parent = testspans.ID(uint64(2*i + 1))
					}
					l.Next.Join(s)
				}
			}
			l.Push("a", false)
			loops := slices.DeleteFunc(l.compute(l.request(`{ name = "root" }`)).Patterns, func(p Pattern) bool { return p.Kind != Loop })
			if len(loops) != 1 || loops[0].Selection.Calls != 6 || !strings.Contains(loops[0].Text, shape.named) {
				t.Errorf("the loops are %+v", loops)
			}
		})
	}
}
