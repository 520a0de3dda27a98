package traffic

import (
	"fmt"
	"math/bits"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	producer = 4

	innerRoute = derived.LocalParent | derived.Routed
	anRPC      = derived.Routed | derived.RPC
)

// ending gives some spans a code, or none with 0, and an outcome.
func (r row) ending(o derived.Outcome, code derived.Code) row {
	r.Facts = r.Facts.WithOutcome(o) | derived.Facts(code)<<bits.TrailingZeros64(uint64(derived.CodeFacts))
	if o == derived.OutcomeFailed {
		return r.failed()
	}
	return r
}

// requestsIn describes the requests by operation, and names the outcomes that Point.Errors does not show.
func requestsIn(t *testing.T, r *Reader) string {
	t.Helper()
	return describeRequests(readSlices(t, r, rollups.Request{By: ByOperation | ByReason}))
}

func describeRequests(series []rollups.Series) string {
	series = slices.DeleteFunc(series, func(s rollups.Series) bool { return s.Role != derived.RoleRequest })
	for i := range series {
		s := &series[i]
		s.Role = ""
		if s.Facts.Has(derived.Refused | derived.Cancelled) {
			s.Operation += " " + string(s.Facts.Outcome())
		}
	}
	return describe(Regroup(series, rollups.ByOperation))
}

func TestRequestsCountOnce(t *testing.T) {
	handler := spansOf(10, "a", "handler", server, 0).root()
	route := spansOf(10, "a", "GET /a", server, derived.Routed).root()
	inner := spansOf(10, "a", "GET /b", server, innerRoute)
	sidecar := spansOf(10, "a.shop", "a:80/*", server, istio)
	get := spansOf(10, "a", "Users/Get", server, anRPC)
	ownCall := spansOf(10, "a", "Users/Get", client, derived.CallsOwnHost)
	some := func(n int, r row) row {
		r.n = n
		return r
	}
	for name, c := range map[string]struct {
		rows []row
		want string
	}{
		"the inner span has the route": {[]row{handler, inner.ending(derived.OutcomeFailed, 500)}, "GET /b 10/10"},
		"the router has missed some":   {[]row{handler, some(7, inner)}, "GET /b 7, handler 3"},
		"only the inner span shows a refusal without a route": {
			[]row{handler, some(7, inner), spansOf(3, "a", "GET /*", server, derived.LocalParent).ending(derived.OutcomeRefused, 404)},
			"GET /* refused 3, GET /b 7",
		},
		"a middleware refuses all before they are routed": {
			[]row{handler, spansOf(10, "a", "GET /*", server, derived.LocalParent).ending(derived.OutcomeRefused, 401)}, "GET /* refused 10",
		},
		"work after the request": {
			[]row{route, spansOf(7, "a", "mail", internal, derived.Own|derived.Late), spansOf(1, "a", "mail", internal, derived.Own).ending(derived.OutcomeFailed, 0)},
			"GET /a 10, mail 8/1",
		},
		"a library's tasks": {
			[]row{route, spansOf(9, "a", "task", internal, derived.Late), spansOf(1, "a", "task", internal, derived.Late).ending(derived.OutcomeFailed, 0)},
			"GET /a 10, task 10/1",
		},
		"a few of a library's tasks": {[]row{route, spansOf(9, "a", "task", internal, derived.Late)}, "GET /a 10"},
		"a step that seems late at times": {
			[]row{route, spansOf(4, "a", "render", internal, derived.Own|derived.Late), spansOf(6, "a", "render", internal, derived.Own)},
			"GET /a 10",
		},
		"only the outer span fails":        {[]row{some(6, handler), some(4, handler).ending(derived.OutcomeFailed, 0), inner}, "GET /b 6, handler 4/4"},
		"only the inner span shows probes": {[]row{handler, some(6, inner), spansOf(4, "a", "GET /healthz", server, innerRoute|derived.HealthPath)}, "GET /b 6"},
		"only the outer span shows probes": {[]row{some(6, handler), spansOf(4, "a", "handler", server, derived.ProberAgent).root(), inner}, "GET /b 6"},
		"both have a route":                {[]row{route, some(7, inner), some(3, inner).ending(derived.OutcomeFailed, 0)}, "GET /a 7, GET /b 3/3"},
		"both record the failure":          {[]row{route.ending(derived.OutcomeFailed, 500), inner.ending(derived.OutcomeFailed, 0)}, "GET /a 10/10"},
		"the exception behind a 404":       {[]row{route.ending(derived.OutcomeRefused, 404), inner.ending(derived.OutcomeFailed, 0)}, "GET /a refused 10"},
		"a crawler beside inner failures": {
			[]row{route, spansOf(4, "a", "GET", server, 0).root().ending(derived.OutcomeRefused, 404), some(7, inner), some(3, inner).ending(derived.OutcomeFailed, 0)},
			"GET /a 7, GET /b 3/3, GET refused 4",
		},
		"a crawler beside two inner layers": {
			[]row{route, spansOf(4, "a", "GET", server, 0).root().ending(derived.OutcomeRefused, 404), some(14, inner), some(6, inner).ending(derived.OutcomeFailed, 0)},
			"GET /a 7, GET /b 3/3, GET refused 4",
		},
		"the exception behind a crawler's 404": {
			[]row{
				route, some(7, inner), spansOf(4, "a", "GET", server, 0).root().ending(derived.OutcomeRefused, 404),
				spansOf(4, "a", "not found", server, derived.LocalParent).ending(derived.OutcomeFailed, 0),
			},
			"GET /a 10, GET refused 4",
		},
		"both layers record other refusals": {
			[]row{some(6, route), some(4, route).ending(derived.OutcomeRefused, 401), some(3, inner), some(4, inner).ending(derived.OutcomeRefused, 401), some(3, inner).ending(derived.OutcomeFailed, 0)},
			"GET /a 3, GET /a refused 4, GET /b 3/3",
		},
		"two inner layers fail": {[]row{some(20, route), some(30, inner), inner.ending(derived.OutcomeFailed, 0)}, "GET /a 15, GET /b 5/5"},
		"a procedure within 200": {
			[]row{route, spansOf(10, "a", "POST /mcp", server, derived.Routed).root(), spansOf(10, "a", "search", internal, anRPC|derived.Serves).ending(derived.OutcomeFailed, 0)},
			"GET /a 10, search 10/10",
		},
		"siblings":                   {[]row{spansOf(10, "a", "POST", server, derived.CarriesRPC), get}, "Users/Get 10"},
		"a call to the same process": {[]row{route, ownCall, get}, "GET /a 10"},
		"some come from outside":     {[]row{route, ownCall, some(30, get)}, "GET /a 10, Users/Get 20"},
		"a call to a neighbor":       {[]row{ownCall, get}, "Users/Get 10"},
		"only the proxy sees the client leave": {
			[]row{some(7, sidecar), some(3, sidecar).ending(derived.OutcomeCancelled, 0), route}, "GET /a 7, a:80/* cancelled 3",
		},
		"a proxy times out": {[]row{sidecar.ending(derived.OutcomeFailed, 504), route.ending(derived.OutcomeCancelled, 0)}, "a:80/* 10/10"},
		"only calls":        {[]row{spansOf(5, "a", "chat", client, 0).root(), spansOf(15, "a", "POST", client, 0)}, "chat 5"},
		"only sends":        {[]row{spansOf(5, "a", "send", producer, 0).root(), spansOf(1, "a", "PING", client, 0).root()}, ""},
		"a timer of its own": {
			[]row{route, spansOf(2, "a", "purge", internal, derived.Own).root(), spansOf(2, "a", "start", internal, 0).root()}, "GET /a 10, purge 2",
		},
		"a busy loop of its own": {[]row{route, spansOf(50, "a", "tick", internal, derived.Own).root()}, "GET /a 10"},
	} {
		t.Run(name, func(t *testing.T) {
			if got := requestsIn(t, readerOf(c.rows)); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// TestConduct reads the last minutes of a longer history.
func TestConduct(t *testing.T) {
	const now = 100
	quick := spansOf(100, "a", "GET /a", server, 0).root()
	events := spansOf(10, "a", "GET /events", server, 0).root().lasting(5 * time.Minute)
	left := events.ending(derived.OutcomeCancelled, 0).lasting(20 * time.Second)
	uncoded := spansOf(10, "a", "GET /b", server, derived.NoCode)
	coded := spansOf(10, "a", "GET /b", server, 0)
	for name, c := range map[string]struct {
		rows []row
		want string
	}{
		"it has always lasted minutes": {[]row{events.at(now - 5), events.at(now)}, "GET /a 100"},
		"its clients leave":            {[]row{left.at(now)}, "GET /a 100"},
		"it has begun to hang":         {[]row{events.lasting(time.Millisecond).at(now - 5), left.at(now)}, "GET /a 100, GET /events cancelled 10"},
		"it was slow, and now hangs":   {[]row{events.lasting(20 * time.Second).at(now - 5), events.at(now)}, "GET /a 100, GET /events 10"},
		"it has lost its route and its code": {
			[]row{spansOf(10, "a", "GET /c", server, derived.Routed).at(now), spansOf(3, "a", "GET", server, derived.NoCode).at(now), uncoded.at(now)},
			"GET /a 100, GET /b 10, GET /c 10, GET cancelled 3",
		},
		"an earlier release has counted its streams": {
			[]row{spansOf(10, "a", "GET /events", server, derived.Outdated).root().lasting(20 * time.Second).at(now - 5), left.at(now)}, "GET /a 100",
		},
		"an earlier release has counted it, and now it hangs": {
			[]row{spansOf(10, "a", "GET /events", server, derived.Outdated).root().lasting(20 * time.Second).at(now - 5), events.at(now)}, "GET /a 100, GET /events 10",
		},
		"it runs into a timeout":   {[]row{events.ending(derived.OutcomeFailed, 504).at(now)}, "GET /a 100, GET /events 10/10"},
		"it never has a code":      {[]row{uncoded.at(now - 5), uncoded.at(now)}, "GET /a 100, GET /b 10"},
		"it has stopped answering": {[]row{coded.at(now - 5), uncoded.at(now)}, "GET /a 100, GET /b cancelled 10"},
		"its caller has got 502": {
			[]row{coded.at(now), uncoded.at(now), callsOf(4, "front", "a", derived.Dropped).at(now)}, "GET /a 100, GET /b 14/4, GET /b cancelled 6",
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := NewReader(&fleet{rows: append(c.rows, quick.at(now))}, Rules{Recall: time.Hour}, now, now+2)
			a, err := r.Rollups(t.Context(), tenant.Single, Request(rollups.Request{From: now, To: now + 2, Step: 1, By: ByOperation | ByReason, Durations: true}))
			if err != nil {
				t.Fatal(err)
			}
			if got := describeRequests(a.Series); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

// Of ten requests without a code, four have made their callers fail.
func TestOnlyUnknownOverrulesRequestsWithoutCode(t *testing.T) {
	rows := []row{spansOf(10, "a", "GET /b", server, 0), spansOf(10, "a", "GET /b", server, derived.NoCode), callsOf(4, "front", "a", derived.Dropped)}
	for entry, want := range map[string]string{
		"GET /b | cancelled => ok":      "GET /b 14/4, GET /b cancelled 6",
		"GET /b | unknown => ok":        "GET /b 20",
		"GET /b | unknown => cancelled": "GET /b 10, GET /b cancelled 10",
		"GET /b | unknown => failed":    "GET /b 20/10",
	} {
		rules := Rules{Outcomes: (&limits.Metrics{Outcomes: []string{entry}}).OutcomeRules()}
		if got := requestsIn(t, NewReader(&fleet{rows: rows}, rules, 0, minutes)); got != want {
			t.Errorf("%s: got %s, want %s", entry, got, want)
		}
	}
}

func TestOutcomesOfAServiceCoverItsSidecar(t *testing.T) {
	sidecar := spansOf(10, "a.shop", "a:80/*", server, istio).ending(derived.OutcomeRefused, 429)
	rows := []row{sidecar, spansOf(5, "a.shop", "a:80/*", server, istio), spansOf(5, "a", "GET /a", server, derived.Routed)}
	rules := Rules{Outcomes: (&limits.Metrics{Outcomes: []string{"a | * | 429 => failed"}}).OutcomeRules()}
	if got := requestsIn(t, NewReader(&fleet{rows: rows}, rules, 0, minutes)); got != "GET /a 5, a:80/* 10/10" {
		t.Errorf("got %s", got)
	}
}

func TestConditionForManyOperationsIsAccepted(t *testing.T) {
	names := []string{strings.Repeat(".", 3000), "a|"}
	for i := range 1000 {
		names = append(names, fmt.Sprintf("GET /api/v%d/orders/{id}/invoices/{key}", i))
	}
	condition := ofOperations(names)
	if _, err := traceql.Parse("{ " + condition + " }"); err != nil || strings.Count(condition, "invoices") != 1000 {
		t.Errorf("%d names: %v", strings.Count(condition, "invoices"), err)
	}
}

func TestConditionForManyServicesIsAccepted(t *testing.T) {
	var names []string
	for i := range 1000 {
		names = append(names, fmt.Sprintf("invoices-%d.billing", i))
	}
	condition := OfServices(names)
	if _, err := traceql.Parse("{ " + condition + " }"); err != nil || strings.Count(condition, "invoices") != 1000 {
		t.Errorf("%d names: %v", strings.Count(condition, "invoices"), err)
	}
}

func TestTenantOverrulesOutcomes(t *testing.T) {
	pay := spansOf(10, "a", "POST /pay", server, 0)
	limited := pay.ending(derived.OutcomeRefused, 429)
	edge := callsOf(20, "front", "a", derived.Refused)
	rows := []row{limited, pay.ending(derived.OutcomeRefused, 404), pay.ending(derived.OutcomeFailed, 12), edge}
	const isPay = `span:operation = "POST /pay" && `
	for _, c := range []struct{ entry, want, failed, edges string }{
		{"b | * | 429 => failed", "POST /pay 10/10, POST /pay refused 20", `span:outcome = "failed"`, "front a request 20"},
		{
			"a | POST /pay | 429 => Failed", "POST /pay 20/20, POST /pay refused 10",
			`(span:outcome = "failed" || (` + isPay + `span:outcome = "refused" && span:code = 429))`, "front a request 20/10",
		},
		{"POST * | 4XX => ok", "POST /pay 30/10", `span:outcome = "failed"`, "front a request 20"},
		{
			"* | unimplemented => refused", "POST /pay refused 30",
			`span:outcome = "failed" && !(span:outcome = "failed" && span:code = 12)`, "front a request 20",
		},
		{
			"POST /pay|refused=>failed", "POST /pay 30/30",
			`(span:outcome = "failed" || (` + isPay + `span:outcome = "refused"))`, "front a request 20/20",
		},
	} {
		t.Run(c.entry, func(t *testing.T) {
			rules := Rules{Outcomes: (&limits.Metrics{Outcomes: []string{c.entry}}).OutcomeRules()}
			r := NewReader(&fleet{rows: rows}, rules, 0, minutes)
			if got := requestsIn(t, r); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
			if got := describe(readSlices(t, r, rollups.Request{Subject: rollups.Edges, By: byEnds})); got != c.edges {
				t.Errorf("got  %s\nwant %s", got, c.edges)
			}
			if err := r.Survey(t.Context(), tenant.Single, "a"); err != nil {
				t.Fatal(err)
			}
			if got := r.Profile(Service{Name: "a"}).Failed(); got != c.failed {
				t.Errorf("got  %s\nwant %s", got, c.failed)
			}
		})
	}
}
