package derived

import (
	"fmt"
	"regexp"
	"slices"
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
		spelled := []string{c.former}
		renames := rules.Renames()
		if c.patterns == nil {
			if got := renames.OfSpans(c.name, c.operation, spelled); len(got) > 0 {
				t.Errorf("%q is followed without a migration", got)
			}
			renames = rules.FormerRenames(spelled)
		}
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
	spelled := []string{"graphql.execute", "GET", "GET /*", "GET /api/**", "GET /users/{id}", "GET /{id}"}
	renames := (*Rules)(nil).FormerRenames(spelled)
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
}

func TestPatternTakesSpansOutOfAnOperation(t *testing.T) {
	rules, err := Compile(Config{OperationPatterns: []string{`^GET /users/0$ => $0`, `^GET /pages/home$ => $0`}})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"GET /users/0", "GET /pages/home"} {
		got := rules.Renames().OfSpans(name, name, []string{"GET /users/{id}", "GET /pages/:slug"})
		if len(got) > 0 {
			t.Errorf("%q still counts as %q", name, got)
		}
	}
}

// A rule may spell out many names, and looks at every operation of its services.
func TestSuspectsCostNothingForOrdinaryNames(t *testing.T) {
	rules, err := Compile(Config{OperationPatterns: []string{"/shops/{name}"}})
	if err != nil {
		t.Fatal(err)
	}
	allocations := func(names int) float64 {
		var spelled []string
		for i := range names {
			spelled = append(spelled, fmt.Sprintf("GET /api/v%d/users/{id}", i))
		}
		suspects := rules.Renames().Suspects(spelled)
		return testing.AllocsPerRun(10, func() { suspects.Of("GET /api/orders/{id}/items") })
	}
	if many := allocations(100); many > allocations(1) {
		t.Errorf("100 names take %v allocations, and one takes %v", many, allocations(1))
	}
}

func TestFormerNames(t *testing.T) {
	for _, c := range []struct {
		of              func(string) FormerName
		name            string
		matches, spares string
	}{
		{FormerOperation, "ratings.shop.svc:{id}/*", "ratings.shop.svc:9080/*", "reviews.shop.svc:9080/*"},
		{FormerOperation, "GET http://api:{id}/users/{id}", "GET http://api:8080/users/{id}", "GET http://api:8080/users/me"},
		{FormerOperation, "graphql.execute", "mutation Pay", "graphql.parse"},
		{FormerOperation, "GET /users/{id}", "", ""},
		{FormerOperation, "HGET cart:{id}", "", ""},
		{FormerPeer, "localhost", "localhost:8081", "localhost.example"},
		{FormerPeer, "127.0.0.1", "mysql:3307/users", "orders/new"},
		{FormerPeer, "amq.gen-.*", "rabbitmq (temporary)", "tasks"},
		{FormerPeer, "localhost:8081", "", ""},
		{FormerPeer, "(temporary)", "", ""},
	} {
		f := c.of(c.name)
		pattern := regexp.MustCompile("^(?:" + f.Pattern + ")$")
		if (f == FormerName{}) != (c.matches == "") || !pattern.MatchString(c.matches) || !pattern.MatchString(f.Sample) || c.spares != "" && pattern.MatchString(c.spares) {
			t.Errorf("%q has become %+v, want a pattern for %q and not for %q", c.name, f, c.matches, c.spares)
		}
	}
}
