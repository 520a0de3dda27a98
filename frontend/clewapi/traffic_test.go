package clewapi

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/differences"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/figure"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// The calls of a site are in the half hour after comparedStart.
const siteSeconds = 1800

// siteCall is a trace of two spans: a client span of the service web, and the server span of its callee.
type siteCall struct {
	second                   int
	service, namespace, name string
	took                     time.Duration
	status, clientStatus     ptrace.StatusCode
	oneIn                    int // the weight: 0 or a power of two up to 16
	attributes               map[string]any
	url                      string // if set, the client span has it, and there is no server span
}

// site serves the API over a real querier, and records the requests for rollups.
type site struct {
	*querier.Querier
	t        *testing.T
	api      http.Handler
	mu       sync.Mutex // guards requests while a page is read
	requests []rollups.Request
}

func (s *site) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	s.mu.Lock()
	s.requests = append(s.requests, *r)
	s.mu.Unlock()
	if r.By&rollups.ByName != 0 {
		s.t.Errorf("a page asks for exact span names: %+v", r)
	}
	return s.Querier.Rollups(ctx, id, r)
}

func siteTraceID(i int) (id pcommon.TraceID) {
	binary.BigEndian.PutUint32(id[:], uint32(i+1))
	return id
}

func newSite(t *testing.T, calls []siteCall) *site {
	batch := spans.New()
	for i, c := range calls {
		span := func(service, namespace string, kind ptrace.SpanKind, status ptrace.StatusCode) ptrace.Span {
			s := spans.Span{Trace: siteTraceID(i), ID: [8]byte{byte(kind)}, Service: service, Name: cmp.Or(c.name, "charge"), Kind: kind, Status: status,
				Start: comparedStart.Add(time.Duration(c.second)*time.Second + time.Millisecond), Duration: cmp.Or(c.took, 5*time.Millisecond)}
			if namespace != "" {
				s.Resource = spans.Attributes{"service.namespace": namespace}
			}
			if c.oneIn > 0 {
				s.TraceState = fmt.Sprintf("ot=th:%x", 16-16/c.oneIn)
			}
			return batch.Join(s)
		}
		client := span("web", "front", ptrace.SpanKindClient, c.clientStatus)
		if c.url != "" {
			client.Attributes().PutStr("url.full", c.url)
			continue
		}
		server := span(cmp.Or(c.service, "pay"), c.namespace, ptrace.SpanKindServer, c.status)
		server.SetParentSpanID(client.SpanID())
		spans.Put(server.Attributes(), c.attributes)
	}
	s := &site{Querier: lab.QuerierOver(t, querier.DefaultConfig(), lab.SetOf(t, batch, comparedStart)), t: t}
	s.api = New(frontend.DefaultConfig(), s, frontend.Options{MaxMetricsRange: querier.DefaultConfig().MaxMetricsRange})
	return s
}

// askSite requests a route for the time of the site's calls. params are pairs of a name and a value.
func askSite[A any](s *site, route string, params ...string) (got A) {
	s.t.Helper()
	v := url.Values{"start": {fmt.Sprint(comparedStart.Unix())}, "end": {fmt.Sprint(comparedStart.Unix() + siteSeconds)}}
	for pair := range slices.Chunk(params, 2) {
		v.Set(pair[0], pair[1])
	}
	w := ft.Get(s.api, "/api/clew/"+route+"?"+v.Encode())
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != http.StatusOK || strings.Contains(w.Body.String(), `"incomplete"`) {
		s.t.Fatalf("%s %v: %d %.2000s: %v", route, params, w.Code, w.Body, err)
	}
	return got
}

// count returns the number of stored spans that a TraceQL spanset finds.
func (s *site) count(spans string) (n int) {
	s.t.Helper()
	q, err := traceql.Parse(spans + " | count_over_time()")
	if err != nil {
		s.t.Fatal(err)
	}
	start := uint64(comparedStart.UnixNano())
	a, err := s.QueryMetrics(s.t.Context(), tenant.Single, &traceql.MetricsRequest{Query: q, Start: start, End: start + siteSeconds*1e9, Instant: true})
	if err != nil {
		s.t.Fatal(err)
	}
	for _, series := range a.Series {
		n += int(series.Points[0].Value)
	}
	return n
}

// pay returns the figures of the service pay on every page that shows them.
func (s *site) pay(params ...string) map[string]servicemap.Figures {
	s.t.Helper()
	own := append([]string{"service", "pay"}, params...)
	pages := map[string]servicemap.Figures{
		"service":  askSite[servicesAnswer](s, "services", own...).Services[0].Now,
		"versions": askSite[versionsAnswer](s, "versions", own...).Versions[0].Figures,
	}
	for _, row := range askSite[servicesAnswer](s, "services", params...).Services {
		if row.Name == "pay" {
			pages["services"] = row.Now
		}
	}
	for _, n := range askSite[graphAnswer](s, "graph", params...).Nodes {
		if n.Name == "pay" {
			pages["map"] = n.Now
		}
	}
	if len(pages) != 4 {
		s.t.Fatalf("pay is only on these pages: %v", pages)
	}
	return pages
}

func (s *site) onlyFinding() *findings.Finding {
	s.t.Helper()
	all := askSite[findingsAnswer](s, "findings").Findings
	if len(all) != 1 {
		text, _ := json.Marshal(all)
		s.t.Fatalf("want one finding: %.3000s", text)
	}
	return all[0]
}

func TestPagesAgreeOnErrors(t *testing.T) {
	const newer, older = "http.response.status_code", "http.status_code"
	failures := []siteCall{
		{status: ptrace.StatusCodeError},
		{attributes: map[string]any{newer: 503}},
		{attributes: map[string]any{newer: "500"}},
		{attributes: map[string]any{older: 599}},
		{attributes: map[string]any{older: "502"}},
		{status: ptrace.StatusCodeOk, attributes: map[string]any{newer: 504.0}},
	}
	successes := []siteCall{
		{clientStatus: ptrace.StatusCodeError, attributes: map[string]any{newer: 404}},
		{status: ptrace.StatusCodeError, attributes: map[string]any{newer: 409}},
		{attributes: map[string]any{newer: 200, older: 500}},
		{attributes: map[string]any{newer: 600}},
		{attributes: map[string]any{older: "5000"}},
	}
	var calls []siteCall
	for second := range siteSeconds {
		c := successes[second%len(successes)]
		if second >= 1500 {
			c = failures[second%len(failures)]
		}
		c.second = second
		calls = append(calls, c)
	}
	s := newSite(t, calls)
	for page, f := range s.pay() {
		if f.Calls != siteSeconds || f.Errors != 300 || f.Refused != 600 || f.HTTPErrors != 250 || f.Rate != 1 || f.Stored != nil {
			t.Errorf("%s: %+v, want 300 errors in 1800 calls", page, f)
		}
	}
	if edge := askSite[graphAnswer](s, "graph").Edges[0]; edge.Now.Errors != 600 || edge.Now.Refused != 300 {
		t.Errorf("the edge lacks the errors of one end: %+v", edge)
	}
	if got := askSite[totalsAnswer](s, "totals", "service", "pay"); got.Errors != 300 || got.HTTPErrors != 250 || got.SampledSpans != 0 {
		t.Errorf("totals: %+v", got)
	}
	errors := askSite[errorsAnswer](s, "errors", "service", "pay")
	if errors.Spans != 300 || len(errors.Groups) != len(failures) || errors.EstimatedSpans != 0 {
		t.Errorf("%d spans in %d groups", errors.Spans, len(errors.Groups))
	}
	for _, g := range errors.Groups {
		if n := s.count(g.Query); n != 50 || g.Count != 50 {
			t.Errorf("%q counts %d spans, and %s finds %d", g.Type, g.Count, g.Query, n)
		}
	}
	// Before pay fails, web has marked a fifth of its calls as failed. No baseline excuses that many.
	found := askSite[findingsAnswer](s, "findings").Findings
	if len(found) != 2 || found[1].Now != 0.2 || found[1].Until != found[0].Since {
		text, _ := json.Marshal(found)
		t.Fatalf("want the failures of pay, and those of web before them: %.3000s", text)
	}
	f := found[0]
	if f.Service != "pay" || f.Now != 1 || s.count(f.Selection) != 300 || f.Example == nil || f.Normal == nil {
		t.Fatalf("finding: %+v", f)
	}
	diff := askSite[compareAnswer](s, "compare", "a", siteTraceID(1501).String(), "span", "0200000000000000")
	const neitherFailedNorRefused = 900
	if diff.Typical.Calls != neitherFailedNorRefused || !strings.HasPrefix(diff.Summary, "Only A fails in “charge” of pay: HTTP 503.") {
		t.Errorf("compare: %s %+v", diff.Summary, diff.Typical)
	}
}

// percentile returns the seconds that the share q of some calls do not exceed, by their weights.
func percentile(calls []siteCall, q float64) float64 {
	var took []time.Duration
	for _, c := range calls {
		took = append(took, slices.Repeat([]time.Duration{c.took}, max(c.oneIn, 1))...)
	}
	slices.Sort(took)
	return took[int(math.Ceil(q*float64(len(took))-1e-9))-1].Seconds()
}

func TestPercentilesOnAllPages(t *testing.T) {
	rnd := rand.New(rand.NewPCG(1, 2))
	for name, draw := range map[string]func() (ms float64, oneIn int){
		"narrow":  func() (float64, int) { return 150 + rnd.Float64(), 0 },
		"bimodal": func() (float64, int) { return []float64{3, 3, 3, 1100}[rnd.IntN(4)] * (1 + rnd.Float64()/10), 0 },
		"a long tail, of which the sampler keeps more": func() (float64, int) {
			if ms := 20 * math.Exp(rnd.NormFloat64()); ms > 30 {
				return ms, 2
			}
			return 10 + 20*rnd.Float64(), 8
		},
	} {
		var calls []siteCall
		for second := range siteSeconds {
			ms, oneIn := draw()
			if second >= 1200 {
				ms *= 7
			}
			calls = append(calls, siteCall{second: second, took: time.Duration(ms * 1e6), oneIn: oneIn})
		}
		s := newSite(t, calls)
		check := func(what string, got float64, calls []siteCall, q float64) {
			if want := percentile(calls, q); math.Abs(got/want-1) > 0.02 {
				t.Errorf("%s, %s: quantile %v is %v, want %v", name, what, q, got, want)
			}
		}
		fortnight := []string{"start", fmt.Sprint(comparedStart.Unix() - 14*86400)}
		for _, params := range [][]string{nil, fortnight} {
			s.requests = nil
			pages := s.pay(params...)
			pages["edge"] = askSite[graphAnswer](s, "graph", params...).Edges[0].Now
			for page, f := range pages {
				check(page, f.P50, calls, .5)
				check(page, f.P95, calls, .95)
			}
		}
		for _, r := range s.requests {
			if v := r.View(); r.Percentiles && v.Tier() != rollups.FineHours {
				t.Errorf("a fortnight is read by the minute: %+v", r)
			}
		}
		for i, p95 := range askSite[servicesAnswer](s, "services", "service", "pay").Operations[0].Lines.P95 {
			check("chart", float64(p95), calls[60*i:][:60], .95)
		}
		f := s.onlyFinding()
		q := map[string]float64{"p50": .5, "p95": .95, "p99": .99}[f.Measure]
		check("finding", f.Before, calls[:1200], q)
		check("finding", f.Now, calls[1200:], q)
		check("chart of the finding", *f.Series.Values[len(f.Series.Values)-1], calls[siteSeconds-60:], q)
	}
}

// The sampler keeps all errors and one in 16 of the other calls. 4 % of the calls fail, and from minute 20
// on also half of those of one customer.
func TestPagesWeighSampledSpans(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	var calls []siteCall
	var want, stored servicemap.Stored
	for i := range 10 * siteSeconds {
		customer := []string{"acme", "bolt", "core", "dune"}[rnd.IntN(4)]
		c := siteCall{second: i / 10, oneIn: 16, attributes: map[string]any{"customer": customer}}
		if rnd.Float64() < 0.04 || c.second >= 1200 && customer == "acme" && rnd.IntN(2) == 0 {
			c.status, c.oneIn = ptrace.StatusCodeError, 1
			want.Errors++
		}
		if rnd.IntN(c.oneIn) == 0 {
			calls, want.Calls = append(calls, c), want.Calls+uint64(c.oneIn)
		}
	}
	stored.Calls, stored.Errors = uint64(len(calls)), want.Errors
	s := newSite(t, calls)
	graph := askSite[graphAnswer](s, "graph")
	pages := s.pay()
	pages["edge"] = graph.Edges[0].Now
	for page, f := range pages {
		if f.Calls != want.Calls || f.Errors != want.Errors || f.Stored == nil || *f.Stored != stored {
			t.Errorf("%s: %+v from %+v, want %+v from %+v", page, f, f.Stored, want, stored)
		}
	}
	if all := askSite[servicesAnswer](s, "services"); all.EstimatedFrom != 2*stored.Calls || graph.EstimatedFrom != stored.Calls {
		t.Errorf("estimated from %d spans, and %d calls", all.EstimatedFrom, graph.EstimatedFrom)
	}
	if calm := askSite[servicesAnswer](s, "services", "service", "pay", "start", fmt.Sprint(comparedStart.Unix()+600), "end", fmt.Sprint(comparedStart.Unix()+1200)).Services[0]; calm.Trouble != nil || calm.Change != nil {
		t.Errorf("a service with 4 %% errors: %+v", calm)
	}
	f := s.onlyFinding()
	if math.Abs(f.Before-0.04) > 0.01 || math.Abs(f.Now-0.16) > 0.03 || !strings.Contains(f.Summary, figure.Sprintf("estimates from %d stored spans", f.EstimatedFrom)) ||
		len(f.Causes) != 1 || f.Causes[0].Value != "acme" {
		t.Errorf("finding: %s", f.Summary)
	}
	d := askSite[differencesAnswer](s, "differences", "q", "{ kind = server }", "selection", `{ span.customer = "acme" }`)
	status := d.Attributes[slices.IndexFunc(d.Attributes, func(a differences.Difference) bool { return a.Attribute == "status" })].Values[0]
	if uint64(d.Selected+d.Rest) != want.Calls || uint64(d.Stored.Selected+d.Stored.Rest) != stored.Calls || math.Abs(status.Rest-0.04) > 0.01 {
		t.Errorf("differences: %+v, %+v", d.Differences, status)
	}
	if e := askSite[errorsAnswer](s, "errors"); e.EstimatedSpans != 0 || uint64(e.Groups[0].Count) != want.Errors {
		t.Errorf("errors: %+v", e.Answer)
	}
}

func TestErrorGroupsAreWeighted(t *testing.T) {
	var calls []siteCall
	for second := range 30 {
		calls = append(calls, siteCall{second: second, name: "kept", status: ptrace.StatusCodeError})
		if second < 10 {
			calls = append(calls, siteCall{second: second, name: "sampled", status: ptrace.StatusCodeError, oneIn: 8})
		}
	}
	s := newSite(t, calls)
	e := askSite[errorsAnswer](s, "errors")
	if e.Spans != 40 || uint64(e.EstimatedSpans) != s.pay()["services"].Errors || len(e.Groups) != 2 {
		t.Fatalf("%+v", e.Answer)
	}
	if g := e.Groups[0]; g.Operation != "sampled" || g.Count != 80 || g.StoredCount != 10 || g.Points[0] != 80 || g.Services[0].Count != 80 || g.Operations[0].Count != 80 {
		t.Errorf("%+v", g)
	}
	if g := e.Groups[1]; g.Count != 30 || g.StoredCount != 0 {
		t.Errorf("%+v", g)
	}
}

func TestPagesGroupByOperation(t *testing.T) {
	var calls []siteCall
	for second := range siteSeconds {
		c := siteCall{second: second, name: fmt.Sprintf("GET /orders/%d", 100000+second)}
		if second >= 1500 {
			c.status = ptrace.StatusCodeError
		}
		word := string([]rune{'g' + rune(second%20), 'g' + rune(second/20%20), 'g' + rune(second/400)})
		calls = append(calls, c, siteCall{second: second, service: "users", name: "GET /users/" + word})
	}
	s := newSite(t, calls)
	rows := askSite[servicesAnswer](s, "services", "service", "pay").Operations
	if len(rows) != 1 || rows[0].Now.Calls != siteSeconds {
		t.Fatalf("%d operations", len(rows))
	}
	operation := rows[0].Name
	if got := askSite[operationsAnswer](s, "operations", "service", "pay"); !slices.Equal(got.Operations, []listedOperation{{operation, "server"}}) || got.More {
		t.Errorf("operations: %+v", got)
	}
	for name, want := range map[string]int{operation: 100, "GET /orders/100007": 1, "GET /orders/7": 0} {
		if got := askSite[traceList](s, "search", "service", "pay", "operation", name); len(got.Traces) != want {
			t.Errorf("a search for %s finds %d traces, want %d", name, len(got.Traces), want)
		}
	}
	if f := s.onlyFinding(); f.Operation != operation || s.count(f.Query) != siteSeconds || f.Example == nil || len(f.Causes) > 0 {
		t.Errorf("finding: %+v", f)
	}
	if g := askSite[errorsAnswer](s, "errors").Groups; len(g) != 1 || len(g[0].Operations) != 1 || g[0].Operations[0].Name != operation || s.count(g[0].Query) != 300 {
		t.Errorf("errors: %+v", g)
	}
	diff := askSite[compareAnswer](s, "compare", "a", siteTraceID(2000).String(), "span", "0200000000000000")
	if len(diff.Rows) != 1 || diff.Rows[0].Name != operation || diff.Typical.Calls != 1000 {
		t.Errorf("compare: %+v, %+v", diff.Rows, diff.Typical)
	}

	// No pattern finds IDs that look like words.
	users := askSite[servicesAnswer](s, "services", "service", "users")
	if other := users.Operations[0]; other.Name != rollups.OtherOperations || len(users.Operations) > rollups.KeptOperations+1 || users.Services[0].Now.Calls != siteSeconds {
		t.Errorf("%d operations, the first %q", len(users.Operations), other.Name)
	}
	if got := askSite[operationsAnswer](s, "operations", "service", "users"); !got.More {
		t.Errorf("%d operations, and no more", len(got.Operations))
	}
}

func TestPagesTellNamespacesApart(t *testing.T) {
	var calls []siteCall
	for second := range siteSeconds {
		c := siteCall{second: second, namespace: []string{"eu", "eu", "eu", "us", "us", ""}[second%6]}
		if c.namespace == "us" && second >= 1500 {
			c.status = ptrace.StatusCodeError
		}
		calls = append(calls, c)
	}
	s := newSite(t, calls)
	var got []string
	note := func(name string, namespace *string, f servicemap.Figures) {
		if namespace != nil {
			name += fmt.Sprintf(" in %q", *namespace)
		}
		got = append(got, fmt.Sprintf("%s %d/%d", name, f.Errors, f.Calls))
	}
	check := func(page, want string) {
		t.Helper()
		if slices.Sort(got); strings.Join(got, "; ") != want {
			t.Errorf("%s: %q, want %s", page, got, want)
		}
		got = nil
	}
	for _, row := range askSite[servicesAnswer](s, "services").Services {
		note(row.Name, row.ServiceNamespace, row.Now)
	}
	check("services", `pay in "" 0/300; pay in "eu" 0/900; pay in "us" 100/600; web 0/1800`)
	for _, n := range askSite[graphAnswer](s, "graph", "service", "pay").Nodes {
		note(n.Name+" of "+n.Namespace, n.ServiceNamespace, n.Now)
	}
	check("map", `eu/pay of eu in "eu" 0/900; pay of  in "" 0/300; us/pay of us in "us" 100/600; web of front 0/1800`)
	for _, e := range askSite[graphAnswer](s, "graph", "service", "us/pay").Edges {
		note(e.From+" to "+e.To, nil, e.Now)
	}
	check("edges", "web to us/pay 100/600")
	for _, params := range [][]string{nil, {namespaceParam, "us"}, {namespaceParam, ""}} {
		params = append(params, "service", "pay")
		one := askSite[servicesAnswer](s, "services", params...)
		if f := askSite[versionsAnswer](s, "versions", params...).Versions[0].Figures; f != one.Services[0].Now || one.Operations[0].Now != f ||
			uint64(askSite[errorsAnswer](s, "errors", params...).Spans) != f.Errors {
			t.Errorf("%q: the pages differ from %+v", params, f)
		}
		note(fmt.Sprintf("%d of %q", len(one.Services), one.ServiceNamespaces), nil, one.Services[0].Now)
	}
	check("service", `1 of ["" "eu" "us"] 0/300; 1 of ["" "eu" "us"] 100/1800; 1 of ["" "eu" "us"] 100/600`)
	if found := askSite[traceList](s, "search", "service", "pay", namespaceParam, "", "limit", "1000"); len(found.Traces) != 300 {
		t.Errorf("%d traces without a namespace", len(found.Traces))
	}
	if f := s.onlyFinding(); f.Service != "pay" || *f.ServiceNamespace != "us" || !strings.Contains(f.Title, " to us/pay (") || s.count(f.Query) != 600 {
		t.Errorf("finding: %+v", f)
	}
}

// A finding's queries go into links, and proxies refuse URLs of more than 8 KiB.
func TestFindingAboutAPeerInAURL(t *testing.T) {
	var calls []siteCall
	for second := range siteSeconds {
		c := siteCall{second: second, url: "https://bank.example.com/pay"}
		if second >= 1500 {
			c.clientStatus = ptrace.StatusCodeError
		}
		calls = append(calls, c, siteCall{second: second, url: "https://other.example.com/bank.example.com"})
	}
	s := newSite(t, calls)
	found := askSite[struct{ Findings []findings.Finding }](s, "findings").Findings
	i := slices.IndexFunc(found, func(f findings.Finding) bool { return f.Dependency == "bank.example.com" })
	if i < 0 {
		t.Fatalf("%+v", found)
	}
	if f := found[i]; s.count(f.Query) != siteSeconds || s.count(f.Selection) != 300 || len(url.QueryEscape(f.Query)) > 7<<10 {
		t.Errorf("%d and %d spans, and %d bytes: %s", s.count(f.Query), s.count(f.Selection), len(url.QueryEscape(f.Query)), f.Query)
	}
}
