package traffic_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

func serving(service, route string, code int) spans.Span {
	s := spans.Span{Service: service, Name: "POST " + route, Kind: ptrace.SpanKindServer, Status: spans.ErrorIf(code >= 500)}
	s.Attributes = spans.Attributes{"http.request.method": "POST", "http.route": route}
	if code != 0 {
		s.Attributes["http.response.status_code"] = code
	}
	return s
}

func byDapr(service, name string, failed bool) spans.Span {
	return spans.Span{
		Service: service, Name: name, Kind: ptrace.SpanKindClient, Scope: "dapr-diagnostics", Status: spans.ErrorIf(failed),
		Attributes: spans.Attributes{"messaging.system": "pubsub", "messaging.destination.name": "orders"},
	}
}

// Each case has 20 traces of a good chain of spans, and 10 of a bad one.
func TestCountsAtEntries(t *testing.T) {
	buy := serving("shop", "/buy", 200)
	publish := byDapr("shop", "/dapr.proto.runtime.v1.Dapr/PublishEvent", false)
	send := spans.Span{Service: "shop", Name: "send orders", Kind: ptrace.SpanKindProducer}
	deliver := func(failed bool) spans.Span { return byDapr("mailer", "pubsub/orders", failed) }
	task := func(failed bool) spans.Span {
		return spans.Span{
			Service: "shop", Name: "BackgroundTask send", Kind: ptrace.SpanKindInternal,
			Scope: "opentelemetry.instrumentation.fastapi", Status: spans.ErrorIf(failed),
		}
	}
	proxy := func(code string) spans.Span {
		return spans.Span{
			Service: "edge", Name: "ingress", Kind: ptrace.SpanKindServer, Scope: "envoy", Status: spans.ErrorIf(code == "500"),
			Attributes: spans.Attributes{"http.method": "POST", "http.status_code": code, "component": "proxy"},
		}
	}
	const throughTopic = "orders>mailer 30/10 unawaited, shop>orders 30/0 unawaited, user>shop 30/0"
	for name, c := range map[string]struct {
		good, bad       []spans.Span
		requests, edges string
	}{
		"a subscriber fails": {
			[]spans.Span{buy, publish, deliver(false), serving("mailer", "/orders", 200)},
			[]spans.Span{buy, publish, deliver(true), serving("mailer", "/orders", 500)},
			"mailer POST /orders 30/10 unawaited, shop POST /buy 30/0", throughTopic,
		},
		"a subscriber is down": {
			[]spans.Span{buy, publish, deliver(false), serving("mailer", "/orders", 200)},
			[]spans.Span{buy, publish, deliver(true)},
			"mailer POST /orders 20/0 unawaited, mailer pubsub/orders 10/10 unawaited, shop POST /buy 30/0", throughTopic,
		},
		"a subscriber sends no spans": {
			[]spans.Span{buy, publish, deliver(false)},
			[]spans.Span{buy, publish, deliver(true)},
			"mailer pubsub/orders 30/10 unawaited, shop POST /buy 30/0", throughTopic,
		},
		"a broker pushes messages": {
			[]spans.Span{buy, send, serving("mailer", "/orders", 200)},
			[]spans.Span{buy, send, serving("mailer", "/orders", 500)},
			"mailer POST /orders 30/10 unawaited, shop POST /buy 30/0", "shop>mailer 30/10, user>shop 30/0",
		},
		"a background task fails": {
			[]spans.Span{buy, task(false)},
			[]spans.Span{buy, task(true)},
			"shop BackgroundTask send 30/10 unawaited, shop POST /buy 30/0", "user>shop 30/0",
		},
		"a worker is aborted, and only the proxy has a code": {
			[]spans.Span{proxy("200"), buy},
			[]spans.Span{proxy("500"), serving("shop", "/buy", 0)},
			"edge ingress 30/10, shop POST /buy 30/10", "edge>shop 30/10, user>edge 30/10",
		},
	} {
		start := time.Date(2024, 5, 6, 10, 0, 0, 0, time.UTC)
		sent := spans.New()
		for n, chain := range slices.Concat(slices.Repeat([][]spans.Span{c.good}, 20), slices.Repeat([][]spans.Span{c.bad}, 10)) {
			for i, s := range chain {
				s.Trace = spans.TraceID(uint64(1 + n))
				s.ID = spans.ID(uint64(1 + i))
				s.Parent = spans.ID(uint64(i))
				s.Start = start.Add(time.Duration(n) * time.Second)
				s.Duration = time.Millisecond
				sent.Add(s)
			}
		}
		set := lab.SetOf(t, sent, start)
		for place, q := range map[string]*querier.Querier{
			"live":  lab.QuerierOver(t, querier.DefaultConfig(), set),
			"block": lab.QuerierOver(t, querier.DefaultConfig(), lab.SetOf(t, spans.New(), start), set),
		} {
			req := rollups.Request{From: rollups.Of(start), To: rollups.Of(start) + 1, Step: 1, By: traffic.ByOperation | traffic.ByReason}
			if got := describeRequestsOf(t, q, req); got != c.requests {
				t.Errorf("%s, %s: the requests are %s", name, place, got)
			}
			req.Subject = rollups.Edges
			req.By = rollups.ByClient | rollups.ByServer | rollups.ByConnection
			if got := describeRequestsOf(t, q, req); got != c.edges {
				t.Errorf("%s, %s: the edges are %s", name, place, got)
			}
		}
	}
}

// describeRequestsOf lists the requests and failures of each operation or edge.
func describeRequestsOf(t *testing.T, source rollups.Source, req rollups.Request) string {
	t.Helper()
	a, err := traffic.NewReader(source, traffic.Rules{}, req.From, req.To).Rollups(t.Context(), tenant.Single, traffic.Request(req))
	if err != nil {
		t.Fatal(err)
	}
	calls := map[string]float64{}
	failed := map[string]float64{}
	marks := map[string]string{}
	for _, s := range a.Series {
		if s.Role != derived.RoleRequest {
			continue
		}
		name := s.Service + " " + s.Operation
		isUnawaited := traffic.IsUnawaited(&s.Key)
		if req.Subject == rollups.Edges {
			name = s.Client.Name + ">" + s.Server.Name
			isUnawaited = s.Connection == rollups.MessagingSystem
		}
		calls[name] += s.Total().Calls
		failed[name] += s.Total().Errors
		if isUnawaited {
			marks[name] = " unawaited"
		}
	}
	var lines []string
	for _, name := range slices.Sorted(maps.Keys(calls)) {
		lines = append(lines, fmt.Sprintf("%s %v/%v%s", name, calls[name], failed[name], marks[name]))
	}
	return strings.Join(lines, ", ")
}
