package clewapi_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

// stage adds a span that fails if failed is set.
func (l *dependencyLab) stage(parent *ptrace.Span, service string, kind ptrace.SpanKind, name string, at, duration time.Duration, failed bool, attributes ...string) *ptrace.Span {
	s := l.span(parent, service, kind, name, at, duration, attributes...)
	if failed {
		s.Status().SetCode(ptrace.StatusCodeError)
	}
	return s
}

// nodeConnect adds what Node's pg records of a checkout that opens a connection.
func (l *dependencyLab) nodeConnect(parent *ptrace.Span, service, host string, at time.Duration, failed bool) {
	const client, ms = ptrace.SpanKindClient, time.Millisecond
	db := []string{"db.system.name=postgresql", "db.namespace=shop", "server.address=" + host}
	pool := l.stage(parent, service, client, "pg-pool.connect", at, 8*ms, failed, db...)
	connect := l.stage(pool, service, client, "pg.connect", at, 7*ms, failed, append(db, "server.port=5433")...)
	l.stage(connect, service, client, "dns.lookup", at, ms, false, "peer.ipv4=192.0.2.7")
	l.stage(connect, service, ptrace.SpanKindInternal, "tcp.connect", at, 3*ms, failed, "server.address="+host, "server.port=5433")
}

// matching returns the number of spans in the time range that a query selects.
func (l *dependencyLab) matching(text string) (n uint64) {
	l.Helper()
	q, err := traceql.Parse(text)
	if err != nil {
		l.Fatalf("%s: %v", text, err)
	}
	from := uint64(l.start.UnixNano())
	found, err := l.q.SearchTraceQL(l.Context(), tenant.Single, &traceql.SearchRequest{Query: q, Start: from, End: from + 600e9, Limit: 1000})
	if err != nil {
		l.Fatal(err)
	}
	for _, t := range found.Traces {
		n += uint64(t.Spansets[0].Matched)
	}
	return n
}

// stageLines describes the stages, and checks their queries and examples.
func (l *dependencyLab) stageLines(r *dependencyReply) string {
	l.Helper()
	var lines []string
	for _, s := range r.Stages {
		lines = append(lines, fmt.Sprintf("%s %s %s %d/%d %vs", s.Service, s.Stage, s.Operation, s.Now.Calls, s.Now.Errors, s.Now.Total))
		if n := l.matching(s.Query); n != s.Now.Calls {
			l.Errorf("%s selects %d spans, want %d", s.Query, n, s.Now.Calls)
		}
		if len(s.Examples) != 1+int(min(s.Now.Errors, 1)) {
			l.Errorf("%s has the examples %v", s.Query, s.Examples)
		}
		for _, e := range s.Examples {
			if l.matching(fmt.Sprintf("%s | { span:id = %q }", s.Query, e.SpanID)) != 1 {
				l.Errorf("%s lacks its example %+v", s.Query, e)
			}
		}
	}
	return strings.Join(append(lines, r.Cut...), "\n")
}

// mapLines describes the edges from services.
func (l *dependencyLab) mapLines() (string, *servicemap.Map) {
	var m servicemap.Map
	l.get("graph?", &m)
	var lines []string
	for _, e := range m.Edges {
		if e.From != "user" {
			lines = append(lines, fmt.Sprintf("%s>%s %d/%d %v %v", e.From, e.To, e.Now.Calls, e.Now.Errors, e.Trouble, e.FailedStage))
		}
	}
	return strings.Join(lines, "\n"), &m
}

func TestStagesApartFromStatements(t *testing.T) {
	const client, internal, ms = ptrace.SpanKindClient, ptrace.SpanKindInternal, time.Millisecond
	l := newDependencyLab(t)
	for i := range 10 {
		at := time.Duration(i) * time.Second
		node := l.request(nil, "node", "GET /", at)
		l.nodeConnect(node, "node", "store", at, false)
		l.query(node, "node", at, 20*ms, "SELECT 1")
		// The same service has another database, and another socket.
		l.nodeConnect(node, "node", "localhost", at, false)
		l.span(node, "node", client, "query", at, ms, "db.system=postgresql", "db.name=shop", "server.address=localhost", "server.port=5433")
		l.stage(node, "node", internal, "generic-pool.acquire", at, ms, i == 0)

		java := l.request(nil, "java", "GET /", at)
		if i == 0 {
			l.stage(java, "java", internal, "HikariDataSource.getConnection", at, time.Second, true)
		} else {
			l.stage(java, "java", internal, "HikariDataSource.getConnection", at, 2*ms, false, "db.system=postgresql", "db.name=shop")
			l.query(java, "java", at, 20*ms, "SELECT 1")
		}

		golang := l.request(nil, "go", "GET /", at)
		l.query(golang, "go", at, 20*ms, "SELECT 1")
		l.stage(golang, "go", client, "sql.rows", at, 5*ms, false, "db.system=postgresql", "server.address=store")

		// This service names a query after its database, which is called "connect".
		odd := l.request(nil, "odd", "GET /", at)
		l.stage(odd, "odd", client, "connect", at, 4*ms, false, "db.system=postgresql", "server.address=store")
		l.query(odd, "odd", at, 20*ms, "SELECT 1").SetName("connect")
		l.push(i == 4)
	}
	for _, place := range []string{"one process", "cluster"} {
		r := l.dependency("store", "")
		l.expect(place, l.stageLines(&r),
			"java pool HikariDataSource.getConnection 10/1 1.018s",
			"node pool pg-pool.connect 10/0 0.08s",
			"node connect pg.connect 10/0 0.07s",
			"go part sql.rows 10/0 0.05s",
			"odd connect connect 10/0 0.04s",
			"node connect tcp.connect 10/0 0.03s")
		if l.checkSameAsMap(&r); r.Node.Now.Calls != 39 || r.Node.Now.Mean != .02 || len(r.Statements) != 1 || r.Statements[0].Now.Calls != 39 {
			t.Errorf("%s: %+v with %s", place, r.Node, r.lines())
		}
		l.expect("a short query", r.Stages[0].Query, `{ resource.service.name = "java" && span:operation = "HikariDataSource.getConnection" }`)
		l.expect("the query in an environment", l.dependency("store", "&environment=%3Cnone%3E").Stages[0].Query,
			`{ resource.service.name = "java" && span:operation = "HikariDataSource.getConnection" && span:environment = "" }`)
		local := l.dependency("postgresql:5433/shop", "")
		l.expect("a pool without its port", l.stageLines(&local), "node pool pg-pool.connect 10/0 0.08s", "node connect pg.connect 10/0 0.07s")
		l.useCluster()
	}
	edges, m := l.mapLines()
	l.expect("map", edges, "go>store 10/0 [] <nil>", "java>store 9/0 [] &{pool 1}", "node>postgresql:5433/shop 10/0 [] <nil>", "node>store 10/0 [] <nil>", "odd>store 10/0 [] <nil>")
	for service, want := range map[string]uint64{"go": 10, "node": 20, "odd": 10} {
		n := m.Nodes[slices.IndexFunc(m.Nodes, func(n servicemap.Node) bool { return n.Name == service })]
		if got := l.matching(fmt.Sprintf("{ resource.service.name = %q && %s }", service, n.ClientCalls)); got != want {
			t.Errorf("%s selects %d spans of %s, want %d", n.ClientCalls, got, service, want)
		}
	}
}

func TestDependencyThatIsDown(t *testing.T) {
	const client, internal, ms = ptrace.SpanKindClient, ptrace.SpanKindInternal, time.Millisecond
	l := newDependencyLab(t)
	for i := range 200 {
		before := -time.Duration(1+2*i) * time.Second
		l.query(l.request(nil, "web", "GET /", before), "web", before, ms, "SELECT 1")
	}
	for i := range 30 {
		at := time.Duration(i) * time.Second
		web := l.request(nil, "web", "GET /", at)
		l.nodeConnect(web, "web", "store", at, true)
		l.nodeConnect(web, "web", "localhost", at, true) // it has never had a call
		// These calls fail with their connects, which must not count again.
		l.stage(web, "web", client, "GET", at, ms, true, "http.method=GET", "server.address=pay")
		l.stage(web, "web", internal, "tcp.connect", at, ms, true, "server.address=pay")
		// A socket alone makes no node.
		l.stage(web, "web", internal, "tcp.connect", at, ms, true, "server.address=mail")
	}
	l.push(false)
	edges, _ := l.mapLines()
	l.expect("map", edges, "web>pay 30/30 [failing] <nil>", "web>postgresql:5433/shop 0/0 [failing] &{pool 30}", "web>store 0/0 [failing] &{pool 30}")
	r := l.dependency("store", "&lines=true")
	l.expect("down since the previous period", l.stageLines(&r), "web pool pg-pool.connect 30/30 0.24s", "web connect pg.connect 30/30 0.21s", "web connect tcp.connect 30/30 0.09s")
	l.checkSameAsMap(&r)
	r = l.dependency("postgresql:5433/shop", "&lines=true")
	l.expect("down in both periods", l.stageLines(&r), "web pool pg-pool.connect 30/30 0.24s", "web connect pg.connect 30/30 0.21s")
	l.expect("its node", fmt.Sprint(r.Node.Trouble, r.Node.FailedStage), "[failing] &{pool 30}")
}
