package replay

import (
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/incidents"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// exhaustedPool has twelve minutes of requests. In the last three they wait for a connection, and their query is a little slower.
func exhaustedPool() *Recording {
	const requests = 360
	r := &Recording{}
	for i := range requests {
		start := time.Unix(1_800_000_000+2*int64(i), 0)
		wait := 100 * time.Microsecond
		query := 3 * time.Millisecond
		if i >= requests*3/4 {
			wait = 600 * time.Millisecond
			query *= 4
		}
		batch := spans.New()
		root := spans.Span{Trace: spans.TraceID(uint64(i + 1)), ID: spans.ID(1), Service: "billing", Name: "GET /invoices",
			Kind: ptrace.SpanKindServer, Start: start, Duration: wait + query + time.Millisecond}
		call := func(id uint64, name string, after, duration time.Duration) {
			batch.Join(spans.Span{Trace: root.Trace, ID: spans.ID(id), Parent: root.ID, Service: root.Service, Name: name, Kind: ptrace.SpanKindClient,
				Start: start.Add(after), Duration: duration, Attributes: spans.Attributes{"db.system.name": "postgresql", "server.address": "pg"}})
		}
		batch.Join(root)
		call(2, "pg-pool.connect", 0, wait)
		call(3, "SELECT", wait, query)
		r.Pushes = append(r.Pushes, Push{Received: start.Add(time.Second), OTLP: batch.OTLP()})
	}
	return r
}

// failures counts the errors of a test that is meant to fail.
type failures struct {
	testing.TB
	count int
}

func (f *failures) Errorf(string, ...any) { f.count++ }

// TestContradictedTitleFails gives other titles to the page of an exhausted pool.
func TestContradictedTitleFails(t *testing.T) {
	report := Run(t, exhaustedPool(), Options{})
	if len(report.Incidents) != 1 || len(report.pages) < 2 || !strings.Contains(report.Incidents[0].Finding.Summary, "its pool") {
		t.Fatalf("want one incident about the pool, with its first and its last page:\n%v", report)
	}
	pool := report.Incidents[0]
	for name, c := range map[string]struct {
		title, dependency string
		pool              bool
		others            []*Incident
		want              int
	}{
		"the database":              {title: "pg is 4 times slower", dependency: "pg", want: 1},
		"the service's own work":    {title: "billing is 150 times slower", want: 1},
		"the database and the pool": {title: "pg is 4 times slower, so billing waits for its pool of connections", dependency: "pg", pool: true},
		"the pool has its incident": {title: "pg is 4 times slower", dependency: "pg", others: []*Incident{pool}},
	} {
		pg := *report.pages[len(report.pages)-1]
		pg.Incident = incidents.Incident{ID: "other", Finding: &findings.Finding{
			Kind: findings.Slow, Service: "billing", Dependency: c.dependency, Title: c.title, Pool: c.pool, Environment: pool.Finding.Environment,
		}}
		changed := &Report{pages: []*page{&pg, &pg}, Incidents: c.others}
		var failed failures
		changed.checkTitles(&failed)
		if failed.count != c.want || strings.Count(changed.String(), "but the wait for the pool of billing adds") != c.want {
			t.Errorf("%s: %d failures, want %d:\n%v", name, failed.count, c.want, changed)
		}
	}

	// This is the page of a delay whose "before" has a worse one.
	pg := report.pages[0]
	for i := range pg.breakdown.Nodes {
		n := &pg.breakdown.Nodes[i]
		n.Selection, n.Baseline = n.Baseline, n.Selection
	}
	if shown := pg.contradiction(pg.Finding, nil); !strings.Contains(shown, "less than before") {
		t.Errorf("a shorter wait gives %q", shown)
	}
}

func TestNodeExplainsOnlyTheTimeOfItsServices(t *testing.T) {
	node := &findings.Place{Kind: findings.Node, Services: []findings.Sufferer{{Name: "cart"}}}
	f := &findings.Finding{Service: "cart", Dependency: "node-1", Place: node}
	for service, want := range map[string]bool{"cart": true, "search": false} {
		if p := (place{calling, service, "redis"}); p.isNamedBy(f) != want {
			t.Errorf("the title names %v: %t, want %t", p, !want, want)
		}
	}
}
