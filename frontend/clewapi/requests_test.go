package clewapi

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// hop is a span with those below it.
type hop struct {
	spans.Span
	below []hop
}

// httpHop returns a span of HTTP. Its name has the method, and may have the route.
func httpHop(service string, kind ptrace.SpanKind, name, path string, code int, below ...hop) hop {
	attributes := spans.Attributes{"url.path": path, "http.response.status_code": code}
	method, route, hasRoute := strings.Cut(name, " ")
	attributes["http.request.method"] = method
	if hasRoute {
		attributes["http.route"] = route
	}
	return hop{spans.Span{Service: service, Namespace: service, Name: name, Kind: kind, Attributes: attributes}, below}
}

func server(service, name, path string, code int, below ...hop) hop {
	return httpHop(service, serverKind, name, path, code, below...)
}

func client(service, path string, code int, below ...hop) hop {
	return httpHop(service, clientKind, "GET", path, code, below...)
}

// traefik has a name that does not give it away.
func traefik(path string, code int, calls ...hop) hop {
	h := server("front", "GET", path, code, calls...)
	h.Scope = "github.com/traefik/traefik"
	return h
}

// forwarded returns a call of traefik, with the status of its answer.
func forwarded(to hop) hop {
	return client("front", fmt.Sprint(to.Attributes["url.path"]), to.Attributes["http.response.status_code"].(int), to)
}

func operation(name string, failed bool, below ...hop) hop {
	attributes := spans.Attributes{"graphql.operation.type": "query", "graphql.operation.name": name}
	return hop{spans.Span{Service: "shop", Namespace: "shop", Name: "query " + name, Kind: internalKind, Attributes: attributes, Status: spans.ErrorIf(failed)}, below}
}

func (h hop) named(name string) hop {
	h.Name = name
	return h
}

func (h hop) with(key string, value any) hop {
	h.Attributes = maps.Clone(h.Attributes)
	h.Attributes[key] = value
	return h
}

func (h hop) taking(d time.Duration) hop {
	h.Duration = d
	return h
}

// plant adds a trace and returns its ID. The children of a span run one after the other within it.
func (l *rolesLab) plant(second int, root hop) string {
	id := spans.TraceID(l.lastID + 1)
	var add func(h hop, parent uint64, start time.Time, length time.Duration)
	add = func(h hop, parent uint64, start time.Time, length time.Duration) {
		l.lastID++
		own := l.lastID
		h.Trace, h.ID, h.Parent, h.Start, h.Duration = id, spans.ID(own), spans.ID(parent), start, cmp.Or(h.Duration, length)
		l.Next.Add(h.Span)
		part := h.Duration / time.Duration(10*len(h.below)+1)
		for i, child := range h.below {
			add(child, own, start.Add(time.Duration(10*i+1)*part), 9*part)
		}
	}
	add(root, 0, comparedStart.Add(time.Duration(second)*time.Second), 100*time.Millisecond)
	return fmt.Sprintf("%x", id)
}

// knownAs returns what a list says of a trace, after it has checked that the route for the trace's page agrees.
func (l *rolesLab) knownAs(id string) string {
	l.Helper()
	listed := askRoles[traceList](l, "search", "q", `{ trace:id = "`+id+`" }`, "outcomes", "true").Traces[0]
	l.want("the request on the page of "+id, askRoles[outcomesAnswer](l, "outcomes", "trace", id).Request, fmt.Sprint(listed.Request))
	name := listed.RootService + " " + listed.RootOperation
	if listed.Request != nil {
		name = listed.Request.Service + " " + listed.Request.Operation
	}
	return strings.TrimSpace(fmt.Sprintf("%s: %s %s", name, listed.Outcome.Outcome, listed.Outcome.Status))
}

func TestTraceIsKnownByItsRequest(t *testing.T) {
	order := func(code int, below ...hop) hop {
		return server("orders", "GET /orders/{id}", "/orders/7", code, below...)
	}
	price := func(from string, code int) hop {
		return client(from, "/price", code, server("prices", "GET /price", "/price", code))
	}
	graphql := func(code int, operations ...hop) hop { return server("shop", "POST", "/graphql", code, operations...) }
	stranger := func(name, path string, to hop) hop {
		return server("lobby", name, path, 200, client("lobby", path, 200, to))
	}
	login := client("front", "/verify", 200, server("logins", "GET /verify", "/verify", 200)).named("AuthRequest")
	mirror := forwarded(server("shadow", "GET /orders/{id}", "/orders/7", 500)).taking(time.Second)
	var many []hop
	for range 600 {
		many = append(many, client("orders", "/price", 200))
	}
	const found = "orders GET /orders/{id}: "
	cases := []struct {
		name string
		root hop
		want string
	}{
		{"no proxy", order(200, price("orders", 500)), found + "ok 200"},
		{"a proxy", traefik("/orders/7", 200, forwarded(order(200))), found + "ok 200"},
		{"a failed call that is handled", traefik("/orders/7", 200, forwarded(order(200, price("orders", 500)))), found + "ok 200"},
		{"a proxy that hides a failure", traefik("/orders/7", 200, forwarded(order(500))), found + "failed 500"},
		{"a refusal", traefik("/orders/7", 404, forwarded(order(404))), found + "refused 404"},
		{"a retry", traefik("/orders/7", 200, forwarded(order(503)), forwarded(order(200))), found + "ok 200"},
		{"a retry without a span", traefik("/orders/7", 200, forwarded(order(503)), client("front", "/orders/7", 200)), found + "ok 200"},
		{"a proxy that gives up", traefik("/orders/7", 504, forwarded(order(200))), found + "failed 504"},
		{"a check of the login", traefik("/orders/7", 200, login, forwarded(order(200))), found + "ok 200"},
		{"an application that is down", traefik("/orders/7", 502, login, client("front", "/orders/7", 502)), "front GET: failed 502"},
		{"a mirror", traefik("/orders/7", 200, forwarded(order(200)), mirror), found + "ok 200"},
		{"no route anywhere", traefik("/wp-admin", 404, forwarded(server("orders", "GET", "/wp-admin", 404))), "front GET: refused 404"},
		{"a proxy with a route", traefik("/orders/7", 200, forwarded(order(200))).with("http.route", "/orders"), found + "ok 200"},
		{"a proxy without client spans", server("mesh", "ingress", "/v2/7", 200, order(200)).with("component", "proxy"), found + "ok 200"},
		{"a server that ends late", server("edge", "handler", "/orders/7", 200, order(500).taking(time.Minute)), found + "failed 500"},
		{"GraphQL that ends late", server("edge", "handler", "/graphql", 200, graphql(200, operation("Cart", true)).taking(time.Minute)), "shop query Cart: failed"},
		{"a retry that ends late", server("edge", "handler", "/orders/7", 200, order(503), order(200).taking(time.Minute)), found + "ok 200"},
		{"a mirror without client spans", server("edge", "handler", "/orders/7", 200, order(200), mirror.below[0].taking(time.Minute)), found + "ok 200"},
		{"work after the answer", server("web", "GET", "/cart", 200, order(500).taking(time.Minute)), "web GET: ok 200"},
		{"an unknown proxy", stranger("GET", "/orders/7", order(200)), found + "ok 200"},
		{"one that removes a prefix", stranger("session", "/api/orders/7", order(200)), found + "ok 200"},
		{"one with a catch-all", stranger("GET /api/*", "/api/orders/7", order(200)), found + "ok 200"},
		{"one without paths", stranger("GET", "", order(200)), found + "ok 200"},
		{"several in a row", stranger("GET", "/orders/7", traefik("/orders/7", 200, forwarded(stranger("session", "/orders/7", order(500))))), found + "failed 500"},
		{"a browser", client("browser", "/orders/7", 200, traefik("/orders/7", 200, forwarded(order(200)))), found + "ok 200"},
		{"an application without a router", server("web", "GET", "/cart", 200, price("web", 500)), "web GET: ok 200"},
		{"an application with the route of its callee", server("web", "GET /price", "/price", 200, price("web", 500)), "web GET /price: ok 200"},
		{"many calls", traefik("/orders/7", 500, forwarded(order(500, many...))), found + "failed 500"},
		{"GraphQL", graphql(200, operation("Cart", false)), "shop query Cart: ok 200"},
		{"GraphQL at another path", server("shop", "POST /query", "/query", 200, operation("Cart", true)), "shop query Cart: failed"},
		{"GraphQL behind a proxy", traefik("/graphql", 200, forwarded(graphql(200, operation("Cart", true)))), "shop query Cart: failed"},
		{"a batch", graphql(200, operation("Cart", false), operation("Offers", true)), "shop query Offers: failed"},
		{"a page that runs an operation", server("shop", "GET /cart", "/cart", 200, operation("Cart", true)), "shop GET /cart: ok 200"},
	}
	for _, inBlock := range []bool{false, true} {
		l := newRolesLab(t)
		var ids []string
		for i, c := range cases {
			ids = append(ids, l.plant(i, c.root))
		}
		l.Push("shop", inBlock)
		for i, c := range cases {
			l.want(c.name, l.knownAs(ids[i]), c.want)
		}
	}
}

// A failure that was handled comes first, and more calls than a list reads come before the one that counts.
func TestOriginIsThatOfTheRequest(t *testing.T) {
	l := newRolesLab(t)
	resolver := hop{Span: spans.Span{Service: "shop", Name: "load", Status: spans.ErrorIf(true), Message: "no stock"}}
	for _, calls := range []int{1, 600} {
		below := []hop{client("shop", "/flags", 503)}
		for range calls {
			below = append(below, client("shop", "/flags", 200))
		}
		id := l.plant(calls/10, server("shop", "POST", "/graphql", 200, below[0], operation("Cart", true, append(below[1:], resolver)...)))
		l.Push("shop", false)
		origin := askRoles[traceList](l, "find", "text", id, "outcomes", "true").Traces[0].Outcome.Origin
		l.want("the origin in a list", origin.Message, "no stock")
		l.want("the origin on the page", askRoles[outcomesAnswer](l, "outcomes", "trace", id).Origin, origin.SpanID)
	}
}

// Every user may see the names of spans, but not the routes and the codes in their attributes.
func TestRequestShowsNothingHidden(t *testing.T) {
	l := newRolesLab(t)
	id := l.plant(1, traefik("/secret/7", 200, forwarded(server("orders", "GET /secret/{id}", "/secret/7", 503).named("GET"))))
	l.Push("shop", true)
	l.want("without a restriction", l.knownAs(id), "orders GET /secret/{id}: failed 503")
	l.headers = append(l.headers, tenant.NamespacesHeader, "front")
	l.want("for the team of the proxy", l.knownAs(id), "front GET: ok 200")
	l.headers[len(l.headers)-1] = "orders"
	l.want("for the team of the application", l.knownAs(id), "orders GET /secret/{id}: failed 503")
}

func TestToolsKnowATraceByItsRequest(t *testing.T) {
	l := newRolesLab(t)
	id := l.plant(1, traefik("/graphql", 200, forwarded(server("shop", "POST", "/graphql", 200, operation("Cart", true)))))
	l.Push("shop", true)
	source, err := limits.New(limits.DefaultConfig(), limits.Options{})
	if err != nil {
		t.Fatal(err)
	}
	start, end := comparedStart.Format(time.RFC3339), comparedStart.Add(time.Minute).Format(time.RFC3339)
	const want = `"request":{"spanId":"0000000000000004","service":"shop","operation":"query Cart","outcome":"failed"}`
	for tool, arguments := range map[string]map[string]string{
		"get-trace":            {"trace_id": id},
		"traceql-search":       {"query": "{ }", "start": start, "end": end},
		"find-traces-by-value": {"text": "Cart", "start": start, "end": end},
	} {
		if got := l.askTool(source, tool, arguments); !strings.Contains(got, want) {
			t.Errorf("%s: %s", tool, got)
		}
	}
}

func TestTypicalTraceHasTheSameRequest(t *testing.T) {
	l := newRolesLab(t)
	request := func(path string, d time.Duration) hop {
		return traefik(path, 200, forwarded(server("orders", "GET "+path, path, 200))).taking(d)
	}
	var status string
	routes := map[string]string{}
	for i := range 60 {
		status = l.plant(i, request("/status", 10*time.Millisecond))
		if i%5 == 0 {
			routes[l.plant(i, request("/reports", 300*time.Millisecond))] = "/reports"
			l.plant(i, server("web", "GET /page", "/page", 200, client("web", "/stock", 200, server("orders", "GET /stock", "/stock", 200))))
		}
	}
	slow := l.plant(100, request("/reports", 3*time.Second))
	down := l.plant(101, traefik("/reports", 502))
	rare := l.plant(102, request("/stock", time.Second))
	l.Push("shop", true)
	for _, id := range []string{slow, down} {
		got := askRoles[compareAnswer](l, "compare", "a", id)
		l.want("the typical trace", fmt.Sprint(routes[got.B.Trace], " ", got.B.Name, " ", got.A.Whole, got.B.Whole), "/reports GET /reports true true")
	}
	got := askRoles[compareAnswer](l, "compare", "a", rare)
	l.want("one that did not come through the proxy", fmt.Sprint(got.A.Name, " ", got.B.Name, " ", got.A.Whole, got.B.Whole), "GET /stock GET /stock false false")
	const differs = "The traces begin with different operations: A with “GET /reports” of orders"
	if summary := askRoles[compareAnswer](l, "compare", "a", slow, "b", status).Summary; !strings.HasPrefix(summary, differs) {
		t.Error(summary)
	}
}
