package breakdown

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"
)

func TestRequests(t *testing.T) {
	l := newLab(t)
	// The selected operation is called twice, and once by itself. The range ends within the last call.
	l.trace(time.Hour-61*time.Millisecond, at("web/page", "", 0, 200),
		at("cart/get#1", "web/page", 10, 30), at("cart/get#2", "cart/get#1", 15, 25),
		at("cart/get#3", "web/page", 60, 100), at("db/SELECT", "cart/get#3", 70, 90), at("cart/get#4", "web/page", 150, 160))
	l.Push("a", false)
	for _, query := range []string{`{ name = "get" }`, `{ resource.service.name = "cart" } | by(name) | count() > 1`, `{ name = "page" } >> { name = "get" }`} {
		a := l.compute(l.request(query))
		got := byPath(a)
		if s := a.Selection; s.Traces != 1 || s.Requests != 2 || !near(s.Duration, 0.03) || len(got) != 3 ||
			got["get > get"].Selection.Calls != 0.5 || !near(got["get > SELECT"].Selection.Critical, 0.01) {
			t.Errorf("%s: %+v with %v", query, *s, slices.Collect(maps.Keys(got)))
		}
	}
	req := l.request(`{ name = "get" }`)
	req.WholeTraces = true
	if a := l.compute(req); a.Selection.Requests != 1 || !near(a.Selection.Duration, 0.2) || byPath(a)["page > get"].Selection.Calls != 3 {
		t.Errorf("whole traces: %+v", *a.Selection)
	}
	req = l.request(`{ name = "none" }`)
	req.Slowest = 0.05
	if a := l.compute(req); len(a.Nodes) != 0 || a.Selection.Requests != 0 || a.Selection.Duration != 0 {
		t.Errorf("no match: %+v", *a.Selection)
	}
}

func TestWeightsErrorsAndExamples(t *testing.T) {
	l := newLab(t)
	oneInFour := func(s ptrace.Span) { s.TraceState().FromRaw("ot=th:c") }
	typical := l.trace(0, at("GET", "", 0, 10, server, oneInFour), at("stock@eu/item 4711", "GET", 1, 9, oneInFour))
	slow := l.trace(0, at("GET", "", 0, 60, server, attr("http.status_code", "503")), at("stock@us/item 4712", "GET", -3, 9))
	l.Push("a", false)
	a := l.compute(l.request(`{ name = "GET" }`))
	if s := a.Selection; !s.Weighted || s.Requests != 2 || s.AllRequests != 5 || !near(s.Duration, 0.02) || s.Skewed != 1 {
		t.Errorf("%+v", *s)
	}
	id := spanID("GET").String()
	want := []Example{{"typical", typical.String(), id, 0.01}, {"slowest", slow.String(), id, 0.06}, {"failed", slow.String(), id, 0.06}}
	if f := a.Nodes[0].Selection; f.Errors != 0.2 || !slices.Equal(f.Examples, want) || a.Nodes[0].ServiceNamespace != nil {
		t.Errorf("%+v, want the examples %v", *f, want)
	}
	if n := a.Nodes[1]; len(a.Nodes) != 3 || n.Operation != "item {id}" || *n.ServiceNamespace != "eu" || n.Selection.Calls != 0.8 {
		t.Errorf("%+v", a.Nodes)
	}
}

func TestSharedSpanIDs(t *testing.T) {
	l := newLab(t)
	sameID := func(s ptrace.Span) { s.SetSpanID(spanID("web/call")) }
	l.trace(0, at("web/page", "", 0, 100), at("web/call", "web/page", 10, 90, client), at("cart/get", "web/page", 20, 80, server, sameID))
	l.Push("a", false)
	if n := byPath(l.compute(l.request(`{ name = "page" }`)))["page > call > get"]; n.Selection == nil || !near(n.Selection.Critical, 0.06) {
		t.Errorf("the server span is %+v", n)
	}
	if a := l.compute(l.request(`{ name = "get" }`)); !near(a.Selection.Duration, 0.06) {
		t.Errorf("%+v", *a.Selection)
	}
}

func word(n int) string {
	return strings.Map(func(digit rune) rune { return digit - '0' + 'g' }, fmt.Sprint(n))
}

// TestPathsAreBounded has names that no pattern turns into operations, and a very deep trace.
func TestPathsAreBounded(t *testing.T) {
	l := newLab(t)
	for i := range 1500 {
		l.trace(0, at("wide", "", 0, 100), at("user "+word(i), "wide", 0, 10), at("inner", "user "+word(i), 2, 8), at("main", "wide", 10, 90))
	}
	rows := []row{at("deep#0", "", 0, 10_000)}
	for i := range int64(3000) {
		rows = append(rows, at(fmt.Sprint("deep#", i+1), rows[i].Name, i+1, 9999-i))
	}
	l.trace(0, rows...)
	l.Push("a", true)
	req := l.request(`{ name = "wide" }`)
	for _, req.MaxPaths = range []int{10, 1000} {
		a := l.compute(req)
		got := byPath(a)
		if other := got["wide > <other>"]; len(a.Nodes) > req.MaxPaths || !other.Other || other.Selection.Calls < 0.6 || !near(got["wide > main"].Selection.Share, 0.8) {
			t.Errorf("%d nodes of at most %d; the others are %+v", len(a.Nodes), req.MaxPaths, other.Selection)
		}
	}
	if a := l.compute(l.request(`{ name = "deep" }`)); len(a.Nodes) != maxDepth+1 || !a.Nodes[maxDepth].Other {
		t.Errorf("%d nodes, want %d and one for the rest", len(a.Nodes), maxDepth)
	}
}

func TestPatterns(t *testing.T) {
	// repeat returns n calls of 10 ms that start every step ms.
	repeat := func(name string, n, first, step int64, with func(i int64) []option) (rows []row) {
		for i := range n {
			rows = append(rows, at(fmt.Sprint(name, "#", i), "root", first+i*step, first+i*step+10, with(i)...))
		}
		return rows
	}
	query := func(format string) func(int64) []option {
		return func(i int64) []option { return []option{attr("db.query.text", fmt.Sprintf(format, word(int(i)), 7*i))} }
	}
	clients := func(int64) []option { return []option{client} }
	l := newLab(t)
	for _, c := range []struct {
		name     string
		duration int64
		rows     []row
		want     string // kind, operation, calls and milliseconds of each pattern
	}{
		{"a query in a loop", 80, repeat("q", 8, 0, 10, query("SELECT * FROM t WHERE a = '%s' AND id = %d")), "loop q 8 80"},
		{"a document query in a loop", 80, repeat("q", 8, 0, 10, query(`{"find":"t","filter":{"a":"%s","id":%d}}`)), "loop q 8 80"},
		{"two queries in a loop", 120, append(repeat("p", 6, 0, 20, clients), repeat("q", 6, 10, 20, clients)...), "loop p 6 60, loop q 6 60"},
		{"different queries with one name", 210, append(repeat("q", 5, 0, 10, query("SELECT * FROM %s LIMIT %d")), at("work", "root", 50, 210)), ""},
		{"too few repetitions", 40, repeat("q", 4, 0, 10, clients), "sequential root 4 30"},
		{"parallel queries", 17, repeat("q", 8, 0, 1, clients), ""},
		{"a loop without remote calls", 80, repeat("step", 8, 0, 10, func(int64) []option { return nil }), ""},
		{"an error in a loop", 80, repeat("q", 8, 0, 10, func(i int64) []option { return []option{client, failed}[:1+i%4/3] }), "loop q 8 80"},
		{"retries with backoff", 90, repeat("q", 3, 0, 40, func(i int64) []option { return []option{client, failed}[:2-i/2] }), "retry q 2 80"},
		{"only retries", 60, repeat("q", 6, 0, 10, func(int64) []option { return []option{client, failed} }), "retry q 5 50"},
		{"a marked retry", 20, repeat("q", 2, 0, 10, func(i int64) []option { return []option{client, attr("http.request.resend_count", i)} }), "retry q 1 10"},
		{"sequential calls", 100, []row{at("a/get", "root", 0, 30), at("b/get", "root", 30, 50), at("wrapper", "root", 50, 100), at("q", "wrapper", 50, 100, client)}, "sequential root 3 50"},
		{"overlapping calls", 100, []row{at("a/get", "root", 0, 70), at("b/get", "root", 5, 100)}, ""},
		{"gaps", 100, []row{at("a", "root", 30, 50), at("b", "root", 52, 80)}, "gap root 0 30, gap root 0 20"},
		{"asynchronous work", 100, []row{at("a/consume", "root", 150, 250)}, ""},
	} {
		id := l.trace(0, append(c.rows, at("root", "", 0, c.duration))...)
		l.Push("a", false)
		a := l.compute(l.request(fmt.Sprintf("{ trace:id = %q }", id)))
		var got []string
		for _, p := range a.Patterns {
			got = append(got, fmt.Sprintf("%s %s %v %.0f", p.Kind, a.Nodes[p.Node].Operation, p.Selection.Calls, p.Selection.Time*1e3))
			if p.Selection.Share != 1 || p.Selection.Example.TraceID != id.String() || !strings.Contains(p.Text, "“root” of app") {
				t.Errorf("%s: %q with %+v", c.name, p.Text, *p.Selection)
			}
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}

func TestShapeOfStatements(t *testing.T) {
	shapes := shapeCache{}
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{"SELECT a FROM t WHERE id = 7", "SELECT a FROM t WHERE id = 1234", true},
		{"SELECT a FROM t WHERE id IN (1, 2) AND s = 'x'", "SELECT a FROM t WHERE id IN (3) AND s = 'it''s'", true},
		{"GET cart:ab12-ffff-9", "GET cart:9c-abcd-e", true},
		{`{"find":"users","filter":{"name":"ann"}}`, `{"find":"users","filter":{"name":"tim"}}`, true},
		{`{"find":"users","filter":{}}`, `{"find":"carts","filter":{}}`, false},
		{`SELECT a FROM t WHERE s = "ann"`, `SELECT a FROM t WHERE s = "tim"`, true},
		{`SELECT a FROM "users"`, `SELECT a FROM "carts"`, false},
		{"/* it's slow */ SELECT a FROM t WHERE s = 'ann'", "/* it's slow */ SELECT a FROM t WHERE s = 'tim'", true},
		{"GET cart:1", "GET user:1", false},
		{"SELECT a FROM t", "SELECT b FROM t", false},
	} {
		if same := shapes.of(c.a) == shapes.of(c.b); same != c.same {
			t.Errorf("%q and %q: same is %v", c.a, c.b, same)
		}
	}
}

func TestStagesAreNoCalls(t *testing.T) {
	l := newLab(t)
	rows := []row{at("root", "", 0, 120)}
	for i := range int64(6) {
		rows = append(rows, at(fmt.Sprint("pg-pool.connect#", i), "root", 20*i, 20*i+10, client), at(fmt.Sprint("connect#", i), "root", 20*i+10, 20*i+20, client))
	}
	l.trace(0, rows...)
	l.Push("a", false)
	req := l.request(`{ name = "root" }`)
	a := l.compute(req)
	var loops []string
	for _, p := range a.Patterns {
		loops = append(loops, a.Nodes[p.Node].Operation)
	}
	slices.Sort(loops)
	nodes := byPath(a)
	if strings.Join(loops, " ") != "connect" || !nodes["root > pg-pool.connect"].IsStage || nodes["root > connect"].IsStage {
		t.Errorf("loops of %v in %+v", loops, a.Nodes)
	}
}

func TestCallsToDifferentPeersAreDifferentPaths(t *testing.T) {
	l := newLab(t)
	for i, host := range []string{"b", "a", "b"} {
		l.trace(time.Duration(i)*time.Second, at("root", "", 0, 40),
			at("POST", "root", 0, 10, client, attr("server.address", host)),
			at("HTTP GET", "root", 10, 20, client, attr("net.peer.name", "localhost"), attr("net.peer.port", 9001)),
			at("SELECT items", "root", 20, 30, client, attr("server.address", "db")),
			at("PUT", "root", 30, 40, client, attr("server.address", fmt.Sprint("10.0.0.", i))),
			at("stock/put", "PUT", 31, 39))
	}
	for i, call := range []row{
		at("GET", "root", 0, 1, client, attr("db.system", "redis"), attr("net.peer.name", "cache")),
		at("GET", "root", 0, 1, client, attr("db.system", "memcached"), attr("net.peer.name", "cache")),
		at("GET", "root", 0, 60, client, attr("http.url", "http://me:secret@maps.example:9100/v2?to=1")),
		at("GET", "root", 0, 60, client, attr("http.url", "http://shop.example/"), attr("upstream_cluster", "outbound|80||cart.shop.svc")),
		at("SELECT users", "root", 0, 1, client, attr("jdbc.datasource.name", "users")),
		at("SELECT users", "root", 0, 1, client, attr("db.connection_string", "mysql://me:secret@db2/users")),
	} {
		l.trace(time.Duration(10+i)*time.Second, at("root", "", 0, 70), call)
	}
	l.Push("a", false)
	a := l.compute(l.request(`{ name = "root" }`))
	var got []string
	for _, n := range a.Nodes {
		if n.Kind == "client" {
			got = append(got, fmt.Sprintf("%s %v%s %.0f", n.Operation, n.Peers, n.System, n.Selection.Calls*a.Selection.AllRequests))
		}
	}
	slices.Sort(got)
	want := []string{
		"GET [cache]memcached 1", "GET [cache]redis 1", "GET [cart.shop.svc] 1", "GET [maps.example] 1", "HTTP GET [localhost:9001] 3",
		"POST [a] 1", "POST [b] 2", "PUT [stock] 3", "SELECT items [] 3", "SELECT users [db2] 1", "SELECT users [users] 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
