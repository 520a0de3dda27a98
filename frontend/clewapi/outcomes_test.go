package clewapi

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// answering returns a span with a status code, which as in most instrumentations is an error at a client from 400 on.
func answering(s spans.Span, code int) spans.Span {
	s.Attributes = maps.Clone(s.Attributes)
	s.Attributes["http.response.status_code"] = code
	s.Status = spans.ErrorIf(code >= 500 || code >= 400 && s.Kind == clientKind)
	return s
}

// outcomes returns the counts of some figures, after it has followed a link to the spans of each.
func (l *rolesLab) outcomes(f servicemap.Figures, link ...string) string {
	l.Helper()
	counts := map[string]uint64{"ok": f.Calls - f.Errors - f.Refused - f.Cancelled, "failed": f.Errors, "refused": f.Refused, "cancelled": f.Cancelled}
	for outcome, count := range counts {
		params := append([]string{"outcome", outcome}, link...)
		l.want(fmt.Sprint(params), askRoles[spansAnswer](l, "spans", params...).StoredSpans, fmt.Sprint(count))
	}
	return fmt.Sprintf("%d ok, %d failed, %d refused, %d cancelled", counts["ok"], f.Errors, f.Refused, f.Cancelled)
}

// wantOutcomes checks all pages that count the calls to reviews.
func (l *rolesLab) wantOutcomes(want string) {
	l.Helper()
	page := l.page("reviews")
	own := page.Services[0]
	l.want("the service", l.outcomes(own.Now, "service", "reviews", "role", "request"), want)
	l.want("the operation", l.outcomes(page.Operations[0].Now, "service", "reviews", "operation", "GET /list", "role", "request"), want)
	for condition, count := range map[string]uint64{page.Outcomes.Failed: own.Now.Errors, page.Outcomes.Refused: own.Now.Refused, page.Outcomes.Cancelled: own.Now.Cancelled} {
		l.follow(count, 0, "q", filterOf(own.Condition, condition))
	}
	version := askRoles[versionsAnswer](l, "versions", "service", "reviews").Versions[0]
	l.want("the version", l.outcomes(version.Figures, "service", "reviews", "q", version.Query), want)
	list := askRoles[servicesAnswer](l, "services").Services
	l.want("the list", list[slices.IndexFunc(list, func(r servicemap.Row) bool { return r.Name == "reviews" })].Now, fmt.Sprint(own.Now))
	graph := askRoles[graphAnswer](l, "graph")
	node := graph.Nodes[slices.IndexFunc(graph.Nodes, func(n servicemap.Node) bool { return n.Name == "reviews" })]
	l.want("the node", l.outcomes(node.Now, "service", "reviews", "incoming", "true"), want)
	edge := graph.Edges[slices.IndexFunc(graph.Edges, func(e servicemap.Edge) bool { return e.To == "reviews" })]
	l.want("the edge", l.outcomes(edge.Now, "service", "reviews", "caller", "web"), want)
}

func TestEveryFigureHasItsOutcomes(t *testing.T) {
	l := newRolesLab(t)
	for code, calls := range map[int]int{200: 9, 302: 1, 503: 2, 404: 3, 429: 4, 499: 5} {
		for i := range calls {
			l.chain(i, false, served("web", "/"), answering(calling("web", "reviews"), code), answering(served("reviews", "/list"), code))
			l.chain(i, false, served("web", "/"), answering(calling("web", "rates.example.com"), code))
		}
	}
	const sent = "10 ok, 2 failed, 7 refused, 5 cancelled"
	l.Push("shop", true)
	l.wantOutcomes(sent)
	nodes := askRoles[graphAnswer](l, "graph").Nodes
	rates := nodes[slices.IndexFunc(nodes, func(n servicemap.Node) bool { return n.Kind == "external" })]
	l.want("the dependency", l.outcomes(rates.Now, "dependency", rates.Name, "dependencyKind", rates.Kind), sent)

	l.configure(nil, []string{"reviews | GET /list | 429 => failed", "reviews | * | 404 => ok"})
	l.wantOutcomes("13 ok, 6 failed, 0 refused, 5 cancelled")
}

func TestWrongOutcomesAreRefused(t *testing.T) {
	l := newRolesLab(t)
	for _, query := range []string{"outcome=broken", "outcome=unknown", "outcome=refused&failed=true"} {
		if w := ft.Get(l.api, "/api/clew/spans?service=web&"+query, l.headers...); w.Code != http.StatusBadRequest {
			t.Errorf("%s: %d %s", query, w.Code, w.Body)
		}
	}
}

func TestCallsOfAProbeAreNoProbesOfTheService(t *testing.T) {
	l := newRolesLab(t)
	check := spans.Span{Service: "web", Namespace: "shop", Name: "grpc.health.v1.Health/Check", Kind: clientKind,
		Attributes: spans.Attributes{"rpc.system": "grpc", "rpc.service": "grpc.health.v1.Health"}}
	for i := range 10 {
		l.chain(i, false, served("web", "/healthz"), check)
		l.chain(i, false, served("web", "/"))
	}
	l.Push("shop", false)
	l.want("services", l.services(), "[web 10/0]")
	l.want("probes", *l.page("web").Services[0].Probes, "{10 0}")
}

// Only their behaviour shows that the requests for /events are streams.
func TestStreamsHaveNoLatency(t *testing.T) {
	l := newRolesLab(t)
	for i := range 10 {
		for route, code := range map[string]int{"/ws": 101, "/events": 200} {
			call := answering(calling("web", "reviews"), code)
			stream := answering(served("reviews", route), code)
			call.Duration = 3 * time.Minute
			stream.Duration = call.Duration
			l.chain(i, false, call, stream)
		}
		l.chain(i, false, calling("web", "reviews"), served("reviews", "/list"))
	}
	l.Push("shop", true)
	graph := askRoles[graphAnswer](l, "graph")
	version := askRoles[versionsAnswer](l, "versions", "service", "reviews").Versions[0]
	for page, f := range map[string]servicemap.Figures{"service": l.page("reviews").Services[0].Now, "version": version.Figures, "edge": graph.Edges[0].Now} {
		if f.P95 == 0 || f.P95 > .2 {
			t.Errorf("%s: %+v", page, f)
		}
	}
	l.want("the streams of the edge", graph.Edges[0].Waits, "&{20 0}")
}

func TestOutcomesWithoutMemoryForTheOrigin(t *testing.T) {
	ctx, leave := memory.New(1, "budget", nil, nil).Account(t.Context())
	defer leave()
	var whole, short outcomesAnswer
	whole.add(nil, ft.Shop(), nil, traffic.Overrules{})
	short.add(memory.Of(ctx), ft.Shop(), nil, traffic.Overrules{})
	if whole.Origin == "" || len(whole.Lacks) > 0 {
		t.Errorf("without a limit: %+v", whole)
	}
	if short.Origin != "" || len(short.Lacks) != 1 || !slices.Equal(short.Spans, whole.Spans) {
		t.Errorf("want the outcomes, no origin and one lack: %+v", short)
	}
}

func TestOutcomesSayWhetherATraceHasModels(t *testing.T) {
	l := newRolesLab(t)
	cases := []struct {
		name, key string
		want      bool
	}{{"chat", "gen_ai.operation.name", true}, {"step", "traceloop.span.kind", true}, {"claude_code.tool", "tool_name", true}, {"GET", "user.id", false}}
	for i, c := range cases {
		l.Next.Add(spans.Span{Trace: spans.TraceID(uint64(1 + i)), ID: spans.ID(1), Service: "a", Name: c.name, Start: comparedStart, Attributes: spans.Attributes{c.key: "chat"}})
	}
	l.Push("shop", false)
	for i, c := range cases {
		l.want(c.name, askRoles[outcomesAnswer](l, "outcomes", "trace", fmt.Sprintf("%x", spans.TraceID(uint64(1+i)))).Models, fmt.Sprint(c.want))
	}
}
