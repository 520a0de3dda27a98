package clewapi

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/analysis/errorgroups"
	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/loadgen/harmless"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

const (
	serverKind   = ptrace.SpanKindServer
	clientKind   = ptrace.SpanKindClient
	internalKind = ptrace.SpanKindInternal
)

// rolesLab serves the ten minutes after comparedStart to the tenant shop.
type rolesLab struct {
	*lab.Lab
	api     http.Handler
	headers []string
	// params are added to every request, as in askRoles.
	params []string
	lastID uint64
	// lacks is a part of what answers must say that they lack, except those to TraceQL. If it is empty, all must be complete.
	lacks string
}

func newRolesLab(t *testing.T) *rolesLab {
	l := &rolesLab{Lab: lab.New(t), headers: []string{tenant.Header, "shop"}}
	l.Received = comparedStart.Add(10 * time.Minute)
	l.overrule()
	return l
}

func (l *rolesLab) overrule(roles ...string) { l.configure(roles, nil) }

func (l *rolesLab) configure(roles, outcomes []string) {
	cfg := limits.DefaultConfig()
	cfg.Metrics.Roles = roles
	cfg.Metrics.Outcomes = outcomes
	source, err := limits.New(cfg, limits.Options{})
	if err != nil {
		l.Fatal(err)
	}
	l.api = New(frontend.DefaultConfig(), l.Querier, frontend.Options{Multitenancy: true, Limits: source})
}

// chain adds a trace in which each span is the parent of the next. The first takes 100 ms, and each other 10 ms less.
func (l *rolesLab) chain(second int, failed bool, list ...spans.Span) {
	first := l.lastID + 1
	for i, s := range list {
		if i > 0 {
			s.Parent = spans.ID(l.lastID)
		}
		l.lastID++
		s.ID = spans.ID(l.lastID)
		s.Trace = spans.TraceID(first)
		s.Start = comparedStart.Add(time.Duration(1000*second+100+5*i) * time.Millisecond)
		s.Duration = cmp.Or(s.Duration, time.Duration(100-10*i)*time.Millisecond)
		s.Status = cmp.Or(s.Status, spans.ErrorIf(failed))
		added := l.Next.Add(s)
		if s.Attributes["http.request.method"] != nil && s.Attributes["http.response.status_code"] == nil {
			added.Attributes().PutInt("http.response.status_code", map[bool]int64{false: 200, true: 500}[failed])
		}
	}
}

func served(service, path string) spans.Span {
	return spans.Span{Service: service, Namespace: "shop", Version: "v1", Name: "GET " + path, Kind: serverKind,
		Attributes: spans.Attributes{"http.request.method": "GET", "http.route": path, "url.path": path}}
}

func calling(service, host string) spans.Span {
	return spans.Span{Service: service, Namespace: "shop", Version: "v1", Name: "GET", Kind: clientKind,
		Attributes: spans.Attributes{"http.request.method": "GET", "server.address": host, "url.full": "http://" + host + "/list"}}
}

// sidecar returns a span of the sidecar of a service, for a call to reviews.
func sidecar(service string, kind ptrace.SpanKind, revision string) spans.Span {
	const host = "reviews.shop.svc.cluster.local:9080"
	return spans.Span{Service: service + ".shop", Name: host + "/*", Kind: kind, Attributes: spans.Attributes{
		"component": "proxy", "http.url": "http://" + host + "/list", "response_flags": "-", "istio.namespace": "shop", "istio.canonical_revision": revision}}
}

// change applies harmless changes to the spans that were added, and stores the result in a block.
func (l *rolesLab) change(changes ...harmless.Change) {
	pushes := []harmless.Push{{Received: comparedStart.Add(time.Second)}, {Received: comparedStart.Add(3 * time.Minute), OTLP: l.Next.OTLP()}}
	changed, err := harmless.Apply(pushes, harmless.Options{Changes: changes, Seed: testseed.New(l)})
	if err != nil {
		l.Fatal(err)
	}
	var all []byte
	for _, p := range changed.Pushes {
		all = append(all, p.OTLP...)
	}
	l.PushOTLP("shop", all, true)
}

// askRoles requests a route. params are pairs of a name and a value.
func askRoles[A any](l *rolesLab, route string, params ...string) (got A) {
	l.Helper()
	v := url.Values{"start": {fmt.Sprint(comparedStart.Unix())}, "end": {fmt.Sprint(comparedStart.Unix() + 600)}}
	for pair := range slices.Chunk(slices.Concat(l.params, params), 2) {
		v.Set(pair[0], pair[1])
	}
	w := ft.Get(l.api, "/api/clew/"+route+"?"+v.Encode(), l.headers...)
	body := w.Body.String()
	lacksAsExpected := !strings.Contains(body, `"incomplete"`)
	if l.lacks != "" && !v.Has("q") {
		lacksAsExpected = strings.Contains(body, l.lacks)
	}
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != http.StatusOK || !lacksAsExpected {
		l.Fatalf("%s %v: %d %.500s: %v", route, params, w.Code, w.Body, err)
	}
	return got
}

func (l *rolesLab) want(what string, got any, want string) {
	l.Helper()
	if text := fmt.Sprint(got); text != want {
		l.Errorf("%s:\n got %s\nwant %s", what, text, want)
	}
}

// follow checks that a link finds so many spans, and so many failed ones if there are any.
func (l *rolesLab) follow(calls, errors uint64, link ...string) {
	l.Helper()
	for failed, want := range map[string]uint64{"false": calls, "true": errors} {
		if failed == "true" && want == 0 {
			continue
		}
		params := append([]string{"failed", failed, "limit", "1"}, link...)
		l.want(fmt.Sprint(params), askRoles[spansAnswer](l, "spans", params...).StoredSpans, fmt.Sprint(want))
	}
}

func (l *rolesLab) page(service string) servicesAnswer {
	return askRoles[servicesAnswer](l, "services", "service", service)
}

// services returns the calls and errors of all services, after it has followed each count of their pages.
func (l *rolesLab) services() (lines []string) {
	for _, row := range askRoles[servicesAnswer](l, "services").Services {
		lines = append(lines, fmt.Sprintf("%s %d/%d", row.Name, row.Now.Calls, row.Now.Errors))
		l.follow(row.Now.Calls, row.Now.Errors, "service", row.Name, "incoming", "true")
		for role, apart := range map[string]*servicemap.Apart{"probe": row.Probes, "wait": row.Waits} {
			if apart != nil {
				l.follow(apart.Calls, apart.Errors, "service", row.Name, "role", role)
			}
		}
		page := l.page(cmp.Or(append(row.Sidecars, row.Name)...))
		l.want("the page of "+row.Name, page.Services[0].Now, fmt.Sprint(row.Now))
		for _, o := range append(page.Services, page.Operations...) {
			l.follow(o.Now.Calls, 0, "q", cmp.Or(o.Query, filterOf(o.Condition)))
		}
		for _, o := range page.Operations {
			l.follow(o.Now.Calls, o.Now.Errors, "service", row.Name, "operation", o.Name, "kind", o.Kind, "role", string(o.Role))
		}
	}
	slices.Sort(lines)
	return lines
}

// edges is like services, for the edges that do not come from queues.
func (l *rolesLab) edges() (lines []string) {
	graph := askRoles[graphAnswer](l, "graph")
	kinds := map[string]string{}
	for _, n := range graph.Nodes {
		kinds[n.Name] = n.Kind
		if n.Kind == "service" {
			own := l.page(n.Name).Services[0].Now
			l.want("the node "+n.Name, []any{n.Now.Calls, n.Now.Errors, n.Namespace}, fmt.Sprint([]any{own.Calls, own.Errors, "shop"}))
		}
	}
	for _, e := range graph.Edges {
		switch {
		case kinds[e.From] == "queue":
			continue
		case kinds[e.To] == "service":
			l.follow(e.Now.Calls, e.Now.Errors, "service", e.To, "caller", e.From, "callerKind", kinds[e.From])
		default:
			l.follow(e.Now.Calls, e.Now.Errors, "service", e.From, "dependency", e.To, "dependencyKind", kinds[e.To])
		}
		lines = append(lines, fmt.Sprintf("%s>%s %d/%d", e.From, e.To, e.Now.Calls, e.Now.Errors))
	}
	return lines
}

// versions is like services.
func (l *rolesLab) versions(service string) (lines []string) {
	for _, v := range askRoles[versionsAnswer](l, "versions", "service", service).Versions {
		l.follow(v.Calls, v.Errors, "q", v.Query)
		lines = append(lines, fmt.Sprintf("%s %d/%d", v.Name, v.Calls, v.Errors))
	}
	return lines
}

// arisen returns the errors that are no echoes, and those of probes. It follows the count of each group.
func (l *rolesLab) arisen(params ...string) (counts [2]int) {
	got := askRoles[errorsAnswer](l, "errors", append(params, "echoes", "true")...)
	for i, groups := range [][]*errorgroups.Group{got.Groups, got.Probes} {
		for _, g := range groups {
			found := askRoles[spansAnswer](l, "spans", append(params, "group", g.ID, "role", []string{"", "probe"}[i])...)
			l.want(g.Query, found.StoredSpans, fmt.Sprint(g.Count))
			l.want("named like a sidecar", strings.Contains(g.Services[0].Service, "."), "false")
			counts[i] += g.Count
			for _, echo := range g.EchoOf {
				counts[i] -= echo.Count
			}
		}
	}
	return counts
}
