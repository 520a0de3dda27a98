package clewapi

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	ft "github.com/clewtrace/clew/frontend/frontendtest"
	"github.com/clewtrace/clew/frontend/tempoapi"
	"github.com/clewtrace/clew/internal/loadgen/harmless"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
)

func TestOrdinaryLifeChangesNoCount(t *testing.T) {
	for _, changes := range [][]harmless.Change{
		{},
		{harmless.Probes, harmless.NestedServers, harmless.IdlePolls},
		{harmless.SidecarsSameName, harmless.Probes, harmless.NestedServers},
		{harmless.SidecarsOwnName, harmless.Probes, harmless.NestedServers},
		{harmless.SidecarsOnly, harmless.Probes},
	} {
		t.Run(fmt.Sprint(changes), func(t *testing.T) {
			l := newRolesLab(t)
			for i := range 50 {
				l.chain(1+3*i, i%10 == 0, served("web", "/"), calling("web", "reviews"), served("reviews", "/list"))
			}
			for i := range 7 { // reviews is down
				l.chain(160+i, true, served("web", "/"), calling("web", "reviews"))
			}
			l.change(changes...)
			reviews := "50/5"
			if strings.Contains(t.Name(), "sidecars") { // only they see the calls that reached no application
				reviews = "57/12"
			}
			isAdded := func(line string) bool { return strings.Contains(line, "-worker") }
			l.want("services", slices.DeleteFunc(l.services(), isAdded), "[reviews "+reviews+" web 57/12]")
			l.want("edges", slices.DeleteFunc(l.edges(), isAdded), "[user>web 57/12 web>reviews 57/12]")
			l.want("has rolled out", len(l.versions("reviews")) > 1, fmt.Sprint(len(changes) > 0))
			l.want("errors", l.arisen()[0], "12")
			l.want("has probes", l.page("web").Services[0].Probes != nil, fmt.Sprint(len(changes) > 0))
			l.want("notices", askRoles[instrumentationAnswer](l, "instrumentation", "service", "reviews").Notices, "[]")
		})
	}
}

// In the second half, reviews has an SDK without a version, and another revision.
func TestServiceGainsItsSDK(t *testing.T) {
	l := newRolesLab(t)
	application := served("reviews", "/list")
	application.Version = ""
	above := []spans.Span{served("web", "/"), calling("web", "reviews"), sidecar("web", clientKind, "v1")}
	for i := range 30 {
		l.chain(10*i, i%6 == 0, append(above, sidecar("reviews", serverKind, "v1"))...)
		l.chain(300+10*i, i%6 == 0, append(above, sidecar("reviews", serverKind, "v2"), application)...)
	}
	l.chain(5, true, above...) // no pod answers
	l.Push("shop", false)
	l.want("services", l.services(), "[reviews 60/10 web 61/11]")
	l.want("edges", l.edges(), "[user>web 61/11 web>reviews 61/11]")
	l.want("versions", l.versions("reviews.shop"), "[v1 30/5 v2 30/5]")
	l.want("errors", l.arisen("service", "reviews.shop"), "[10 0]")
	l.follow(30, 5, "service", "reviews", "operation", "GET /list", "caller", "web")
	row := l.page("reviews").Services[0]
	l.want("rates", slices.Compact(row.Lines.Rate), "[0.1]")
	l.want("time in the sidecar", row.ProxyTime, "0.01")
	l.want("markers", askRoles[deploymentsAnswer](l, "deployments").Marks, fmt.Sprintf("[{reviews v2  %d }]", comparedStart.Add(5*time.Minute).UnixMilli()))
	l.want("around the sidecar", len(askRoles[graphAnswer](l, "graph", "service", "reviews.shop").Edges), "1")
	l.want("dependencies", askRoles[namesAnswer](l, "names").Dependencies, "[]")
	l.want("spans", askRoles[totalsAnswer](l, "totals", "service", "reviews").Spans, "90")
	for role, want := range map[string]string{"": "60", "request": "60", "repeat": "30", "probe": "0"} {
		l.want("traces of "+role, len(askRoles[traceList](l, "search", "service", "reviews", "role", role, "limit", "100").Traces), want)
	}
	span := askRoles[spanAnswer](l, "span", "trace", "1", "span", "3")
	l.want("the outbound span", []any{span.Operation.Service, span.Role}, "[web repeat]")
	l.want("requests of the breakdown", askRoles[breakdownAnswer](l, "breakdown", "service", "reviews", "role", "request").Selection.Requests, "60")
	later := askRoles[breakdownAnswer](l, "breakdown", "service", "web", "role", "request", "start", fmt.Sprint(comparedStart.Unix()+300))
	l.want("time in both sidecars", later.Selection.ProxyTime, "0.02")
}

func TestRolesOfOperations(t *testing.T) {
	l := newRolesLab(t)
	query := spans.Span{Service: "graph", Name: "query Cart", Kind: internalKind,
		Attributes: spans.Attributes{"graphql.operation.type": "query", "graphql.operation.name": "Cart"}}
	step := spans.Span{Service: "cron", Name: "step", Kind: internalKind}
	for i := range 20 {
		query.Status = spans.ErrorIf(i < 10)
		l.chain(i, false, served("graph", "/graphql"), query)
		l.chain(i, false, spans.Span{Service: "cron", Name: "run", Kind: internalKind}, step, step)
		l.chain(i, true, served("canary", "/healthz"))
		l.chain(i, true, served("web", "/ok"))
		l.chain(i, false, served("web", "/"))
	}
	l.Push("shop", true)
	l.want("services", l.services(), "[canary 0/0 cron 20/0 graph 20/10 web 40/20]")
	l.want("errors", l.arisen(), "[30 20]")
	canary := l.page("canary")
	l.want("trouble with probes", slices.Concat(canary.Services[0].Trouble, canary.Operations[0].Trouble), "[]")
	first := l.page("graph").Operations[0]
	l.want("GraphQL", []any{first.Name, first.Role, first.Why}, "[query Cart request It is a GraphQL operation.]")
	l.follow(20, 10, "q", filterOf(l.page("graph").Services[0].Condition))

	l.overrule("web | GET /ok => probe", "canary | * => request")
	l.want("overruled services", l.services(), "[canary 20/20 cron 20/0 graph 20/10 web 20/0]")
	l.want("overruled edges", l.edges(), "[user>canary 20/20 user>graph 20/10 user>web 20/0]")
	l.want("overruled errors", l.arisen("service", "web"), "[0 20]")
	l.want("why", l.page("web").Operations[1].Why, "The setting metrics.roles gives it this role.")
}

func TestWaitsHaveFailuresButNoLatency(t *testing.T) {
	l := newRolesLab(t)
	command := func(service, name string, took time.Duration) spans.Span {
		return spans.Span{Service: service, Namespace: "shop", Name: name, Kind: clientKind, Duration: took,
			Attributes: spans.Attributes{"db.system": "redis", "db.statement": name + " jobs", "server.address": "cache"}}
	}
	for i := range 30 {
		l.chain(i, i < 20, command("worker", "BRPOP", 5*time.Second))
		l.chain(i, false, served("web", "/"), command("web", "LPUSH", time.Millisecond))
	}
	l.Push("shop", true)
	l.want("services", l.services(), "[web 30/0 worker 0/0]")
	l.want("edges", l.edges(), "[user>web 30/0 web>cache 30/0 worker>cache 30/20]")
	l.want("the worker", l.page("worker").Services[0].Trouble, "[failing]")
	got := askRoles[statementsAnswer](l, "statements", "name", "cache", "lines", "true")
	l.want("the cache", []any{got.Node.Now.Mean, *got.Node.Waits, got.Node.Trouble, got.Charts.Lines.P95[0] < 0.002}, "[0.001 {30 20} [failing] true]")
	wait := got.Statements[1]
	l.want("the wait", []any{wait.Wait, wait.Share, wait.Now.P95, wait.Now.Errors}, "[true 0 0 20]")
}

// The probes share their operation with the requests, and their prober sends a trace context but no spans.
func TestProbesAmongRequests(t *testing.T) {
	l := newRolesLab(t)
	probe := served("web", "/")
	probe.Attributes["user_agent.original"] = "kube-probe/1.33"
	probe.Parent = spans.ID(1 << 40)
	for i := range 12 {
		l.chain(100-i, i > 9, served("web", "/"))
		l.chain(100-i, i > 6, probe)
	}
	l.Push("shop", true)
	l.want("errors", l.arisen("service", "web"), "[2 5]")
	l.want("notices", askRoles[instrumentationAnswer](l, "instrumentation", "service", "web").Notices, "[]")
	for i, o := range l.page("web").Operations {
		l.follow(12, o.Now.Errors, "q", filterOf(o.Condition))
		typical := askRoles[compareAnswer](l, "compare", "a", fmt.Sprint(i+1)).Typical
		l.follow(12-o.Now.Errors, 0, "q", typical.Query)
	}
}

func TestSidecarsAddNoEnvironment(t *testing.T) {
	l := newRolesLab(t)
	application := served("reviews", "/list")
	application.Resource = spans.Attributes{"deployment.environment.name": "production"}
	l.chain(1, false, sidecar("reviews", serverKind, "v1"), application)
	l.Push("shop", false)
	l.want("environments", askRoles[environmentsAnswer](l, "environments").Environments, "[{production 2}]")
}

// reviews is down in the second half. ratings runs in two environments, so its sidecar belongs to neither.
func TestEnvironmentHasItsSidecars(t *testing.T) {
	l := newRolesLab(t)
	in := func(environment string, s spans.Span) spans.Span {
		s.Resource = spans.Attributes{"deployment.environment.name": environment}
		return s
	}
	above := []spans.Span{in("prod", served("web", "/")), in("prod", calling("web", "reviews")), sidecar("web", clientKind, "v1"), sidecar("reviews", serverKind, "v1")}
	for i := range 10 {
		l.chain(i, false, append(above, in("prod", served("reviews", "/list")))...)
		l.chain(500+i, true, above...)
		l.chain(i, false, sidecar("ratings", serverKind, "v1"), in([]string{"test", "staging"}[i%2], served("ratings", "/")))
	}
	l.Push("shop", true)
	l.params = []string{"environment", "staging"}
	l.lacks = `ratings.shop\", are left out`
	l.want("staging", l.services(), "[ratings 5/0]")
	l.lacks = ""
	l.params = []string{"environment", "prod"}
	l.want("services", l.services(), "[reviews 20/10 web 20/10]")
	l.want("edges", l.edges(), "[user>web 20/10 web>reviews 20/10]")
	l.want("versions", l.versions("reviews"), "[v1 20/10]")
	l.want("errors", l.arisen("service", "reviews"), "[10 0]")
	l.want("the environment of a sidecar's span", askRoles[spanAnswer](l, "span", "trace", "1", "span", "3").OtherEnvironment, "")
	tempo := tempoapi.New(frontend.DefaultConfig(), l.Querier, l.Querier, frontend.Options{Multitenancy: true})
	search := fmt.Sprintf("/api/search?environment=prod&start=%d&end=%d&q={span.component=`proxy`}&limit=99", comparedStart.Unix(), comparedStart.Unix()+600)
	for more, want := range map[string]string{"": "[200 0]", "&sidecars=true": "[200 20]", "&sidecars=some": "[400 0]"} {
		got := ft.Get(tempo, search+more, l.headers...)
		l.want("Tempo's search"+more, []int{got.Code, strings.Count(got.Body.String(), `"traceID"`)}, want)
	}

	l.params = append(l.params, "start", fmt.Sprint(comparedStart.Unix()+480))
	l.want("long after the last span of reviews", l.services(), "[reviews 10/10 web 10/10]")
	l.headers = append(l.headers, tenant.NamespacesHeader, "bank")
	l.want("a restricted user", l.services(), "[]")
}

// reviews is down in the second half, when it has one span elsewhere.
func TestStraySpanDetachesNoSidecar(t *testing.T) {
	for elsewhere, resource := range map[string]spans.Attributes{"dev": {"deployment.environment.name": "dev"}, "<none>": nil} {
		l := newRolesLab(t)
		application := served("reviews", "/list")
		application.Resource = spans.Attributes{"deployment.environment.name": "prod"}
		for i := range 30 {
			l.chain(i, false, sidecar("reviews", serverKind, "v1"), application)
			l.chain(500+i, true, sidecar("reviews", serverKind, "v1"))
		}
		application.Resource = resource
		l.chain(510, false, application)
		l.Push("shop", true)
		l.want("environments", askRoles[environmentsAnswer](l, "environments").Environments, "[{prod 90} {"+elsewhere+" 1}]")
		l.params = []string{"environment", "prod"}
		l.want("services", l.services(), "[reviews 60/30]")
		l.params = append(l.params, "start", fmt.Sprint(comparedStart.Unix()+480))
		l.want("when the stray is the only span", l.services(), "[reviews 30/30]")
	}
}

func TestSidecarsGrantNothing(t *testing.T) {
	l := newRolesLab(t)
	for i := range 5 {
		l.chain(i, false, served("web", "/"), sidecar("reviews", serverKind, "secret"))
	}
	l.Push("shop", true)
	seen := func() string {
		var namespaces []string
		for _, n := range askRoles[graphAnswer](l, "graph").Nodes {
			if strings.HasPrefix(n.Name, "reviews") {
				namespaces = append(namespaces, n.Namespace)
			}
		}
		return fmt.Sprint(namespaces, l.versions("reviews.shop"))
	}
	l.want("the tenant", seen(), "[shop] [secret 5/0]")
	l.headers = append(l.headers, tenant.NamespacesHeader, "shop")
	l.want("a restricted user", seen(), "[] [ 5/0]")
	l.headers = []string{tenant.Header, "other"}
	l.want("another tenant", seen(), "[] []")
}

// The sidecar times out on calls that the application finishes, and the HTTP server fails after a GraphQL operation.
func TestFailuresOfOuterSpansCount(t *testing.T) {
	l := newRolesLab(t)
	proxy := sidecar("reviews", serverKind, "v1")
	carrier := served("graph", "/graphql")
	query := spans.Span{Service: "graph", Namespace: "shop", Name: "query Cart", Kind: internalKind, Attributes: spans.Attributes{"graphql.operation.type": "query"}}
	for i := range 20 {
		proxy.Status = spans.ErrorIf(i < 4)
		carrier.Status = proxy.Status
		l.chain(i, i > 17, proxy, served("reviews", "/list"))
		l.chain(i, i > 17, carrier, query)
	}
	l.chain(30, true, proxy)
	l.Push("shop", false)
	l.want("services", l.services(), "[graph 20/6 reviews 21/7]")
}

func TestTwoEnvoysCountOnce(t *testing.T) {
	l := newRolesLab(t)
	own := spans.Span{Service: "reviews", Name: "ingress", Kind: serverKind, Attributes: spans.Attributes{"component": "proxy"}}
	layers := []spans.Span{sidecar("reviews", serverKind, "v1"), own, served("reviews", "/list")}
	for i := range 12 {
		l.chain(i, i%3 < 2, layers[:1+i%3]...)
	}
	l.Push("shop", false)
	l.want("services", l.services(), "[reviews 12/8]")
}

// Of ten messages, one fails before it is processed, one in both of its spans, and one in only one of them.
func TestTwoConsumerSpansCountOnce(t *testing.T) {
	t.Run("the first", func(t *testing.T) { checkTwoConsumerSpans(t, []int{0, 4, 8}, []int{4}) })
	t.Run("the second", func(t *testing.T) { checkTwoConsumerSpans(t, []int{0, 4}, []int{4, 8}) })
}

func checkTwoConsumerSpans(t *testing.T, failFirst, failSecond []int) {
	const local = 0x100
	const remote = 0x300
	l := newRolesLab(t)
	add := func(service, name string, message int, id, parent uint64, flags uint32, failed bool) {
		l.Next.Add(spans.Span{Service: service, Name: name, Kind: ptrace.SpanKindConsumer, Trace: spans.TraceID(uint64(1 + message)),
			ID: spans.ID(id), Parent: spans.ID(parent), Start: comparedStart.Add(time.Duration(message)*time.Minute + time.Second), Duration: time.Second,
			Status: spans.ErrorIf(failed), Attributes: spans.Attributes{"messaging.system": "rabbitmq"}}).SetFlags(flags)
	}
	for i := range 10 {
		add("sender", "mail process", i, 1, 0, local, false)
		add("nested", "orders process", i, 2, 1, remote, slices.Contains(failFirst, i))
		add("siblings", "orders receive", i, 3, 1, remote, slices.Contains(failFirst, i))
		if i > 0 {
			add("nested", "listener", i, 4, 2, local, slices.Contains(failSecond, i))
			add("siblings", "process orders", i, 5, 1, remote, slices.Contains(failSecond, i))
		}
	}
	l.Push("shop", false)
	l.want("services", l.services(), "[nested 10/3 sender 10/0 siblings 10/3]")
}

func TestSidecarsNameSelectsItsNamespace(t *testing.T) {
	l := newRolesLab(t)
	for _, namespace := range []string{"shop", "bank"} {
		application := served("reviews", "/list")
		application.Resource = spans.Attributes{"service.namespace": namespace}
		l.chain(1, false, application)
	}
	l.chain(1, false, sidecar("reviews", serverKind, "v1"))
	l.Push("shop", false)
	if got := l.page("reviews.shop").Services[0].ServiceNamespace; got == nil || *got != "shop" {
		t.Errorf("the namespace is %v", got)
	}
}

// Node's instrumentation marks only resolvers, unless it has a hook.
func TestFailedResolvers(t *testing.T) {
	for _, hooked := range []bool{false, true} {
		l := newRolesLab(t)
		query := spans.Span{Service: "graph", Name: "query Cart", Kind: internalKind, Attributes: spans.Attributes{"graphql.operation.type": "query"}}
		resolver := spans.Span{Service: "graph", Name: "graphql.resolve cart", Kind: internalKind, Attributes: spans.Attributes{"graphql.field.path": "cart"}}
		for i := range 10 {
			query.Status = spans.ErrorIf(hooked && i < 4)
			resolver.Status = spans.ErrorIf(i < 4)
			l.chain(i, false, served("graph", "/graphql"), query, resolver)
		}
		l.Push("shop", false)
		l.want("services", l.services(), "[graph 10/4]")
		var failing []any
		for _, o := range l.page("graph").Operations {
			if o.Role == "request" && o.Now.Errors > 0 {
				failing = append(failing, o.Name, o.Now.Errors)
			}
		}
		l.want("failed requests", failing, "[query Cart 4]")
		l.follow(4, 0, "q", `{ span:class = "resolver" && status = error } << { span:class = "graphql" }`)
	}
}
