package breakdown

import (
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
)

func TestMapperAndDriverMakeOneLoop(t *testing.T) {
	const statements = 6
	l := newLab(t)
	id := l.trace(0, at("root", "", 0, 10*statements))
	for i := range statements {
		s := testspans.Span{Trace: id, ID: testspans.ID(uint64(2*i + 1)), Parent: spanID("root"), Service: "app", Kind: ptrace.SpanKindClient,
			Scope: "mapper", Name: "SELECT shop", Start: l.start.Add(time.Duration(10*i) * time.Millisecond), Duration: 10 * time.Millisecond,
			Attributes: testspans.Attributes{"db.system": "postgresql", "db.statement": "SELECT title FROM book"}}
		l.Next.Join(s)
		s.ID = testspans.ID(uint64(2*i + 2))
		s.Scope = "driver"
		s.Name = "SELECT"
		s.Start = s.Start.Add(time.Millisecond)
		s.Duration = 8 * time.Millisecond
		l.Next.Join(s)
	}
	l.Push("a", false)
	req := l.request(`{ name = "root" }`)
	calls := 0
	req.OnRequest = func(o *Observed) { calls += len(o.Calls) }
	a := l.compute(req)
	if calls != statements {
		t.Errorf("the request makes %d calls", calls)
	}
	if len(a.Patterns) != 1 || a.Patterns[0].Kind != Loop || a.Patterns[0].Selection.Calls != statements {
		t.Errorf("the patterns are %+v", a.Patterns)
	}
	driver := byPath(a)["root > SELECT shop > SELECT"].Selection
	if driver == nil || !near(driver.Critical, statements*0.008) {
		t.Errorf("the driver has %+v", driver)
	}
}
