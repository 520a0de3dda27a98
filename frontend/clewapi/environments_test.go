package clewapi_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/frontend/clewapi"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/integration/lab/compaction"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// environmentRequests must have a request for every endpoint. TRACE and SPAN stand for IDs of the environment.
var environmentRequests = []string{
	"/api/clew/breakdown?service=web;kind=server;slowest=20",
	"/api/clew/breakdown?q={ kind = server } >> { status = error };baseline={ resource.service.version = \"1\" };wholeTraces=true",
	"/api/clew/check?service=pay;version=2;timeout=1m",
	"/api/clew/compare?a=TRACE",
	"/api/clew/deployments",
	"/api/clew/deployments?service=pay",
	"/api/clew/differences?q={ kind = server };selection={ status = error }",
	"/api/clew/earlier?service=pay;ago=5m",
	"/api/clew/earlier?dependency=bank;dependencyKind=external;ago=5m",
	"/api/clew/environments",
	"/api/clew/errors?echoes=true",
	"/api/clew/find?text=user-3",
	"/api/clew/findings",
	"/api/clew/frequent-values?service=web",
	"/api/clew/graph",
	"/api/clew/links",
	"/api/clew/log-settings",
	"/api/clew/llm",
	"/api/clew/llm?conversation=talk-3",
	"/api/clew/names",
	"/api/clew/namespaces?namespaces=other",
	"/api/clew/operations?service=pay",
	"/api/clew/outcomes?trace=TRACE",
	"/api/clew/search?limit=7",
	"/api/clew/search?service=web;value=user-2;sort=slowest;limit=7",
	"/api/clew/instrumentation?service=pay",
	"/api/clew/services",
	"/api/clew/services?service=pay",
	"/api/clew/span?trace=TRACE;span=SPAN",
	"/api/clew/spans?service=pay;failed=true;limit=7",
	"/api/clew/spans?dependency=bank;dependencyKind=external;limit=7",
	"/api/clew/statements",
	"/api/clew/statements?name=bank;lines=true",
	"/api/clew/statements?name=receipts;lines=true",
	"/api/clew/totals",
	"/api/clew/versions?service=pay",
	"/api/search?q={ status = error } | count() > 1",
	"/api/search?q=by(kind) | count() > 1",
	"/api/metrics/query?q=({ status = error } | rate()) / ({ } | rate())",
	"/api/metrics/query_range?q={ } | quantile_over_time(duration, 0.9) by (span:operation);step=5m;exemplars=0",
	"/api/metrics/query_range?q={ span.user != nil } | count_over_time() by (span.user);step=90s;exemplars=0",
	"/api/v2/search/tags?scope=span",
	"/api/v2/search/tag/span:environment/values",
	"/api/v2/search/tag/name/values?q={ status = error }",
}

func TestEveryEndpointIsAskedForAnEnvironment(t *testing.T) {
	for pattern := range clewapi.Routes {
		if pattern == "GET /api/clew/customers" { // its incident decides the environments
			continue
		}
		asks := func(request string) bool { return strings.HasPrefix("GET "+request+"?", pattern+"?") }
		if !slices.ContainsFunc(environmentRequests, asks) {
			t.Errorf("add a request for %s to environmentRequests", pattern)
		}
	}
}

const newerKey, olderKey, ownKey = "deployment.environment.name", "deployment.environment", "k8s.cluster.name"

// naming is a way to name an environment, with attributes that must not count.
type naming struct {
	tenantsKey string
	resource   func(name string) spans.Attributes
	none       spans.Attributes
}

var namings = []naming{
	{"", func(name string) spans.Attributes { return spans.Attributes{newerKey: name, olderKey: "production"} }, spans.Attributes{ownKey: "production"}},
	{"", func(name string) spans.Attributes { return spans.Attributes{newerKey: 7, olderKey: name} }, spans.Attributes{newerKey: ""}},
	{ownKey, func(name string) spans.Attributes { return spans.Attributes{ownKey: name, newerKey: "production"} }, spans.Attributes{newerKey: "production"}},
}

// pushShops sends three shops to the tenant "all", and each also to a tenant of its own. Of their two pushes, flushes
// says how many go into blocks. The second shop is broken.
func pushShops(l *lab.Lab, rng *rand.Rand, by naming, flushes int) []*shop {
	odd := []struct{ sent, name string }{
		{`pr-7 "new" \ ü`, `pr-7 "new" \ ü`}, {strings.Repeat("é", 70), strings.Repeat("é", 64) + "…"}, {"<other>", "(other)"}, {"<none>", "(none)"},
	}[rng.IntN(4)]
	shops := []*shop{
		{environment: "production", resource: by.resource("production"), deployed: 25 + rng.IntN(10), broken: shopMinutes, perMinute: 4, firstTrace: 1e6},
		{environment: odd.name, resource: by.resource(odd.sent), deployed: 15 + rng.IntN(5), broken: 30, perMinute: 6, firstTrace: 2e6},
		{resource: by.none, deployed: 0, broken: shopMinutes, perMinute: 1, firstTrace: 3e6},
	}
	l.Received = shopStart.Add(shopMinutes * time.Minute)
	cut := 1 + rng.IntN(shopMinutes-1)
	for i, minutes := range [][2]int{{0, cut}, {cut, shopMinutes}} {
		all := spans.New()
		for _, s := range shops {
			own := spans.New()
			s.add(rng, minutes[0], minutes[1], all, own)
			l.PushOTLP(s.tenant(), own.OTLP(), false)
		}
		l.PushOTLP("all", all.OTLP(), flushes > i)
	}
	return shops
}

// TestEnvironmentsOracle compares the answers for each environment with those of a tenant that has only its traces.
func TestEnvironmentsOracle(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	first := rng.IntN(len(namings))
	for round := range effort.Rounds(t, 3, 9, 90) {
		// On the virtual clock, a busy machine cannot make the release checks of the versions time out.
		lab.At(t, shopStart.Add(shopMinutes*time.Minute), func(t *testing.T) {
			by, l := namings[(first+round)%len(namings)], lab.New(t)
			shops := pushShops(l, rng, by, (round+round/3)%3)
			api := newShopAPI(t, l, by.tenantsKey)
			if by.tenantsKey == "" && rng.IntN(2) == 0 {
				api = shopAPIOver(t, clusterOver(t, l), nil)
			}
			for _, s := range shops {
				api.compareWithTenant(s)
				api.checkStagesAndLag(s)
			}
			api.checkVersionsOfAll(shops)
			broken, healthy := api.ask("all", "/api/clew/findings", shops[1].parameter())["findings"], api.ask("all", "/api/clew/findings", "production")["findings"]
			if len(broken.([]any)) == 0 || len(healthy.([]any)) > 0 {
				t.Errorf("findings of the broken environment: %v, of production: %v", broken, healthy)
			}
		})
	}
}

// TestThinnedEnvironmentsOracle is the same comparison after retention rules have removed most traces.
func TestThinnedEnvironmentsOracle(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	cfg := compactor.DefaultConfig()
	cfg.Interval, cfg.RetentionRulesDelay, cfg.RetentionRulesFile = 10*time.Minute, 0, filepath.Join(t.TempDir(), "rules.yaml")
	const rules = `rules: [{query: '{ status = error }', retention: 7d}, {query: '{}', retention: 7d, share: 25%}, {query: '{}', retention: 1h}]`
	err := os.WriteFile(cfg.RetentionRulesFile, []byte(rules), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	lab.At(t, shopStart.Add(shopMinutes*time.Minute), func(t *testing.T) {
		l := lab.New(t)
		shops := pushShops(l, rng, namings[rng.IntN(2)], 2) // the compactor has the default attributes
		api := newShopAPI(t, l, "")
		exact := api.exactAnswers(shops)
		manifests, err := manifest.Open(l.Blocks.Store(), manifest.Options{})
		if err != nil {
			t.Fatal(err)
		}
		compaction.Run(t, l.Blocks.Store(), manifests, cfg, 6*time.Hour)

		api = newShopAPI(t, l, "") // without cached answers
		api.thinned = true
		for _, s := range shops {
			if len(api.storedTraces(s)) == s.perMinute*shopMinutes {
				t.Fatalf("environment %q has lost no trace", s.environment)
			}
			api.compareWithTenant(s)
		}
		api.checkVersionsOfAll(shops)
		for key, got := range api.exactAnswers(shops) {
			if got != exact[key] {
				t.Errorf("%s:\n got %s\nwant %s", key, got, exact[key])
			}
		}
	})
}

// exactAnswers returns TraceQL metrics by environment that the removal of spans must not change.
func (a shopAPI) exactAnswers(shops []*shop) map[string]string {
	a.t.Helper()
	answers := map[string]string{}
	add := func(query, environment string) {
		series := a.ask("all", "/api/metrics/query_range?step=5m;exemplars=0;q="+query, environment)["series"]
		if series == nil || len(series.([]any)) == 0 {
			a.t.Fatalf("%s has no series in %q", query, environment)
		}
		answers[query+" in "+environment] = jsonOf(series)
	}
	add("{ } | count_over_time() by (span:environment, resource.service.name)", "")
	add(`{ span:environment != "production" } | quantile_over_time(duration, 0.9) by (span:environment)`, "")
	for _, s := range shops {
		add("{ kind = server } | rate() by (span:operation)", s.parameter())
		add(fmt.Sprintf("{ span:environment = %q } | histogram_over_time(duration)", s.environment), "")
	}
	return answers
}

// checkStagesAndLag makes sure that the comparison has covered them.
func (a shopAPI) checkStagesAndLag(s *shop) {
	a.t.Helper()
	bank, queue := a.ask("all", "/api/clew/statements?name=bank", s.parameter()), a.ask("all", "/api/clew/statements?name=receipts", s.parameter())
	if !strings.Contains(jsonOf(bank["stages"]), `"stage":"pool"`) || !strings.Contains(jsonOf(queue["lag"]), `"service":"mail"`) {
		a.t.Errorf("environment %q has the stages %v, and the lag %v", s.environment, bank["stages"], queue["lag"])
	}
}

// storedTraces returns the search results for all requests to a shop.
func (a shopAPI) storedTraces(s *shop) []any {
	a.t.Helper()
	return a.ask("all", `/api/search?q={ name = "GET /cart" };limit=1000`, s.parameter())["traces"].([]any)
}

func (a shopAPI) compareWithTenant(s *shop) {
	a.t.Helper()
	stored := a.storedTraces(s)
	middle := stored[len(stored)/2].(map[string]any)
	span := middle["spanSet"].(map[string]any)["spans"].([]any)[0].(map[string]any)
	ids := strings.NewReplacer("TRACE", middle["traceID"].(string), "SPAN", span["spanID"].(string))
	for _, request := range environmentRequests {
		request = ids.Replace(request)
		got, want := a.ask("all", request, s.parameter()), a.ask(s.tenant(), request, "")
		delete(got, "metrics") // what Tempo's API has read
		delete(want, "metrics")
		a.asIfSelected(want, s.environment)
		if g, w := jsonOf(got), jsonOf(want); g != w {
			at := 0
			for g[at] == w[at] {
				at++
			}
			at = max(at-200, 0)
			a.t.Errorf("environment %q, %s:\n got …%.400s\nwant …%.400s", s.environment, request, g[at:], w[at:])
		}
	}
}

// asIfSelected makes the intended changes in an answer: its queries select the environment, its versions do not repeat
// it, and its incidents name it only as that of their alerts.
func (a shopAPI) asIfSelected(answer any, name string) {
	switch v := answer.(type) {
	case []any:
		for _, element := range v {
			a.asIfSelected(element, name)
		}
	case map[string]any:
		if v["environment"] == name {
			delete(v, "environment")
			if _, isIncident := v["attributesCompared"]; isIncident {
				v["alertEnvironment"] = name
			}
		}
		for _, member := range []string{"query", "urlQuery"} {
			if text, ok := v[member].(string); ok {
				q, err := traceql.Parse(text)
				if err != nil {
					a.t.Fatal(err)
				}
				v[member] = q.InEnvironment(name).String()
			}
		}
		a.asIfSelected(slices.Collect(maps.Values(v)), name)
	}
}

// checkVersionsOfAll checks that markers and versions are those of each environment, also if none is selected.
func (a shopAPI) checkVersionsOfAll(shops []*shop) {
	a.t.Helper()
	for field, request := range map[string]string{"deployments": "/api/clew/deployments", "versions": "/api/clew/versions?service=pay"} {
		list := func(id tenant.ID, own *shop) (texts []string) {
			for _, element := range a.ask(id, request, "")[field].([]any) {
				if own != nil { // among several environments, a check selects that of its version
					a.asIfSelected(element.(map[string]any)["check"], own.environment)
				}
				texts = append(texts, jsonOf(element))
			}
			return texts
		}
		got := list("all", nil)
		var want []string
		for _, s := range shops {
			want = append(want, list(s.tenant(), s)...)
		}
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) || len(got) < 2 || !strings.Contains(strings.Join(got, ""), `"environment":"production"`) {
			a.t.Errorf("%s:\n got %v\nwant %v", request, got, want)
		}
	}
}

func jsonOf(v any) string {
	text, _ := json.Marshal(v)
	return string(text)
}

// previewLab has one block with 5 spans of production, and one span of each of 60 preview environments.
func previewLab(t *testing.T) *lab.Lab {
	l := lab.New(t)
	l.Received = shopStart
	for n := range 65 {
		name := "production"
		if n < 60 {
			name = fmt.Sprintf("pr-%02d", n)
		}
		l.Next.Join(spans.Span{Trace: spans.TraceID(uint64(1 + n)), ID: spans.ID(1), Service: "web", Name: "get", Kind: ptrace.SpanKindServer,
			Start: shopStart.Add(time.Second), Resource: spans.Attributes{newerKey: name}})
	}
	l.Push("all", true)
	return l
}

func TestRareEnvironmentsCanBeFoundAndSelected(t *testing.T) {
	api := newShopAPI(t, previewLab(t), "")
	for request, want := range map[string]string{
		"/api/clew/environments?limit=2":                fmt.Sprintf(`{"environments":[{"name":"production","spans":5},{"name":"pr-00","spans":1}],"omitted":30,"otherSpans":29,"since":%d}`, shopStart.UnixMilli()),
		"/api/clew/environments?contains= PR-5;limit=1": `{"environments":[{"name":"pr-50","spans":1}],"omitted":9}`,
		"/api/clew/environments?contains=.*":            `{"environments":[]}`,
	} {
		if got := jsonOf(api.ask("all", request, "")); got != want {
			t.Errorf("%s: %s, want %s", request, got, want)
		}
	}
	for name, want := range map[string]float64{"pr-59": 1, "pr-00": 1, "production": 5, "<none>": 0, "absent": 0, "": 65} {
		if got := api.ask("all", "/api/clew/totals", name)["spans"]; got != want {
			t.Errorf("environment %q has %v spans, want %v", name, got, want)
		}
	}
}

// A block that has folded rare environments still answers for the others without its spans.
func TestMetricsOfAnEnvironmentComeFromRollups(t *testing.T) {
	api := newShopAPI(t, previewLab(t), "")
	for name, wantRollup := range map[string]bool{"production": true, "pr-59": false} {
		got := jsonOf(api.ask("all", "/api/metrics/query_range?q={ kind = server } | count_over_time();step=10m;exemplars=0;explain=true", name))
		count := map[bool]string{true: `"value":5`, false: `"value":1`}[wantRollup]
		if strings.Contains(got, "count from the index") != wantRollup || !strings.Contains(got, count) {
			t.Errorf("environment %s: %s", name, got)
		}
	}
}

func TestEnvironmentIsNeverIgnored(t *testing.T) {
	api := newShopAPI(t, previewLab(t), "")
	for request, name := range map[string]string{"/api/clew/usage": "production", "/api/clew/services": "<other>", "/api/search?q={}": "<unknown>"} {
		if w := api.get("all", request, name); w.Code != http.StatusBadRequest || !strings.Contains(w.Body.String(), "parameter environment") {
			t.Errorf("%s for %s: status %d, %s", request, name, w.Code, w.Body)
		}
	}
}

// A proxy often names no environment. The calls behind it keep their place in the tree.
func TestTracesAcrossEnvironmentsStayWhole(t *testing.T) {
	l := lab.New(t)
	l.Received = shopStart
	for n, service := range []string{"web", "proxy", "pay"} {
		s := spans.Span{Trace: spans.TraceID(1), ID: spans.ID(uint64(n + 1)), Parent: spans.ID(uint64(n)), Service: service, Name: "get",
			Kind: ptrace.SpanKindServer, Start: shopStart.Add(time.Second), Duration: time.Second}
		if service != "proxy" {
			s.Resource = spans.Attributes{newerKey: "production"}
		}
		l.Next.Join(s)
	}
	l.Push("all", false)
	api := newShopAPI(t, l, "")
	nodes, total := api.ask("all", "/api/clew/breakdown?service=web", "production")["nodes"], api.ask("all", "/api/clew/totals", "production")["spans"]
	if len(nodes.([]any)) != 3 || total != 2.0 {
		t.Errorf("%v spans, and the nodes %v", total, nodes)
	}
	if found := api.ask("all", "/api/clew/find?text=00000000000000000000000000000001", "staging"); found["traceId"] == nil {
		t.Errorf("a trace of another environment is not found by its ID: %v", found)
	}
}

func TestEmptyRangeNamesTheNewestSpans(t *testing.T) {
	l := lab.New(t)
	now := time.Now().Truncate(time.Minute)
	l.Received = now
	ago := func(hours int) time.Time { return now.Add(-time.Duration(hours) * time.Hour) }
	add := func(hours int, service, environment string) {
		l.Next.Join(spans.Span{Trace: spans.TraceID(uint64(hours)), ID: spans.ID(1), Service: service, Name: "get", Kind: ptrace.SpanKindServer,
			Start: ago(hours), Resource: spans.Attributes{newerKey: environment}})
	}
	add(90, "web", "production")
	add(70, "web", "staging")
	add(30, "web", "production")
	add(1, "clew", "production")
	l.Push("all", true)
	add(5, "web", "production")
	l.Push("other", false)

	for _, maxRange := range []time.Duration{0, 12 * time.Hour} {
		cfg := limits.DefaultConfig()
		cfg.Query.MaxRange = maxRange
		source, err := limits.New(cfg, limits.Options{})
		if err != nil {
			t.Fatal(err)
		}
		api := shopAPIOver(t, l.NewQuerier(querier.DefaultConfig(), querier.Options{Limits: source}), source)
		for _, c := range []struct {
			tenant      tenant.ID
			environment string
			start, want int // hours ago; 0 means none
		}{
			{"all", "", 2, 30}, {"all", "", 100, 30}, {"all", "staging", 31, 70}, {"other", "", 2, 5},
			{"all", "", 71, 0}, {"all", "absent", 2, 0}, {"nobody", "", 2, 0},
		} {
			var want any
			if c.want > 0 {
				want = float64(ago(c.want).UnixMilli())
			}
			request := fmt.Sprintf("/api/clew/environments?newest=true;start=%d;end=%d", ago(c.start).Unix(), ago(c.start-2).Unix())
			if got := api.ask(c.tenant, request, c.environment)["newest"]; got != want {
				t.Errorf("limit %v, %+v: newest is %v, want %v", maxRange, c, got, want)
			}
		}
	}
}
