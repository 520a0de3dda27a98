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

func TestStepsAreNotSplitByTheirStatements(t *testing.T) {
	query := func(system, text string) testspans.Attributes {
		return testspans.Attributes{"db.system.name": system, "db.query.text": text}
	}
	read, write, get := query("mysql", "select a from items"), query("mysql", "update stock set a = 1 where b = 2"), query("redis", "GET item")
	post := testspans.Attributes{"http.request.method": "POST", "server.address": "mail"}
	// Each step has the calls below one span. A step without calls fails.
	for name, c := range map[string]struct {
		steps [][]testspans.Attributes
		kind  string
		calls float64
	}{
		"an attempt fails before its query": {[][]testspans.Attributes{nil, nil, {read}}, Retry, 2},
		"iterations branch":                 {slices.Repeat([][]testspans.Attributes{{read}, {write, post}}, 3), Loop, 6},
		"iterations miss a cache":           {slices.Repeat([][]testspans.Attributes{{get}, {get, read}}, 3), Loop, 6},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t)
			id := l.trace(0, at("root", "", 0, 60))
			for i, calls := range c.steps {
				step := testspans.Span{Trace: id, ID: testspans.ID(uint64(10*i + 1)), Parent: spanID("root"), Service: "app", Name: "step",
					Start: l.start.Add(time.Duration(10*i) * time.Millisecond), Duration: 8 * time.Millisecond, Status: testspans.ErrorIf(calls == nil)}
				l.Next.Join(step)
				for k, attributes := range calls {
					l.Next.Join(testspans.Span{Trace: id, ID: testspans.ID(uint64(10*i + k + 2)), Parent: step.ID, Service: "app", Name: "call",
						Kind: ptrace.SpanKindClient, Attributes: attributes, Start: step.Start.Add(time.Duration(4*k) * time.Millisecond), Duration: 3 * time.Millisecond})
				}
			}
			l.Push("a", false)
			found := slices.DeleteFunc(l.compute(l.request(`{ name = "root" }`)).Patterns, func(p Pattern) bool { return p.Kind != c.kind })
			if len(found) != 1 || float64(found[0].Selection.Calls) != c.calls {
				t.Errorf("the patterns are %+v", found)
			}
		})
	}
}
