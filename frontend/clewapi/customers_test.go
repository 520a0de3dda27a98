package clewapi

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/affected"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

// defaultOptions have the default limits, which name the attributes of customers.
func defaultOptions(t testing.TB) frontend.Options {
	source, err := limits.New(limits.DefaultConfig(), limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return frontend.Options{Multitenancy: true, Limits: source}
}

// naming returns a span with one more attribute.
func naming(s spans.Span, key string, value any) spans.Span {
	s.Attributes = maps.Clone(s.Attributes)
	if s.Attributes == nil {
		s.Attributes = spans.Attributes{}
	}
	s.Attributes[key] = value
	return s
}

// countsOf returns the requests and failures of each customer, and of the requests without one.
func countsOf(got customersAnswer) (lines []string) {
	for _, c := range got.Customers {
		lines = append(lines, fmt.Sprintf("%s %d/%d", c.Name, c.Requests, *c.Failures))
	}
	if c := got.Unnamed; c != nil {
		lines = append(lines, fmt.Sprintf("none %d/%d", c.Requests, *c.Failures))
	}
	return lines
}

// cartRequest is what is true of a request to the service cart.
type cartRequest struct {
	customer, operation string
	failed              bool
	weight              uint64
	took                time.Duration
}

// drawCarts stores traces in which web calls cart once or twice, and returns the requests of cart in the lab's ten
// minutes. Any spans of a trace may name its customer, or none. They lie in two blocks and the ingester, some twice.
func drawCarts(l *rolesLab, traces int) (requests []cartRequest) {
	rng := rand.New(rand.NewPCG(testseed.New(l), 0))
	pushes := []*spans.Batch{spans.New(), spans.New(), spans.New()}
	for n := range traces {
		number, weight := rng.IntN(1+rng.IntN(40)), []uint64{1, 1, 1, 2, 4}[rng.IntN(5)]
		forms := []any{number, fmt.Sprint(number), []any{fmt.Sprint(number)}}
		start := comparedStart.Add(time.Duration(rng.IntN(680)-50) * time.Second)
		usual, customer, lastID := rng.IntN(3), "", uint64(0)
		add := func(s spans.Span, parent uint64, after, took time.Duration) uint64 {
			if chance := rng.IntN(8); chance < 2 {
				s, customer = naming(s, "customer.id", forms[rng.IntN(3)]), fmt.Sprint(number)
			} else if chance == 2 {
				s = naming(s, "customer.id", "")
			}
			lastID++
			s.Trace, s.ID, s.Parent, s.Start, s.Duration = spans.TraceID(uint64(n+1)), spans.ID(lastID), spans.ID(parent), start.Add(after), took
			if weight > 1 {
				s.TraceState = fmt.Sprintf("ot=th:%x", 16-16/weight)
			}
			pushes[[]int{usual, usual, usual, rng.IntN(3)}[rng.IntN(4)]].Add(s)
			if rng.IntN(10) == 0 {
				pushes[rng.IntN(3)].Add(s)
			}
			return lastID
		}
		root := add(answering(served("web", "/shop"), 200), 0, 0, time.Minute)
		add(spans.Span{Service: "web", Namespace: "shop", Name: "log in", Kind: internalKind}, root, 0, time.Millisecond)
		first := len(requests)
		for range 1 + rng.IntN(2) {
			path, code := []string{"/list", "/list", "/add", "/healthz"}[rng.IntN(4)], []int{200, 200, 200, 404, 500}[rng.IntN(5)]
			after, took := time.Duration(rng.IntN(40))*time.Second, time.Duration(1e6*math.Exp(8*rng.Float64()))
			request := answering(served("cart", path), code)
			request.Status = spans.ErrorIf(code != 200 && rng.IntN(2) == 0) // the code decides
			call := add(answering(calling("web", "cart"), code), root, after, took)
			add(spans.Span{Service: "cart", Namespace: "shop", Name: "render", Kind: internalKind}, add(request, call, after, took), after, took/2)
			if at := start.Add(after).Sub(comparedStart); path != "/healthz" && at >= 0 && at < 10*time.Minute {
				requests = append(requests, cartRequest{operation: request.Name, failed: code == 500, weight: weight, took: took})
			}
		}
		for i := range requests[first:] {
			requests[first+i].customer = customer
		}
	}
	for i, push := range pushes {
		l.PushOTLP("shop", push.OTLP(), i < 2)
	}
	return requests
}

// bruteFigures returns the smallest duration that 95 % of some requests do not exceed, beside their counts.
func bruteFigures(all []cartRequest) (requests, failures uint64, p95 float64) {
	for _, r := range all {
		if requests += r.weight; r.failed {
			failures += r.weight
		}
	}
	var within uint64
	for _, r := range slices.SortedFunc(slices.Values(all), func(a, b cartRequest) int { return cmp.Compare(a.took, b.took) }) {
		if within += r.weight; 100*within >= 95*requests {
			return requests, failures, r.took.Seconds()
		}
	}
	return 0, 0, 0
}

func TestCustomersOracle(t *testing.T) {
	l := newRolesLab(t)
	all := drawCarts(l, effort.Size(t, 600, 3000))
	page := l.page("cart")
	for _, operation := range []string{"", "GET /list", "GET /add"} {
		params, row := []string{"service", "cart"}, page.Services[0]
		for _, o := range page.Operations {
			if o.Name == operation {
				params, row = append(params, "operation", operation), o
			}
		}
		truth := map[string][]cartRequest{}
		for _, r := range all {
			if operation == "" || r.operation == operation {
				truth[r.customer] = append(truth[r.customer], r)
			}
		}
		got := askRoles[customersAnswer](l, "customers", params...)
		var requests, failures uint64
		for i, c := range append(got.Customers, *got.Unnamed) {
			n, failed, p95 := bruteFigures(truth[c.Name])
			if c.Requests != n || *c.Failures != failed || math.Abs(*c.P95-p95) > 0.011*p95 {
				t.Errorf("%q of %q: %d requests, %d failures, p95 %v; want %d, %d, %v", c.Name, operation, c.Requests, *c.Failures, *c.P95, n, failed, p95)
			}
			if i%10 == 0 || c.Name == "" {
				l.want("the link of "+c.Name, askRoles[spansAnswer](l, "spans", "q", got.Query+" | "+c.Filter).Spans, fmt.Sprint(n))
				l.want("that of its failures", askRoles[spansAnswer](l, "spans", "q", got.FailedQuery+" | "+c.Filter).Spans, fmt.Sprint(failed))
			}
			requests += n
			failures += failed
		}
		l.want("the customers of "+operation, len(got.Customers)+1, fmt.Sprint(len(truth)))
		l.want("their total", []any{got.Total.Requests, *got.Total.Failures}, fmt.Sprint([]any{requests, failures}))
		l.want("the service's page", []any{row.Now.Calls, row.Now.Errors}, fmt.Sprint([]any{requests, failures}))
		l.want("its time and stored requests", []any{got.Start, got.End, got.EstimatedFrom}, fmt.Sprint([]any{page.Start, page.End, row.Now.Stored.Calls}))
	}
}

func TestCutListOfCustomersHasTheHighest(t *testing.T) {
	l := newRolesLab(t)
	drawCarts(l, 200)
	whole := askRoles[customersAnswer](l, "customers", "service", "cart")
	l.lacks = fmt.Sprintf("only 5 of %d customers are listed", len(whole.Customers))
	for order, figure := range map[string]func(affected.Customer) float64{
		"requests": func(c affected.Customer) float64 { return float64(c.Requests) },
		"failures": func(c affected.Customer) float64 { return float64(*c.Failures) },
		"p95":      func(c affected.Customer) float64 { return *c.P95 },
	} {
		got := askRoles[customersAnswer](l, "customers", "service", "cart", "limit", "5", "sort", order)
		slices.SortFunc(whole.Customers, func(a, b affected.Customer) int { return cmp.Compare(figure(b), figure(a)) })
		for i, c := range got.Customers {
			l.want(fmt.Sprint(order, " ", i), figure(c), fmt.Sprint(figure(whole.Customers[i])))
		}
		l.want("what is left out", []any{got.Omitted, got.Total.Requests, got.Unnamed.Requests}, fmt.Sprint([]any{len(whole.Customers) - 5, whole.Total.Requests, whole.Unnamed.Requests}))
	}
}

// A worker handles the jobs of several customers in one trace.
func TestRequestBelongsToTheNearestCustomer(t *testing.T) {
	l := newRolesLab(t)
	work, request := spans.Span{Service: "worker", Name: "work"}, answering(served("cart", "/list"), 200)
	for i, s := range []struct {
		parent   uint64
		span     spans.Span
		customer any
	}{
		{0, work, nil},
		{1, work, "above"}, {2, request, nil}, {3, work, "overruled"}, {2, request, "own"},
		{1, request, nil}, {6, work, "below"},
		{1, work, nil}, {8, request, nil}, {8, work, "beside"},
		{1, request, []any{"both", "own"}},
	} {
		if s.customer != nil {
			s.span = naming(s.span, "customer.id", s.customer)
		}
		s.span.Trace, s.span.ID, s.span.Parent, s.span.Start = spans.TraceID(1), spans.ID(uint64(i+1)), spans.ID(s.parent), comparedStart.Add(time.Duration(i)*time.Second)
		l.Next.Add(s.span)
	}
	l.Push("shop", true)
	got := askRoles[customersAnswer](l, "customers", "service", "cart")
	l.want("the customers", slices.Sorted(slices.Values(countsOf(got))), "[above 1/0 below 1/0 beside 1/0 both 1/0 own 2/0]")
	l.want("the requests", got.Total.Requests, "5")
}

func TestAttributeThatNamesCustomers(t *testing.T) {
	l := newRolesLab(t)
	for i := range 6 {
		web := naming(served("web", "/"), "user.id", fmt.Sprint("u", i%2))
		if i < 2 {
			web = naming(web, "tenant.id", "firm")
		}
		l.chain(i, false, naming(web, "plan", "gold"), served("cart", []string{"/add", "/list"}[min(i/3, 1)]))
	}
	l.chain(9, false, served("lonely", "/"))
	l.Push("shop", true)
	for params, want := range map[string]string{
		"service,cart":                     "user.id [tenant.id user.id] [u0 3/0 u1 3/0]",
		"service,cart,operation,GET /add":  "tenant.id [tenant.id user.id] [firm 2/0 none 1/0]",
		"service,cart,attribute,tenant.id": "tenant.id [tenant.id user.id] [firm 2/0 none 4/0]",
		"service,cart,attribute,span.plan": "plan [tenant.id user.id] [gold 6/0]",
		"service,lonely":                   " [] [none 1/0]",
		"service,absent":                   " [] []",
	} {
		got := askRoles[customersAnswer](l, "customers", strings.Split(params, ",")...)
		l.want(params, fmt.Sprintf("%s %v %v", got.Attribute, got.Attributes, countsOf(got)), want)
	}
	for query, want := range map[string]string{
		"": "give either a service", "service=cart&slo=x": "give either a service", "service=cart&sort=name": "want requests, failures or p95",
		"service=cart&limit=100001": "from 1 to 100000", "slo=x": "no such SLO", "incident=x": "not an incidentId",
	} {
		if w := ft.Get(l.api, "/api/clew/customers?"+query, l.headers...); w.Code/100 != 4 || !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s: %d %s", query, w.Code, w.Body)
		}
	}
	told := l.askTool(defaultOptions(t).Limits, "get-customers", map[string]string{"service": "cart", "end": fmt.Sprint(comparedStart.Unix() + 600)})
	if want := `{"name":"u0","requests":3,"failures":0,"p95":0.0`; !strings.Contains(told, want) {
		t.Errorf("the tool lacks %s: %s", want, told)
	}
}

// Only the gateway names the customers, and it runs in another namespace than cart.
func TestCustomersFollowRestrictionsAndDeletions(t *testing.T) {
	l := newRolesLab(t)
	for i, customer := range []string{"ann", "ann", "bob"} {
		gateway := naming(served("gateway", "/"), "customer.id", customer)
		gateway.Namespace = "edge"
		l.chain(i, i == 0, gateway, served("cart", "/list"))
	}
	l.Push("shop", true)
	listed := func() []string { return countsOf(askRoles[customersAnswer](l, "customers", "service", "cart")) }
	for namespaces, want := range map[string]string{"shop,edge": "[ann 2/1 bob 1/0]", "shop": "[none 3/1]"} {
		l.headers = []string{tenant.Header, "shop", tenant.NamespacesHeader, namespaces}
		l.want(namespaces, listed(), want)
	}
	l.headers = []string{tenant.Header, "bank"}
	l.want("another tenant", listed(), "[]")
	l.headers = []string{tenant.Header, "shop"}
	l.want("before the deletions", listed(), "[ann 2/1 bob 1/0]")
	manifests, err := manifest.Open(l.Blocks.Store(), manifest.Options{Cluster: "test"})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		deletion manifest.AddTombstone
		want     string
	}{
		{manifest.AddTombstone{ID: ulid.Make(), Traces: []trace.ID{spans.TraceID(5)}}, "[ann 2/1]"},
		{manifest.AddTombstone{ID: ulid.Make(), Attribute: "span.customer.id", StartedBefore: math.MaxInt64}, "[none 2/1]"},
	} {
		if _, err := manifests.AddTombstone(t.Context(), "shop", c.deletion); err != nil {
			t.Fatal(err)
		}
		if _, err := l.Blocks.Since(t.Context(), "shop", time.Now()); err != nil {
			t.Fatal(err)
		}
		l.want("after a deletion", listed(), c.want)
	}
}

// An SLO counts spans by their status unless it counts requests, and has its own threshold, environment and time.
func TestCustomersOfAnObjective(t *testing.T) {
	l := newRolesLab(t)
	for i, code := range []int{200, 404, 404, 500, 500, 500} {
		request := answering(served("cart", []string{"/list", "/healthz"}[i/5]), code)
		request.Status = spans.ErrorIf(code == 404)
		request.Duration = time.Duration(6-i) * time.Second
		request.Resource = spans.Attributes{"deployment.environment.name": map[bool]string{false: "production", true: "staging"}[i == 4]}
		l.chain(i, false, naming(served("web", "/"), "customer.id", "ann"), request)
	}
	l.Push("shop", true)
	for want, o := range map[string]affected.Objective{
		"[ann 6/2]": {Condition: "kind = server"},
		"[ann 1/0]": {Condition: `name = "GET /healthz"`},
		"[ann 5/2]": {Requests: true},
		"[ann 4/1]": {Requests: true, Environment: "production"},
		"[ann 6/3]": {FasterThan: 5 * time.Second},
		"[ann 6/1]": {FasterThan: 6 * time.Second, IgnoreErrors: true},
		"[ann 5/4]": {FasterThan: 5 * time.Second, Requests: true},
		"[ann 5/0]": {FasterThan: 6*time.Second + 1, Requests: true, IgnoreErrors: true},
	} {
		o.Service, o.Start, o.End = "cart", comparedStart, comparedStart.Add(time.Hour)
		find := func(context.Context, tenant.ID, string) (*affected.Objective, error) { return &o, nil }
		l.api = NewWithRecord(nil, find, frontend.DefaultConfig(), l.Querier, defaultOptions(t))
		got := askRoles[customersAnswer](l, "customers", "slo", "Cart", "start", "", "end", "", "environment", "staging")
		l.want(fmt.Sprint(o), countsOf(got), want)
		l.want("its link", askRoles[spansAnswer](l, "spans", "q", got.Query+" | "+got.Customers[0].Filter).Spans, fmt.Sprint(got.Total.Requests))
		l.want("that of its bad calls", askRoles[spansAnswer](l, "spans", "q", got.FailedQuery+" | "+got.Customers[0].Filter).Spans, fmt.Sprint(*got.Total.Failures))
	}
}

// The counts of all customers are many times as large as the memory of the query.
func TestManyCustomersInLittleMemory(t *testing.T) {
	l, customers := newRolesLab(t), effort.Rounds(t, 40_000, 100_000, 3_000_000)
	for n := range customers + 30 {
		name := fmt.Sprint("firm-", n)
		if n >= customers {
			name = fmt.Sprint("firm-", n%3)
		}
		l.Next.Join(spans.Span{Trace: spans.TraceID(uint64(n + 1)), ID: spans.ID(1), Service: "cart", Name: "list", Kind: serverKind,
			Start: comparedStart.Add(time.Duration(n%600) * time.Second), Duration: time.Second, Attributes: spans.Attributes{"customer.id": name}})
		if n%100_000 == 99_999 {
			l.AddBlock("shop", 4096)
		}
	}
	l.AddBlock("shop", 4096)
	cfg := querier.DefaultConfig()
	cfg.MaxMemoryBytes = effort.Rounds[setting.Bytes](t, 8<<20, 8<<20, 128<<20)
	l.api = New(frontend.DefaultConfig(), l.NewQuerier(cfg, querier.Options{}), defaultOptions(t))
	l.lacks = "customers are listed"
	got := askRoles[customersAnswer](l, "customers", "service", "cart", "limit", "100000")
	l.want("the first", countsOf(got)[:3], "[firm-0 11/0 firm-1 11/0 firm-2 11/0]")
	l.want("all", []any{len(got.Customers) + got.Omitted, got.Total.Requests}, fmt.Sprint([]any{customers, customers + 30}))
}
