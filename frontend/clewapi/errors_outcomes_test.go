package clewapi

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/mcpapi"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// groups returns the services and counts of the groups of errors, after it has followed both links of each.
func (l *rolesLab) groups(params ...string) (lines []string) {
	l.Helper()
	found := askRoles[errorsAnswer](l, "errors", params...)
	l.want("the limits", found.Cut, "[]")
	for _, g := range found.Groups {
		count := fmt.Sprint(g.Count)
		l.want(g.Query, askRoles[spansAnswer](l, "spans", "q", g.Query).StoredSpans, count)
		l.want("the members", askRoles[spansAnswer](l, "spans", append([]string{"group", g.ID}, params...)...).StoredSpans, count)
		line := g.Services[0].Service + " " + count
		for _, origin := range g.EchoOf {
			line += " from " + origin.Service
		}
		lines = append(lines, line)
	}
	slices.Sort(lines)
	return lines
}

func TestErrorsHaveRequestsWithoutACode(t *testing.T) {
	l := newRolesLab(t)
	unanswered := answering(served("reviews", "/list"), 0)
	delete(unanswered.Attributes, "http.response.status_code")
	unanswered.Start = comparedStart
	unanswered.Duration = 1e6
	for i := range 10 {
		l.chain(i, false, calling("web", "reviews"), served("reviews", "/list"))
	}
	for i := range 7 {
		unanswered.Trace = spans.TraceID(uint64(1000 + i))
		unanswered.ID = spans.ID(2)
		unanswered.Parent = spans.ID(0)
		if i < 4 {
			call := answering(calling("web", "reviews"), 502)
			call.Trace = unanswered.Trace
			call.ID = spans.ID(1)
			call.Start = comparedStart
			call.Duration = 2e6
			l.Next.Add(call)
			unanswered.Parent = call.ID
		}
		l.Next.Add(unanswered)
	}
	l.chain(0, false, answering(served("reviews", "/list"), 500))
	l.Push("shop", true)
	now := l.page("reviews").Services[0].Now
	l.want("the page", []uint64{now.Errors, now.Cancelled}, "[5 3]")
	l.want("failed requests", l.groups("service", "reviews", "role", "request"), "[reviews 1 reviews 4]")
	l.want("failed spans", l.groups("service", "reviews"), "[reviews 1 reviews 4]")
	l.want("cancelled requests", l.groups("service", "reviews", "role", "request", "outcome", "cancelled"), "[reviews 3]")
	l.want("refused requests", l.groups("service", "reviews", "role", "request", "outcome", "refused"), "[]")
	l.want("all services", l.groups("echoes", "true"), "[reviews 1 reviews 4 web 4 from reviews]")
}

func TestEarlierOutcomesWin(t *testing.T) {
	l := newRolesLab(t)
	for _, service := range []string{"a", "b"} {
		for _, path := range []string{"/x", "/y"} {
			for _, code := range []int{401, 404} {
				l.chain(0, false, answering(served(service, path), code))
			}
		}
	}
	l.Push("shop", true)
	for _, c := range []struct {
		rules           []string
		failed, refused int
	}{
		{[]string{"* | 404 => failed"}, 4, 4},
		{[]string{"a | * | 404 => failed"}, 2, 6},
		{[]string{"a | GET /x | 404 => ok", "* | 404 => failed"}, 3, 4},
		{[]string{"a | * | 404 => refused", "* | 404 => failed"}, 2, 6},
		{[]string{"* | 404 => refused", "* | refused => failed"}, 4, 4},
		{[]string{"GET /x | refused => ok", "* | 4xx => failed"}, 4, 0},
	} {
		l.configure(nil, c.rules)
		for outcome, want := range map[string]int{"failed": c.failed, "refused": c.refused} {
			l.want(fmt.Sprint(c.rules, outcome), len(l.groups("outcome", outcome)), fmt.Sprint(want))
		}
		l.outcomes(l.page("a").Services[0].Now, "service", "a", "role", "request")
	}
}

func TestOutcomesOfManyOperationsKeepErrorsSmall(t *testing.T) {
	l := newRolesLab(t)
	const services = 20
	const operations = 400
	letters := strings.NewReplacer("0", "g", "1", "h", "2", "i", "3", "j", "4", "k", "5", "l", "6", "m", "7", "n", "8", "o", "9", "p")
	for i := range services * operations {
		l.chain(0, false, answering(served(fmt.Sprint("s", i%services), letters.Replace(fmt.Sprint("/", i/services))), 404))
	}
	l.Push("shop", true)
	l.lacks = "errors are in no group"
	for _, rule := range []string{"* | 404 => failed", "GET /* | 404 => failed"} {
		l.configure(nil, []string{rule})
		found := askRoles[errorsAnswer](l, "errors", "before", "0s")
		l.want(rule, found.Spans, fmt.Sprint(services*operations))
		for _, g := range found.Groups {
			if len(g.Query) > 600 {
				t.Fatalf("%s: a query has %d bytes: %.1000s", rule, len(g.Query), g.Query)
			}
		}
	}
	l.lacks = ""
	l.configure(nil, []string{"* | 404 => failed"})
	l.want("the page", l.page("s0").Outcomes.Failed, `(span:outcome = "failed" || (span:outcome = "refused" && span:code = 404))`)
}

func TestLinksFollowTheTenantsOutcomes(t *testing.T) {
	l := newRolesLab(t)
	for i := range 30 {
		code := []int{200, 429, 429}[i%3]
		l.chain(i, false, served("web", "/"), answering(calling("web", "reviews"), code), answering(served("reviews", "/list"), code))
	}
	l.Push("shop", true)
	l.want("the map without rules", askRoles[graphAnswer](l, "graph").Failed, "")
	l.configure(nil, []string{"reviews | * | 429 => failed"})
	l.want("the map", askRoles[spansAnswer](l, "spans", "q", filterOf(askRoles[graphAnswer](l, "graph").Failed)).StoredSpans, "20")
	slow := askRoles[spansAnswer](l, "spans", "service", "reviews", "incoming", "true", "q", "{ duration > 1ms }", "exceptFailed", "true")
	l.want("the slow calls", slow.StoredSpans, "10")
}

// askTool returns the answer of a tool of MCP, without the escapes of its quotes.
func (l *rolesLab) askTool(source *limits.Source, tool string, arguments map[string]string) string {
	options := frontend.Options{Multitenancy: true, Limits: source}
	routes := http.NewServeMux()
	routes.Handle("/api/", tempoapi.New(frontend.DefaultConfig(), l.Querier, l.Querier, options))
	routes.Handle("/api/clew/", New(frontend.DefaultConfig(), l.Querier, options))
	call, _ := json.Marshal(map[string]any{"jsonrpc": "2.0", "id": 1, "method": "tools/call", "params": map[string]any{"name": tool, "arguments": arguments}})
	r := httptest.NewRequest(http.MethodPost, "/api/mcp", strings.NewReader(string(call)))
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("Accept", "application/json, text/event-stream")
	r.Header.Set(tenant.Header, "shop")
	w := httptest.NewRecorder()
	mcpapi.New(routes, "1", frontend.DefaultConfig()).ServeHTTP(w, r)
	return strings.ReplaceAll(w.Body.String(), `\"`, `"`)
}

func TestToolsFollowTheTenantsOutcomes(t *testing.T) {
	l := newRolesLab(t)
	l.chain(0, false, answering(served("web", "/"), 499), answering(calling("web", "reviews"), 429), answering(served("reviews", "/list"), 429))
	l.Push("shop", true)
	cfg := limits.DefaultConfig()
	cfg.Metrics.Outcomes = []string{"reviews | * | 429 => failed"}
	source, err := limits.New(cfg, limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		tool      string
		arguments map[string]string
		want      string
	}{
		{"get-trace", map[string]string{"trace_id": fmt.Sprintf("%x", spans.TraceID(1))}, `"errorCount":1,"refusedCount":1,"cancelledCount":1,`},
		{"get-errors", map[string]string{"outcome": "cancelled", "end": fmt.Sprint(comparedStart.Unix() + 600)}, `HTTP 499`},
	} {
		if got := l.askTool(source, c.tool, c.arguments); !strings.Contains(got, c.want) {
			t.Errorf("%s lacks %s: %s", c.tool, c.want, got)
		}
	}
}

func TestErrorsOfADependencyHaveTheServerSpansOfProxies(t *testing.T) {
	l := newRolesLab(t)
	for i, callee := range []string{"bank", "bank", "mail"} {
		l.chain(i, true, spans.Span{Service: "gateway", Name: "ingress", Kind: serverKind, Attributes: spans.Attributes{
			"component": "proxy", "upstream_cluster": callee, "response_flags": "UH", "http.status_code": "503"}})
	}
	l.Push("shop", true)
	for _, service := range []string{"", "gateway"} {
		found := askRoles[errorsAnswer](l, "errors", "service", service, "dependency", "bank", "dependencyKind", "external")
		if len(found.Groups) != 1 || found.Groups[0].Count != 2 {
			t.Errorf("service %q: got %+v", service, found.Groups)
		}
	}
}
