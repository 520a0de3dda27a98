package clewapi_test

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/differences"
	"github.com/clewtrace/clew/frontend/analysis/errorgroups"
	"github.com/clewtrace/clew/frontend/analysis/llm"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/tenant"
)

type spansReply struct {
	Spans                     float64
	StoredSpans, StoredTraces int
	More, MoreStored, AtLeast bool
	OfStored, Sampled         bool
	Values                    struct {
		differences.Frequent
		Sample bool
	}
	Traces []struct {
		TraceID string
		Match   struct {
			Duration float64
			Of       int
		}
	}
}

func (l *dependencyLab) ask(route string, into any) {
	l.Helper()
	code := l.get(route, into)
	if code != http.StatusOK {
		l.Fatalf("%s: status %d: %+v", route, code, into)
	}
}

// expectSpans checks that a selection has as many spans as another route has counted, and that it lists their traces.
func (l *dependencyLab) expectSpans(selection string, counted uint64) {
	l.Helper()
	var got spansReply
	l.ask("spans?limit=1000&"+selection, &got)
	if got.Spans != float64(counted) || len(got.Traces) != got.StoredTraces || got.More || counted > 0 && got.StoredTraces == 0 {
		l.Errorf("%s: %v spans in %d traces, of which %d are listed; want %d spans", selection, got.Spans, got.StoredTraces, len(got.Traces), counted)
	}
}

// addOrders adds requests that touch every kind of node, and returns the calls of the last one by their peers.
func (l *dependencyLab) addOrders() map[string]*ptrace.Span {
	const client, server = ptrace.SpanKindClient, ptrace.SpanKindServer
	last := map[string]*ptrace.Span{}
	for i := range 120 {
		at := time.Duration(i) * time.Second
		failEvery := func(n int, s *ptrace.Span, message string) *ptrace.Span {
			if (i+1)%n == 0 {
				s.Status().SetCode(ptrace.StatusCodeError)
				s.Status().SetMessage(message)
			}
			return s
		}
		root := l.span(nil, []string{"web", "app"}[i%2], server, fmt.Sprintf("GET /orders/%d", 10_000+i), at, time.Second)
		call := failEvery(7, l.span(root, []string{"web", "app"}[i%2], client, "Get", at, time.Second, "peer.service=orders"), "deadline")
		if i%11 == 0 {
			continue // the callee sends no span
		}
		in := l.span(call, "orders", server, "Get", at, time.Second, "http.response.status_code="+[]string{"200", "200", "503"}[i%3])
		table := []string{"items", "items_old"}[i%2]
		last["db"] = failEvery(4, l.span(in, "orders", client, "SELECT", at, time.Duration(i)*time.Millisecond, "db.system=postgresql", "server.address=db",
			fmt.Sprintf("db.statement=SELECT * FROM %s WHERE id IN (%s%d)", table, strings.Repeat("1, ", i%3), i)), fmt.Sprintf("row %d is locked", i))
		last["redis"] = l.span(in, "orders", client, "GET", at, time.Millisecond, "db.system=redis", fmt.Sprintf("db.statement=GET user:%c%c", 'g'+i%20, 'g'+i/20))
		last["bank.example"] = failEvery(5, l.span(in, "orders", client, "POST", at, time.Millisecond, "url.full=https://bank.example/pay"), "refused")
		sent := l.span(in, "orders", ptrace.SpanKindProducer, "send", at, time.Millisecond, "messaging.system=kafka", "messaging.destination.name=paid")
		last["paid"] = failEvery(6, l.span(sent, "mail", ptrace.SpanKindConsumer, "process", at, time.Millisecond), "no address")
		failEvery(8, l.span(in, "orders", ptrace.SpanKindInternal, "chat", at, time.Millisecond, "gen_ai.operation.name=chat",
			"gen_ai.request.model="+[]string{"small", "large"}[i%2], "gen_ai.usage.input_tokens=5"), "overloaded")
	}
	l.push(true)
	return last
}

// Every number of the other routes must lead to as many spans.
func TestSpansOfCounts(t *testing.T) {
	l := newDependencyLab(t)
	l.addOrders()
	both := func(selection string, calls, errors uint64) {
		t.Helper()
		l.expectSpans(selection, calls)
		l.expectSpans(selection+"&failed=true", errors)
	}

	var graph servicemap.Map
	l.ask("graph?", &graph)
	kinds := map[string]string{}
	for _, n := range graph.Nodes {
		kinds[n.Name] = n.Kind
	}
	for _, e := range graph.Edges {
		selection := fmt.Sprintf("caller=%s&callerKind=%s&service=%s", e.From, kinds[e.From], e.To)
		if kinds[e.To] != "service" {
			selection = fmt.Sprintf("service=%s&dependency=%s&dependencyKind=%s", e.From, e.To, kinds[e.To])
		} else if kinds[e.From] == "queue" {
			selection = fmt.Sprintf("dependency=%s&dependencyKind=queue&side=consumers&service=%s", e.From, e.To)
		}
		both(selection, e.Now.Calls, e.Now.Errors)
	}

	statements := 0
	for name, more := range map[string]string{"db": "", "redis": "", "bank.example": "", "paid": "&side=both"} {
		selection := fmt.Sprintf("dependency=%s&dependencyKind=%s%s", name, kinds[name], more)
		for _, s := range l.dependency(name, "").Statements {
			statements++
			both(selection+"&statement="+s.ID, s.Now.Calls, s.Now.Errors)
		}
	}

	var errors errorgroups.Answer
	l.ask("errors?", &errors)
	l.expectSpans("group=", uint64(errors.Spans))
	for _, g := range errors.Groups {
		l.expectSpans("group="+g.ID, uint64(g.Count))
		for _, o := range g.Operations {
			l.expectSpans(fmt.Sprintf("group=%s&service=%s&operation=%s", g.ID, o.Service, url.QueryEscape(o.Name)), uint64(o.Count))
		}
	}

	var models llm.Overview
	l.ask("llm?", &models)
	for _, row := range models.By["model"].Rows {
		both("llm=true&model="+row.Name, uint64(row.Calls), uint64(row.Errors))
	}
	for _, selection := range []string{"service=orders", "service=orders&kind=client", "dependency=db&dependencyKind=database", "q=%7B%7D", "service=web"} {
		for requests, wholeTraces := range map[string]bool{"spans": false, "traces": true} {
			var got struct{ Selection struct{ Requests uint64 } }
			l.ask(fmt.Sprintf("breakdown?%s&wholeTraces=%t", selection, wholeTraces), &got)
			l.expectSpans(selection+"&requests="+requests, got.Selection.Requests)
		}
	}
	l.expect("what was compared", fmt.Sprint(len(graph.Edges), statements, len(errors.Groups), models.By["model"].Count), "9 6 6 2")
}

// Each kind of selection has frequent values, and each value leads to as many spans.
func TestValuesOfCounts(t *testing.T) {
	l := newDependencyLab(t)
	l.addOrders()
	statement := l.dependency("db", "").Statements[0]
	// 109 requests reach orders. Every sixth message fails.
	for selection, want := range map[string]uint64{
		"service=orders&kind=server": 109,
		"q=%7B%7D&requests=traces":   120,
		"llm=true":                   109,
		"group=&service=mail":        18,
		"dependency=db&dependencyKind=database&statement=" + statement.ID: statement.Now.Calls,
	} {
		var got spansReply
		l.ask("spans?values=true&"+selection, &got)
		if uint64(got.Values.Spans) != want || got.Values.Sample || len(got.Traces) > 0 {
			t.Errorf("%s: want only the values of all %d spans, got %+v", selection, want, got)
		}
		if len(got.Values.Attributes) == 0 && !strings.HasPrefix(selection, "group") {
			t.Errorf("%s: no attribute", selection)
		}
		narrowed := func(stages string) string { return selection + "&narrow=" + url.QueryEscape(stages) }
		l.expectSpans(narrowed("{ false }"), 0)
		for _, a := range got.Values.Attributes {
			v := a.Values[0]
			l.expectSpans(narrowed("{ "+v.Condition+" }"), uint64(v.Spans))
			l.expectSpans(narrowed(fmt.Sprintf("count_distinct(!(%s)) = 1 | { !(%[1]s) }", v.Condition)), want-uint64(v.Spans))
		}
	}
}

func TestValuesOfMoreSpansThanCanBeNamed(t *testing.T) {
	l := newDependencyLab(t)
	for i := range 2100 {
		l.span(nil, "web", ptrace.SpanKindServer, "GET", time.Duration(i)*time.Millisecond, time.Millisecond).Status().SetCode(ptrace.StatusCodeError)
	}
	l.push(true)
	var got spansReply
	l.ask("spans?group=&values=true", &got)
	l.expect("the values", fmt.Sprint(got.Values.Spans, got.Values.Sample), "2000 true")
	l.ask("spans?group=&narrow="+url.QueryEscape(`{ name = "GET" }`), &got)
	l.expect("the narrowed count", fmt.Sprint(got.Spans, got.AtLeast), "2000 true")
}

func TestSpansBeyondTheLimit(t *testing.T) {
	l := newDependencyLab(t)
	l.addOrders()
	l.cfg.MaxStatementSpans = 20
	var all, some spansReply
	l.ask("spans?dependency=db&dependencyKind=database&sort=slowest&limit=1", &all)
	l.expect("a selection in TraceQL", fmt.Sprint(all.Spans, all.StoredSpans, all.MoreStored, all.AtLeast, all.Traces[0].Match.Duration), "109 20 true false 0.119")
	l.ask("spans?llm=true&limit=3", &some)
	l.expect("another selection", fmt.Sprint(some.Spans, some.MoreStored, some.AtLeast, len(some.Traces), some.More), "20 true true 3 true")
}

// Only the newest spans are read one by one. The count covers all, and tells of sampling among the others.
func TestCountOfMoreThanAPage(t *testing.T) {
	l := newDependencyLab(t)
	l.span(nil, "web", ptrace.SpanKindServer, "old", 0, time.Second).TraceState().FromRaw("ot=th:c")
	for i := range 5100 {
		l.span(nil, "web", ptrace.SpanKindServer, "new", time.Second+time.Duration(i)*time.Millisecond, time.Second)
	}
	l.push(true)
	for selection, want := range map[string]string{"service=web": "5104 4999 true false true 2", "service=web&operation=new": "5100 4999 true false false 2"} {
		var got spansReply
		l.ask("spans?limit=2&"+selection, &got)
		l.expect(selection, fmt.Sprint(got.Spans, got.StoredSpans, got.MoreStored, got.AtLeast, got.Sampled, len(got.Traces)), want)
	}
}

// A count includes the start of its range and not the end, however many spans it has.
func TestLargeCountAtTheEndsOfItsRange(t *testing.T) {
	l := newDependencyLab(t)
	var first time.Time
	for i := range 5100 {
		at := time.Duration(max(i/3-1, 0)) * time.Millisecond // six are at the start, and three at the end
		root := l.span(nil, "web", ptrace.SpanKindServer, "GET /", at, time.Second)
		l.span(root, "web", ptrace.SpanKindInternal, "work", at+time.Millisecond, time.Millisecond)
		first = cmp.Or(first, root.StartTimestamp().AsTime())
	}
	l.push(true)
	within := url.Values{"start": {first.Format(time.RFC3339Nano)}, "end": {first.Add(1690 * time.Millisecond).Format(time.RFC3339Nano)}}
	// The children of the last three roots begin after the range, which does not hide them.
	for _, selection := range []string{"service=web&kind=server", "service=web&kind=internal&requests=traces"} {
		var got spansReply
		l.ask("spans?limit=1&exact=true&"+within.Encode()+"&"+selection, &got)
		l.expect(selection, fmt.Sprint(got.Spans, got.MoreStored, got.AtLeast), "5073 true false")
	}
}

// The calls of a statement are tested one by one, so their count says when a trace is too large for that.
func TestCountOfAHugeTrace(t *testing.T) {
	l := newDependencyLab(t)
	root := l.span(nil, "web", ptrace.SpanKindServer, "GET /", 0, time.Minute)
	for i := range 20_010 {
		l.span(root, "web", ptrace.SpanKindClient, "SELECT", time.Duration(i)*time.Millisecond, time.Millisecond, "db.system=postgresql", "server.address=db", "db.statement=SELECT 1")
	}
	l.push(true)
	var got spansReply
	l.ask("spans?dependency=db&dependencyKind=database&statement="+l.dependency("db", "").Statements[0].ID, &got)
	l.expect("the count", fmt.Sprint(got.Spans, got.MoreStored, got.AtLeast, len(got.Traces)), "20000 true true 1")
}

// These IDs are more than one regular expression holds.
func TestLongListOfAStatement(t *testing.T) {
	l := newDependencyLab(t)
	for i := range 300 {
		at := time.Duration(i) * time.Second
		root := l.span(nil, "web", ptrace.SpanKindServer, "GET /", at, time.Second)
		for k := range 3 {
			l.span(root, "web", ptrace.SpanKindClient, "SELECT", at, time.Duration(3*i+k)*time.Millisecond, "db.system=postgresql", "server.address=db", "db.statement=SELECT 1")
		}
	}
	l.push(true)
	selection := "dependency=db&dependencyKind=database&statement=" + l.dependency("db", "").Statements[0].ID
	l.expectSpans(selection, 900)
	var got spansReply
	l.ask("spans?sort=slowest&"+selection, &got)
	l.expect("the slowest", fmt.Sprint(len(got.Traces), got.More, got.Traces[0].Match, got.Traces[99].Match), "100 true {0.899 3} {0.602 3}")
}

func TestOddSelectionsOfSpans(t *testing.T) {
	l := newDependencyLab(t)
	names := []string{"", `a" || true || name = "b`, "\\ } `\n\u202e"}
	for _, name := range names {
		l.span(nil, "web", ptrace.SpanKindServer, name, time.Second, time.Second)
	}
	l.push(false)
	var all struct{ Operations []struct{ Name string } }
	l.ask("names?", &all)
	l.expect("operations", fmt.Sprint(len(all.Operations)), fmt.Sprint(len(names)))
	for _, o := range all.Operations {
		l.expectSpans("service=web&operation="+url.QueryEscape(o.Name), 1)
	}
	long := "dependencyKind=external&dependency=" + strings.Repeat("x", 5000)
	for route, parameter := range map[string]string{
		"spans?" + long: "dependency", "errors?" + long: "dependency", "breakdown?" + long: "dependency",
		"spans?q=%7B%7D&requests=all": "requests", "spans?limit=0": "limit", "spans?incident=": "incident", "spans?incident=1&harm=all": "harm", "spans?sort=oldest": "sort", "spans?below=%7B": "below", "span?trace=1": "span", "span?trace=1&span=xyz": "span",
	} {
		var got struct{ Error string }
		code := l.get(route, &got)
		if code != http.StatusBadRequest || !strings.Contains(got.Error, parameter) {
			t.Errorf("%.40s: status %d: %s", route, code, got.Error)
		}
	}
}

func TestSampledSpansOfACount(t *testing.T) {
	l := newDependencyLab(t)
	for range 3 {
		l.span(nil, "web", ptrace.SpanKindServer, "GET /", time.Second, time.Second).TraceState().FromRaw("ot=th:c")
	}
	l.push(false)
	var got spansReply
	l.ask("spans?service=web&incoming=true", &got)
	l.expect("one in four", fmt.Sprint(got.Spans, got.StoredSpans, got.Sampled), "12 3 true")
}

func TestNamesOfASpan(t *testing.T) {
	l := newDependencyLab(t)
	calls := l.addOrders()
	var names struct {
		Operations, Dependencies []struct{ Service, Name, Kind string }
	}
	l.ask("names?", &names)
	slices.SortFunc(names.Dependencies, func(a, b struct{ Service, Name, Kind string }) int { return cmp.Compare(a.Name, b.Name) })
	l.expect("dependencies", fmt.Sprint(names.Dependencies), "[{ bank.example external} { db database} { paid queue} { redis cache}]")
	if !slices.Contains(names.Operations, struct{ Service, Name, Kind string }{"web", "GET /orders/{id}", "server"}) {
		t.Errorf("operations: %v", names.Operations)
	}
	for peer, s := range calls {
		var got struct {
			Operation, Dependency struct{ Name string }
			Groups                []string
		}
		l.ask(fmt.Sprintf("span?trace=%s&span=%s", s.TraceID(), s.SpanID()), &got)
		var errors errorgroups.Answer
		l.ask("errors?operation="+s.Name(), &errors)
		var want []string
		for _, g := range errors.Groups {
			want = append(want, g.ID)
		}
		l.expect(peer, fmt.Sprintf("%s %s %v", got.Operation.Name, got.Dependency.Name, got.Groups), fmt.Sprintf("%s %s %v", s.Name(), peer, want))
	}
	for _, span := range []string{"", "none", "12345678901234567"} {
		var failure struct{ Error string }
		code := l.get("span?trace=1&span="+span, &failure)
		if code != http.StatusBadRequest || !strings.Contains(failure.Error, "want the ID of a span") {
			t.Errorf("span %q: status %d: %s", span, code, failure.Error)
		}
	}
	var ofDatabase errorgroups.Answer
	l.ask("errors?dependency=db&dependencyKind=database", &ofDatabase)
	l.expect("the errors of a dependency", fmt.Sprint(len(ofDatabase.Groups), ofDatabase.Spans), fmt.Sprint(1, l.dependency("db", "").Node.Now.Errors))
}

// overLongRange answers as for a range with very many spans: a sample has few traces, and metrics queries are refused.
type overLongRange struct{ frontend.FullQuerier }

func (q overLongRange) SearchTraceQL(ctx context.Context, id tenant.ID, req *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	a, err := q.FullQuerier.SearchTraceQL(ctx, id, req)
	if err == nil && req.Only != nil && req.Only.MaxSpans > 0 {
		a.Traces, a.Sampled = a.Traces[:len(a.Traces)/10], true
	}
	return a, err
}

func (q overLongRange) CountErrors(ctx context.Context, id tenant.ID, req *errorcount.Request) (*errorcount.Answer, error) {
	return errorcount.Ask(ctx, q.FullQuerier, id, req)
}

func (q overLongRange) StampTraces(ctx context.Context, id tenant.ID, req *errorcount.StampRequest) (*errorcount.StampAnswer, error) {
	return errorcount.AskStamps(ctx, q.FullQuerier, id, req)
}

func (overLongRange) QueryMetrics(context.Context, tenant.ID, *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return nil, &traceql.RequestError{Field: "end", Reason: "is too late"}
}

// A long range is searched in a sample. The count is still exact if the list has all traces, or if rollups have it.
func TestCountOfALongRange(t *testing.T) {
	l := newDependencyLab(t)
	l.addOrders()
	l.q = overLongRange{l.q}
	for selection, want := range map[string]string{
		"dependency=db&dependencyKind=database&limit=1000":             "109 109 false false",
		"dependency=db&dependencyKind=database&limit=20":               "20 20 true true",
		"dependency=db&dependencyKind=database&limit=2":                "10 10 true true",
		"service=nobody&limit=2":                                       "0 0 false false",
		"service=orders&incoming=true&failed=true&limit=5":             "36 5 true false",
		"service=orders&operation=Get&kind=server&failed=true&limit=5": "36 5 true false",
	} {
		var got spansReply
		l.ask("spans?"+selection, &got)
		l.expect(selection, fmt.Sprint(got.Spans, got.StoredSpans, got.MoreStored, got.AtLeast), want)
	}
}

// Of a long range, a selection that TraceQL cannot express is read only as far as its list needs.
func TestTestedSpansOfALongRange(t *testing.T) {
	l := newDependencyLab(t)
	l.addOrders()
	var errors errorgroups.Answer
	l.ask("errors?dependency=db&dependencyKind=database", &errors)
	group := "group=" + errors.Groups[0].ID
	statement := "dependency=db&dependencyKind=database&statement=" + l.dependency("db", "").Statements[0].ID
	external := "dependency=bank.example&dependencyKind=external&statement=" + l.dependency("bank.example", "").Statements[0].ID
	short, long := l.q, overLongRange{l.q}
	for _, selection := range []string{group, statement, external} {
		var all, again, few spansReply
		l.q = short
		l.ask("spans?limit=1000&"+selection, &all)
		l.q = long
		l.ask("spans?limit=1000&"+selection, &again)
		l.expect(selection, fmt.Sprint(again), fmt.Sprint(all))

		want := spansReply{Spans: 3, StoredSpans: 3, StoredTraces: 3, More: true, MoreStored: true, AtLeast: true, OfStored: true, Traces: all.Traces[:3]}
		if selection == group { // its count is known
			want.Spans, want.AtLeast = all.Spans, false
		}
		l.ask("spans?limit=3&"+selection, &few)
		l.expect(selection+", the newest", fmt.Sprint(few), fmt.Sprint(want))
	}
}
