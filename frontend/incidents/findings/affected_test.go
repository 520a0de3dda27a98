package findings

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/affected"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

func worldOfCustomers(t *testing.T) *world {
	w := newWorld(t)
	w.isEven = true
	w.paging.Customers = []string{"customer.id", "user.id"}
	return w
}

func (w *world) worst(f *Finding) []affected.Customer {
	w.t.Helper()
	reader := affected.Reader{Source: w.querier, Tenant: tenant.Single, Start: time.UnixMilli(f.Since), End: now, OnRead: func(*storage.Completeness) {}}
	list, err := reader.Hit(w.t.Context(), f.Affected, 1000)
	if err != nil {
		w.t.Fatal(err)
	}
	list.AddQueries()
	return list.Customers
}

// Only the proxy in front names the customer, and it names no route. Other requests fail for other reasons, or survive
// the failed call.
func TestCustomersOfFailedRequests(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	lost := map[string]int{}
	w := worldOfCustomers(t)
	w.run(20, 60, func(m, i int) *step {
		customer := fmt.Sprint("firm-", rng.IntN(1+rng.IntN(150)))
		call := query(3).failing(m >= -5 && i%2 == 1, "read only")
		cart := named("POST /cart", server("cart", 5, call))
		switch {
		case i%10 == 0:
			cart = named("GET /cart", server("cart", 5)).failing(m%5 == 0 && i == 10, "no such cart")
		case i%6 != 1 && call.message != "":
			cart.passing()
			lost[customer]++
		}
		return named("ingress", envoy("edge", 1, cart)).passing().with("customer.id", []any{customer})
	})
	f := w.find(true)[0]
	s := f.Affected
	if s.Who() != fmt.Sprint(len(lost), " customers") || s.Where() != "all or nearly all on POST /cart" {
		t.Fatalf("%q, %q, but %d customers have lost a request: %s", s.Who(), s.Where(), len(lost), asJSON(s))
	}
	if strings.Contains(asJSON(f)+asJSON(f.Facts), "firm-") {
		t.Errorf("the finding names a customer: %s", asJSON(f))
	}
	for _, c := range w.worst(f) {
		found, err := spans.Reader{Source: w.querier, Tenant: tenant.Single}.First(t.Context(), spans.Selection{Query: c.Query, Page: 100})
		if err != nil || int(c.Requests) != lost[c.Name] || len(found.Traces) != int(c.Traces) {
			t.Fatalf("%+v has lost %d: %v", c, lost[c.Name], err)
		}
		delete(lost, c.Name)
	}
	if len(lost) > 0 {
		t.Errorf("the list lacks %v", lost)
	}
}

func TestAffectedByEachKindOfFault(t *testing.T) {
	// Users 0 to 9 of 30 call the route that has the fault.
	for name, c := range map[string]struct {
		callee func(age int) *step // gets the minutes since the fault began
		want   string
	}{
		"slowness": {func(age int) *step { return query(pick[float64](age > 0, 900, 3)) }, "delayed 10 users"},
		"outage": {func(age int) *step {
			return pick(age > 0, peer("stock", 1).failing(true, "connection refused"), client(1, server("stock", 5)).with("server.address", "stock"))
		}, "lost 10 users"},
		"stopped consumer": {func(age int) *step {
			return publish("mail", pick(age > 0, nil, []*step{consumer("mailer", 0)})...)
		}, "queued 10 users"},
		"lag": {func(age int) *step {
			return publish("mail", consumer("mailer", time.Duration(max(age, 0))*40*time.Second))
		}, "queued 10 users"},
	} {
		w := worldOfCustomers(t).run(30, 30, func(m, i int) *step {
			if i >= 10 {
				return named("GET /", server("web", 5)).with("user.id", i)
			}
			return named("GET /stock", server("web", 5, c.callee(m+13))).passing().with("user.id", i)
		})
		s := w.find(true)[0].Affected
		if s == nil || s.Harm+" "+s.Who() != c.want || !strings.HasSuffix(s.Where(), " on GET /stock") {
			t.Errorf("%s: %s", name, asJSON(s))
		}
	}
}

func TestSendersOfAllProducersAreAffected(t *testing.T) {
	w := worldOfCustomers(t).run(30, 30, func(m, i int) *step {
		producer := []string{"web", "shop", "admin"}[i%3]
		if i == 29 && m < -20 {
			producer = "a-retired-one"
		}
		return server(producer, 5, publish("mail", pick(m > -13, nil, []*step{consumer("mailer", 0)})...)).with("user.id", i)
	})
	f := w.find(true)[0]
	if s := f.Affected; s.Who() != "30 users" || fmt.Sprint(s.Services) != "[admin shop web]" {
		t.Error(asJSON(s))
	}
	// Release checks, routes and the matching of incidents take these for a part of the fault.
	if involved := f.Services(); fmt.Sprint(involved) != "[mailer]" {
		t.Errorf("the incident involves %q", involved)
	}
}

func TestEndpointBehindASlowProxy(t *testing.T) {
	w := worldOfCustomers(t).run(30, 30, func(m, i int) *step {
		return named("ingress", envoy("edge", pick[float64](m > -8, 900, 1), named("GET /stock", server("stock", 5))))
	})
	if s := w.find(true)[0].Affected; !strings.HasSuffix(s.Where(), " on GET /stock") {
		t.Error(asJSON(s))
	}
}

func TestOneCustomerInSeveralForms(t *testing.T) {
	forms := []any{42, "42", []any{"42", "7"}, "7", `a "b" }`, ""}
	w := worldOfCustomers(t).run(20, 30, func(m, i int) *step {
		return server("web", 5).failing(m >= -4 && i > 5, "down").with("customer.id", forms[i%len(forms)])
	})
	var got []string
	for _, c := range w.worst(w.find(true)[0]) {
		got = append(got, fmt.Sprint(c.Name, ": ", c.Traces))
		if len(w.search(c.Query)) == 0 {
			t.Errorf("%s finds nothing", c.Query)
		}
	}
	if want := `42: 48, 7: 32, a "b" }: 16`; strings.Join(got, ", ") != want {
		t.Errorf("%q, want %s", got, want)
	}
}

func TestCauseNamesAtMostOneCustomer(t *testing.T) {
	findOf := func(failing int) (*world, *Finding) {
		w := worldOfCustomers(t).run(20, 60, func(m, i int) *step {
			return server("web", 5).failing(m >= -4 && i%12 < failing, "down").with("customer.id", fmt.Sprint("firm-", i%12))
		})
		return w, w.find(true)[0]
	}
	_, one := findOf(1)
	if len(one.Causes) != 1 || one.Causes[0].Value != "firm-0" {
		t.Fatalf("one customer: %s", asJSON(one.Causes))
	}
	w, three := findOf(3)
	if written := asJSON(three) + asJSON(three.Facts); strings.Contains(written, "firm-") {
		t.Fatalf("the finding names customers: %s", written)
	}
	if !strings.Contains(three.Summary, "100 % of the failed calls are those of 3 customers") || len(w.worst(three)) != 3 {
		t.Fatalf("%s\n%+v", three.Summary, w.worst(three))
	}
	if one.Causes[0].Excludes(three.Causes[0]) {
		t.Error("a fault that spreads to more customers counts as another")
	}
}

// customer.name is not in the setting, but names the same people as customer.id. A plan names nobody.
func TestCauseListsNoOtherNamesOfCustomers(t *testing.T) {
	for key, isListed := range map[string]bool{"customer.name": false, "user.email": false, "customer.plan": true} {
		w := worldOfCustomers(t).run(20, 60, func(m, i int) *step {
			return server("web", 5).failing(m >= -4 && i%12 < 3, "down").with(key, fmt.Sprint("firm-", i%12))
		})
		f := w.find(true)[0]
		if written := asJSON(f) + asJSON(f.Facts); len(f.Causes) != 1 || strings.Contains(written, "firm-") != isListed {
			t.Errorf("%s: %s", key, written)
		}
	}
}

// distinctQueries records the time ranges of the queries for distinct values.
type distinctQueries struct {
	spans.Counter
	read []time.Duration
}

func (d *distinctQueries) QueryMetrics(ctx context.Context, id tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	if r.Query.CountsDistinct() {
		d.read = append(d.read, time.Duration(r.End-r.Start))
	}
	return d.Counter.QueryMetrics(ctx, id, r)
}

func TestCountOfCustomersIsCheapAndSaysWhatItLacks(t *testing.T) {
	defer func(was float64) { comparedSpans = was }(comparedSpans)
	for name, c := range map[string]struct {
		budget float64
		named  int // of 30 requests
		want   string
	}{
		"whole":        {1e6, 30, "30 customers [8m0s]"},
		"many spans":   {100, 30, "at least 30 customers [3m0s]"},
		"anonymous":    {1e6, 20, "at least 20 customers [8m0s]"},
		"no attribute": {1e6, 0, " []"},
	} {
		comparedSpans = c.budget
		w := worldOfCustomers(t).run(30, 30, func(m, i int) *step {
			return server("web", 5).failing(m >= -8, "down").with(pick(i < c.named, "customer.id", "other"), i)
		})
		source := &distinctQueries{Counter: w.querier}
		a, err := Find(t.Context(), source, tenant.Single, Request{Start: now.Add(-time.Hour), End: now, Causes: true, Paging: w.paging})
		if err != nil {
			t.Fatal(err)
		}
		s := a.Findings[0].Affected
		if got := fmt.Sprint(s.Who(), " ", source.read); got != c.want || s.Where() != "all on serve web" {
			t.Errorf("%s: %q, %q, want %q", name, got, s.Where(), c.want)
		}
	}
}

// Services export at different moments, so the newest traces of an ongoing fault lack their first spans.
func TestCalleeOfALateCallerIsNoEndpoint(t *testing.T) {
	for _, hasSilentBalancer := range []bool{false, true} { // which begins each trace, and sends no spans
		w := worldOfCustomers(t)
		w.isEven = true
		w.run(30, 30, func(m, i int) *step {
			call := client(1, named("POST /items", server("cart", 5)).failing(m >= -4, "down")).passing()
			entry := named("GET /basket", server("web", 5, call)).passing().with("user.id", i)
			call.unsent = pick(hasSilentBalancer, m == -1 && i >= 22, m >= -2 && i%3 == 0)
			entry.unsent = call.unsent
			balancer := server("balancer", 1, entry)
			balancer.unsent = true
			return pick(hasSilentBalancer, balancer, entry)
		})
		if s := w.find(true)[0].Affected; s.Where() != "all or nearly all on GET /basket" || s.Who() != "at least 30 users" {
			t.Errorf("with a balancer %v: %s", hasSilentBalancer, asJSON(s))
		}
	}
}

func TestCalleeThatUsersCallTooIsAnEndpoint(t *testing.T) {
	w := worldOfCustomers(t).run(30, 30, func(m, i int) *step {
		entry := named("POST /items", server("cart", 5)).failing(m >= -4, "down")
		if i%5 >= 2 {
			entry = named("GET /basket", server("web", 5, client(1, entry).passing())).passing()
		}
		balancer := server("balancer", 1, entry)
		balancer.unsent = true
		return balancer
	})
	if s := w.find(true)[0].Affected; !strings.HasSuffix(s.Where(), " on GET /basket and POST /items") {
		t.Error(asJSON(s))
	}
}

func TestSharesOfEndpointsSayIfTheyAreExact(t *testing.T) {
	for failures, isExact := range map[int]bool{3: true, 60: false} {
		w := worldOfCustomers(t).run(30, 60, func(m, i int) *step {
			return routed(pick(i%3 == 0, "/a", "/b"), server("web", 5, query(3).failing(m >= -4 && i < failures, "read only")).passing())
		})
		s := w.find(true)[0].Affected
		if s.ExactShares != isExact || isExact && s.Endpoints[0].Share != 0.667 || strings.HasPrefix(s.Where(), "all or nearly ") == isExact {
			t.Errorf("%d failures a minute: %s", failures, asJSON(s))
		}
	}
}

func TestReturnKeepsTheEndpointsOfTheEarlierSpell(t *testing.T) {
	of := func(operation string) *affected.Summary {
		return affected.Of([]affected.Request{{Service: "web", Operation: operation, Weight: 1}}, true, nil)
	}
	if both := of("GET /a").Including(of("GET /b")); both.Where() != "all or nearly all on GET /a and GET /b" || both.ExactShares {
		t.Error(asJSON(both))
	}
}

// The proxy answers 200 whatever its last attempt has given, so only its attempts tell which requests are lost.
func TestCustomersLackRequestsThatARetryHasSaved(t *testing.T) {
	one, two := []string{"/cart"}, []string{"/cart", "/wishes"}
	oneAlwaysSaved := []string{"/cart", "/cart", "/wishes", "/cart", "/wishes"}
	for _, c := range []struct {
		hasClientSpans bool
		routes         []string
	}{{true, one}, {false, one}, {true, two}, {false, two}, {true, oneAlwaysSaved}} {
		lost := 0
		w := worldOfCustomers(t).run(30, 30, func(m, i int) *step {
			attempts := []bool{false} // which fail
			if m >= -5 {
				attempts = [][]bool{{false}, {true}, {true, false}, {true, true}, {true, true, false}}[i%5]
			}
			if attempts[len(attempts)-1] {
				lost++
			}
			edge := named("ingress", server("edge", 1)).with("component", "proxy").with("customer.id", i).answering(200)
			for _, fails := range attempts {
				route := c.routes[i%len(c.routes)]
				cart := routed(route, server("cart", 5, query(3).failing(fails, "read only"))).passing()
				edge.children = append(edge.children, pick(c.hasClientSpans, named("egress "+route, client(1, cart)).with("component", "proxy"), cart))
			}
			return edge
		})
		f := w.find(true)[0]
		listed := 0
		for _, c := range w.worst(f) {
			listed += int(c.Requests)
		}
		if listed != lost || f.Affected.Who() != "12 customers" {
			t.Errorf("%d requests of %s are listed, but 12 customers have lost %d: %s", listed, f.Affected.Who(), lost, f.Affected.Query)
		}
		if math.Abs(f.Harm.Lost-float64(lost)) > 0.2*float64(lost) { // it rests on a sample
			t.Errorf("the impact is %.0f requests, but %d are lost", f.Harm.Lost, lost)
		}
	}
}
