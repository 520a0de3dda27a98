package derived

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

func TestRenames(t *testing.T) {
	graphQL := attrs{"graphql.operation.type": "query", "graphql.operation.name": "Cart"}
	for _, c := range []struct {
		name       string
		attributes attrs
		patterns   []string
		former     string
		operation  string
		ofAll      bool
	}{
		// 0.4.0
		{"graphql.execute", graphQL, nil, "graphql.execute", "query Cart", false},
		{"GraphQL Query", graphQL, nil, "GraphQL Query", "query Cart", false},
		{"graphql.execute", attrs{"graphql.operation.name": "Cart"}, nil, "graphql.execute", "Cart", false},
		{"ratings.shop.svc.cluster.local:9080/*", nil, nil, "ratings.shop.svc.cluster.local:{id}/*", "ratings.shop.svc.cluster.local:9080/*", true},
		{"GET http://api:8080/users/7", nil, nil, "GET http://api:{id}/users/{id}", "GET http://api:8080/users/{id}", true},
		{"outbound|9080||ratings", nil, nil, "outbound|{id}||ratings", "outbound|9080||ratings", true},
		// 0.3.0
		{"GET", attrs{"http.route": "/errors/404"}, nil, "GET /errors/{id}", "GET /errors/404", true},
		{"chat kimi-k2-0905", attrs{"gen_ai.request.model": "kimi-k2-0905"}, nil, "chat kimi-k2-{id}", "chat kimi-k2-0905", true},
		{"GET /api/users/7", attrs{"http.route": "/api/**"}, nil, "GET /api/**", "GET /api/users/{id}", false},
		{"GET /t/acme/cart", attrs{"http.route": "/t/{team}/**"}, nil, "GET /t/{team}/**", "GET /t/{team}/cart", false},
		{"POST", attrs{"http.route": "/{*path}", "rpc.method": "shop.Cart/Add"}, nil, "POST /{*path}", "shop.Cart/Add", false},
		{"GET {controller}/{action}", attrs{"url.path": "/Basket/Show"}, nil, "GET {controller}/{action}", "GET /basket/show", false},
		// A new pattern
		{"GET /users/alice", nil, []string{"/users/{name}"}, "GET /users/alice", "GET /users/{name}", false},
		{"GET /users/550e8400-e29b-41d4-a716-446655440000", nil, []string{`/users/[0-9a-f-]{36}$ => /user`}, "GET /users/{id}", "GET /user", false},
		{"step 1", nil, []string{`^step \d+$ => $0`}, "step {id}", "step 1", true},
		{"GET /pages/home", attrs{"http.route": "/pages/:slug"}, []string{`^GET /pages/\w+$ => $0`}, "GET /pages/:slug", "GET /pages/home", false},
	} {
		rules, err := Compile(Config{OperationPatterns: c.patterns})
		if err != nil {
			t.Fatal(err)
		}
		check(t, rules, []example{{c.name, c.attributes, c.operation}})
		renames := rules.Renames(OldestFormatOfRules)
		spelled := []string{c.former}
		if got := renames.OfSpans(c.name, c.operation, spelled); !slices.Contains(got, c.former) {
			t.Errorf("the spans %q of %q were named %q, want %q", c.name, c.operation, got, c.former)
		}
		if got := renames.Suspects(spelled).Of(c.operation); !slices.Contains(got, c.former) && !c.ofAll {
			t.Errorf("some spans of %q were named %q, want %q", c.operation, got, c.former)
		}
		if got := renames.OfAll(c.operation); slices.Contains(got, c.former) != c.ofAll {
			t.Errorf("all spans of %q were named %q, want %q among them: %t", c.operation, got, c.former, c.ofAll)
		}
	}
}

func TestWhatWasNotRenamed(t *testing.T) {
	renames := (*Rules)(nil).Renames(OldestFormatOfRules)
	spelled := []string{"graphql.execute", "GET", "GET /*", "GET /api/**", "GET /users/{id}", "GET /{id}"}
	for name, operation := range map[string]string{
		"query Cart":          "query Cart",
		"GET":                 "GET /users/me",
		"GET /api/users/{id}": "GET /api/users/{id}",
		"GET /shop/7":         "GET /shop/{id}",
		"GET /users/me":       "GET /users/me",
		"SELECT":              "SELECT users",
		"graphql.parse":       "graphql.parse",
	} {
		if got := renames.OfSpans(name, operation, spelled); len(got) > 0 {
			t.Errorf("the spans %q of %q were named %q", name, operation, got)
		}
	}
	for operation, want := range map[string]bool{"query Cart": true, "mutation Pay": true, "SELECT users": false, "Cart": true, "GET /a": false} {
		if renames.Split("graphql.execute", operation) != want {
			t.Errorf("%q is a part of graphql.execute: want %t", operation, want)
		}
	}
	if got := (*Rules)(nil).Renames(OldestFormatOfRoles).OfAll("GET /errors/404"); len(got) > 0 {
		t.Errorf("since format 5, GET /errors/404 was named %q", got)
	}
}

func TestPatternTakesSpansOutOfAnOperation(t *testing.T) {
	rules, err := Compile(Config{OperationPatterns: []string{`^GET /users/0$ => $0`, `^GET /pages/home$ => $0`}})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"GET /users/0", "GET /pages/home"} {
		got := rules.Renames(OldestFormatOfRules).OfSpans(name, name, []string{"GET /users/{id}", "GET /pages/:slug"})
		if len(got) > 0 {
			t.Errorf("%q still counts as %q", name, got)
		}
	}
}

// A rule may spell out many names, and looks at every operation of its services.
func TestSuspectsCostNothingForOrdinaryNames(t *testing.T) {
	allocations := func(names int) float64 {
		var spelled []string
		for i := range names {
			spelled = append(spelled, fmt.Sprintf("GET /api/v%d/users/{id}", i))
		}
		suspects := (*Rules)(nil).Renames(OldestFormatOfRules).Suspects(spelled)
		return testing.AllocsPerRun(10, func() { suspects.Of("GET /api/orders/{id}/items") })
	}
	if many := allocations(100); many > allocations(1) {
		t.Errorf("100 names take %v allocations, and one takes %v", many, allocations(1))
	}
}

// routedSpan returns a span whose name and attributes agree, as those of a real program do.
func routedSpan(rng *rand.Rand) example {
	pick := func(list string) string {
		all := strings.Split(list, "|")
		return all[rng.IntN(len(all))]
	}
	// A route has numbers or is broad. With both, the operation of 0.3.0 no longer fits the path, and is not found.
	isBroad := rng.IntN(2) == 0
	special := "404|2024-01"
	if isBroad {
		special = "{controller}=Home|{action}=Show"
	}
	var route, path string
	for range 1 + rng.IntN(3) {
		segment, value, isVariable := strings.Cut(pick("api|users|errors|v1.2|{id}=7|:name=alice|"+special), "=")
		if !isVariable {
			value = segment
		}
		route += "/" + segment
		path += "/" + value
	}
	if isBroad && rng.IntN(3) > 0 {
		route += pick("/**|/{*rest}|/(.*)|/[...slug]")
		path += pick("/cart|/orders/12345|/a.png")
	}
	if !isBroad && rng.IntN(4) == 0 && !strings.ContainsAny(route, "0") {
		route += pick("/{proxy+}|/<rest..>")
		path += pick("/cart|/orders/12345|/a.png")
	}
	method := pick("GET|POST")
	http := attrs{"http.request.method": method, pick("http.route|url.template"): route, "url.path": path}
	model := pick("acme-7b-2024-05|gpt-4o-2024-08-06")
	all := []example{
		{name: pick(method + " " + path + "|" + path + "|" + method + " " + route + "|" + method + "|HTTP"), attributes: http},
		{name: pick("GET http://api:8080|db.internal:5432|egress pay:443") + pick("|/*|"+path)},
		{name: pick("graphql.execute|GraphQL query"), attributes: attrs{"graphql.operation.type": "query", "graphql.operation.name": pick("Cart|Report2024|top10")}},
		{name: method, attributes: attrs{"http.route": route, "rpc.service": "shop.v1.Cart", "rpc.method": "Add"}},
		{name: "request", attributes: attrs{"target": "tower_http::trace::make_span", "method": method, "uri": path}},
		{name: "chat " + model, attributes: attrs{"gen_ai.request.model": model}},
		{name: pick("SELECT * FROM t WHERE a = 5|SELECT|send inbox.7"), attributes: attrs{"db.sql.table": "t2024", "messaging.destination.template": "inbox.{user}"}},
	}
	return all[max(0, rng.IntN(2*len(all))-len(all))]
}

// The former names are those that bf2859b0 makes of the attributes: the address, the destination, or else the database
// or the system.
func TestFormerPeers(t *testing.T) {
	const never Certainty = -1
	for _, c := range []struct {
		Peer
		former string
		want   Certainty
	}{
		{Peer{"localhost:8081", "external"}, "localhost", Sure},
		{Peer{"[::1]:8081", "external"}, "::1", Sure},
		{Peer{"localhost:8081", "external"}, "127.0.0.1", never},
		{Peer{"localhost:8081", "service"}, "localhost", never},
		{Peer{"bank.example:8081", "external"}, "bank.example", never},
		{Peer{"postgresql/orders", "database"}, "127.0.0.1", Sure},
		{Peer{"postgresql/orders", "database"}, "localhost:5432", Sure},
		{Peer{"postgresql/orders", "database"}, "localhost:8081", never},
		{Peer{"postgresql/orders", "database"}, "orders", Possible},
		{Peer{"mysql:3307/users", "database"}, "localhost", Sure},
		{Peer{"clickhouse:8123", "database"}, "localhost", Likely},
		{Peer{"redis", "cache"}, "localhost", Likely},
		{Peer{"orders", "database"}, "localhost", never},
		{Peer{"db.example:5432", "database"}, "localhost", never},
		{Peer{"rabbitmq (temporary)", "queue"}, "(temporary)", Sure},
		{Peer{"rabbitmq (temporary)", "queue"}, "amq.rabbitmq.reply-to", Likely},
		{Peer{"orders.{id}", "queue"}, "orders.42", Possible},
		{Peer{"orders.{id}", "queue"}, "invoices.42", never},
		{Peer{"tasks", "queue"}, "<default>", Possible},
		{Peer{"cart.shop.svc.cluster.local", "external"}, "shop.example", Possible},
		{Peer{"cart.shop.svc.cluster.local", "external"}, "stock.shop.svc.cluster.local", never},
		{Peer{"db.example", "database"}, "postgresql", Possible},
		{Peer{"mysql", "database"}, "postgresql", never},
	} {
		for format, want := range map[int]Certainty{OldestFormatOfRules: c.want, 7: never} {
			renames := (*Rules)(nil).Renames(format)
			names := renames.OfPeer(c.Peer, c.former, []string{c.former})
			got := never
			if i := slices.IndexFunc(names, func(f FormerPeer) bool { return f.Name == c.former }); i >= 0 {
				got = names[i].Certainty
			}
			if got != want || got >= Likely && !renames.IsFormerPeer(c.former) {
				t.Errorf("since format %d, %v was %q with the certainty %d, want %d and a former peer", format, c.Peer, c.former, got, want)
			}
		}
	}
}
