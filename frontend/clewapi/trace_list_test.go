package clewapi

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/recordtest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

// The longer a request takes, the less of it is spent in basket. There are more traces than are read at a time.
func TestSlowestInOneService(t *testing.T) {
	const traces = 1200
	l := newRolesLab(t)
	for i := range traces {
		rank := time.Duration(i * 7 % traces)
		web := served("web", "/")
		web.Duration = (5000 - rank) * time.Millisecond
		short := served("basket", "/items")
		short.Duration = time.Microsecond
		long := served("basket", "/items")
		long.Duration = (1 + rank) * time.Millisecond
		l.chain(i/3, false, web, calling("web", "basket"), short, calling("basket", "basket"), long)
		if i == traces/2 {
			l.Push("shop", true)
		}
	}
	l.Push("shop", false)
	for _, route := range []string{"search", "spans"} {
		for service, want := range map[string]string{"basket": "[1.2/2 1.199/2 1.198/2]", "web": "[5/1 4.999/1 4.998/1]", "none": "[]"} {
			var got []string
			for _, listed := range askRoles[traceList](l, route, "service", service, "role", "request", "sort", "slowest-span", "limit", "3").Traces {
				got = append(got, fmt.Sprint(listed.Match.Duration, "/", listed.Match.Of))
			}
			l.want(route+" of "+service, got, want)
		}
	}
}

func TestListsSayWhichRequestsFailed(t *testing.T) {
	l := newRolesLab(t)
	web := func(status int) spans.Span {
		s := served("web", "/")
		s.Attributes = spans.Attributes{"http.response.status_code": status, "customer": "c-007"}
		return s
	}
	failing := func(service, message string) spans.Span {
		return spans.Span{Service: service, Namespace: service, Name: "work", Status: spans.ErrorIf(true), Message: message}
	}
	l.chain(1, false, web(200))
	l.chain(2, false, web(200), failing("web", "internal error"), failing("cart", "no stock"))
	l.chain(3, false, web(502), spans.Span{Service: "web", Name: "middleware"}, failing("web", "reset"), failing("cart", ""))
	l.chain(4, false, web(500), served("cart", "/"), failing("cart", "handled"))
	l.chain(5, false, web(503))
	root := l.lastID
	for i, message := range []string{"cache miss", "deadlock", "context canceled"} {
		l.lastID++
		s := failing("db", message)
		s.Trace = spans.TraceID(root)
		s.Parent = spans.ID(root)
		s.ID = spans.ID(l.lastID)
		s.Start = comparedStart.Add(time.Duration(5110+i) * time.Millisecond)
		l.Next.Add(s)
	}
	l.Push("shop", true)
	outcomes := func(route string, params ...string) (got []string) {
		for _, listed := range slices.Backward(askRoles[traceList](l, route, append(params, "outcomes", "true")...).Traces) {
			line := fmt.Sprint(listed.Outcome.Failed, " ", listed.Outcome.Status)
			if origin := listed.Outcome.Origin; origin != nil {
				line += fmt.Sprintf(" %s(%s)", origin.Service, origin.Message)
			}
			got = append(got, line)
		}
		return got
	}
	const all = "[false 200 false 200 cart(no stock) true 502 cart(reset) true 500 web() true 503 db(deadlock)]"
	l.want("search", outcomes("search"), all)
	l.want("find", outcomes("find", "text", "c-007"), all)
	l.want("spans", outcomes("spans", "service", "web"), all)
	l.want("the failure that was searched for", outcomes("search", "value", "cache miss"), "[true 503 db(cache miss)]")
	logged := func(span uint64, message string) recordtest.Record {
		return recordtest.Record{Trace: spans.TraceID(2), Span: spans.ID(span), Time: comparedStart.Add(3 * time.Second),
			Attributes: map[string]any{"exception.message": message}, Resource: map[string]any{"k8s.namespace.name": "cart"}}
	}
	l.PushOTLP(tenant.ID("shop").Logs(), recordtest.Stored(logged(4, "wrong currency"), logged(3, "cart has failed")), true)
	l.want("a logged exception", outcomes("search")[1], "false 200 cart(wrong currency)")
	l.headers = append(l.headers, tenant.NamespacesHeader, "shop")
	l.want("messages of other namespaces", outcomes("search")[1], "false 200 cart()")
}

func TestSlowestSpansHaveMoreOnlyAboveTheLimit(t *testing.T) {
	s := newSite(t, []siteCall{{second: 1}, {second: 2}})
	for _, limit := range []int{1, 2} {
		got := askSite[traceList](s, "search", "service", "pay", "sort", "slowest-span", "limit", fmt.Sprint(limit))
		if len(got.Traces) != limit || got.More != (limit == 1) {
			t.Errorf("limit %d: %d traces, more is %v", limit, len(got.Traces), got.More)
		}
	}
}
