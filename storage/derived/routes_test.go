package derived

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// examplesWith parses lines of the form NAME | VALUE → OPERATION, in which VALUE is that of an attribute. Without
// an arrow the name is the operation.
func examplesWith(key, lines string) (out []example) {
	for line := range strings.SplitSeq(strings.TrimSpace(lines), "\n") {
		line, want, changes := strings.Cut(line, " → ")
		name, value, _ := strings.Cut(line, " | ")
		if !changes {
			want = name
		}
		out = append(out, example{name, attrs{key: value}, want})
	}
	return out
}

func TestBroadRoutes(t *testing.T) {
	check(t, nil, examplesWith("http.route", `
GET /Basket/Show | {controller=Home}/{action=Index}/{id?}
GET /Basket/Show/17 | {controller=Home}/{action=Index}/{id?} → GET /Basket/Show/{id}
GET /Basket/Show | {culture}/{controller=Home}/{action=Index}
GET /Admin/Users/List | {area:exists}/{controller}/{action}
GET /Users/List | api/{controller}/{id}
GET /api/Users/alice | api/{controller}/{id} → GET /api/Users/{id}
GET /basket/show | /:controller(/:action(/:id))(.:format)
POST /orders/blue/cancel | /orders/{order}/{action} → POST /orders/{order}/cancel
/shop.Cart/Add | /{service}/{method}
GET /api/cart | /**
GET /api/cart | /api/**
GET /api/cart/5?a=b | /api/* → GET /api/cart/{id}
GET /api/cart | GET /api/{rest...}
GET /shop/cart.do | /shop/*.do
GET /api/cart | /{**catch-all}
GET /api/cart | api/{*path}
GET /api/cart | /api/(.*)
GET /api/cart | /api/{*splat}
GET /api/cart | /api/:path*
GET /api/cart | /api/:path+
GET /api/cart | /api/{path*}
GET /api/cart | /api/[...slug]
GET /api/cart | /api/[[...slug]]
GET /api/cart | /api/{rest:path}
GET /api/cart | /api/<path:rest>
GET /api/cart | /api/{rest:.*}
GET /api/cart | ^api/(?P<rest>.+)$
GET /api/cart | /api/*rest(.:format)
GET /app/shops/acme/cart/items | /shops/:shop/* → GET /app/shops/:shop/cart/items
GET /static/css/site.css | /static/** → GET /static/**
GET /users/alice | /users/{name:.+} → GET /users/{name:.+}
GET /users/alice/cart | /users/*/cart → GET /users/*/cart
GET /users/alice/ | ^users/(?P<pk>[^/.]+)/$ → GET ^users/(?P<pk>[^/.]+)/$
GET /transactions/blue | /transactions/{transaction} → GET /transactions/{transaction}
GET /weather/north | /weather/{area} → GET /weather/{area}
GET | /api/** → GET /api/**
`))
	check(t, nil, []example{
		{"POST", attrs{"http.route": "/*", "rpc.service": "shop.Cart", "rpc.method": "Add"}, "shop.Cart/Add"},
		{"POST", attrs{"http.route": "/cart", "rpc.service": "shop.Cart", "rpc.method": "Add"}, "POST /cart"},
	})
}

func TestConventionalNames(t *testing.T) {
	for _, key := range []string{"url.path", "http.target"} {
		check(t, nil, examplesWith(key, `
GET {controller=Home}/{action=Index}/{id?} | /Basket/Show/alice → GET /basket/show/{id?}
GET {controller=Home}/{action=Index}/{id?} | /basket/show?a=/b → GET /basket/show/{id?}
GET {controller=Home}/{action=Index}/{id?} | /shop/Basket/Show/7 → GET /basket/show/{id?}
GET {controller=Home}/{action=Index}/{id?} | / → GET /home/index/{id?}
GET {controller=Home}/{action=Index}/{id?} | /wp-login.php
GET {area:exists}/{controller=Home}/{action=Index} | /Admin/Users → GET /admin/users/index
GET blog/{action=List}/{slug?} | /Blog/Read/my-day → GET /blog/read/{slug?}
api/{controller}/{id} | /api/users/alice → /api/users/{id}
GET api/{controller}/{id} | /other/users/alice
GET /:controller(/:action(/:id))(.:format) | /basket/show/7 → GET /basket/show/:id
POST /orders/{id}/{action} | /orders/7/cancel
`))
	}
}

func TestDeclaredConstants(t *testing.T) {
	var routes []example
	for route := range strings.FieldsSeq(`/errors/404 /500.html /2024-01/orders/{id} /2015-03-31/functions /admin/api/2024-10/shop.json
		/reports/2024 /wizard/step/2 /top-10 /tax/1099/{form} /export2024 api/2024-01/orders/<int:pk>/ /years/{y:range(1900,2100)}`) {
		routes = append(routes,
			example{"GET " + route, attrs{"http.route": route}, "GET " + route},
			example{"GET", attrs{"url.template": route}, "GET " + route},
			example{"handler - " + route, attrs{"http.route": "GET " + route}, "handler - " + route})
	}
	check(t, nil, append(routes, examplesWith("http.route", `
GET /errors/404 | /other → GET /errors/{id}
GET /errors/4045 | /errors/404 → GET /errors/{id}
GET /shops/7/errors/404 | /errors/404 → GET /shops/{id}/errors/404
GET /errors/404?from=17 | /errors/404?from=17 → GET /errors/404
GET /tenants/4711/users/:id | /tenants/4711/users/:id → GET /tenants/{id}/users/:id
`)...))
	check(t, nil, examplesWith("gen_ai.request.model", `
chat kimi-k2-0905 | kimi-k2-0905
chat kimi-k2-0905 | other → chat kimi-k2-{id}
ask claude-3-5-sonnet-20241022 for order 17 | claude-3-5-sonnet-20241022 → ask claude-3-5-sonnet-20241022 for order {id}
`))
	check(t, nil, []example{
		{"shop.Tax/File2024", attrs{"rpc.service": "shop.Tax", "rpc.method": "File2024"}, "shop.Tax/File2024"},
		{"query", attrs{"graphql.operation.name": "Top_100"}, "query Top_100"},
		{"execute_tool form_1040", attrs{"gen_ai.tool.name": "form_1040"}, "execute_tool form_1040"},
		{"invoke_agent run-83741", attrs{"gen_ai.agent.name": "run-83741"}, "invoke_agent run-{id}"},
		{"send retry.30.alice", attrs{"messaging.destination.template": "retry.30.{user}"}, "send retry.30.{user}"},
		{"send inbox.30", attrs{"messaging.destination.name": "inbox.30"}, "send inbox.{id}"},
	})
}

func TestRawPathsAsRoutes(t *testing.T) {
	for format, most := range map[string]int{
		"/users/%d": 1, "/user/%d/cart": 1, "/order-%d": 1, "/Products(%d)": 1, "/hosts/10.0.0.%d": 1, "/mail/u%d@example.com": 1,
		"/o/550e8400-e29b-41d4-%04d-446655440000": 1, "/days/%d-01-15": 2, "/widget/7/%d": 1,
		"/widget/%d": 1 + 99 + 50 + 62, // {id}, small numbers, years and HTTP statuses
	} {
		all, operations := newSpans(), map[string]bool{}
		for i := 1; i < 3000; i++ {
			route := fmt.Sprintf(format, i)
			operations[SpanOperation(nil, all.add(t, "GET "+route, attrs{"http.route": route}, nil))] = true
		}
		if len(operations) > most {
			t.Errorf("%s gives %d operations, want at most %d", format, len(operations), most)
		}
	}
}

func TestPatternsOverrule(t *testing.T) {
	rules, err := Compile(Config{OperationPatterns: []string{
		`^GET /pages/\w+$ => $0`, "/users/{name}", "/shop/{aisle}/new", `/errors/\d+ => /errors/{code}`, `^GET \{controller.* => MVC`,
		`^(import|export) \S+$ => \1 {file}`, `^(?P<verb>load)-(\w)\w* => \g<verb>\2x \\1 \3`,
	}})
	if err != nil {
		t.Fatal(err)
	}
	check(t, rules, append(examplesWith("http.route", `
GET /pages/about | /pages/{page}
GET /shop/toys/new | /shop/{a}/{b} → GET /shop/{aisle}/new
GET /users/alice/lists/blue | /users/:n/lists/:list → GET /users/{name}/lists/:list
GET /errors/404 | /errors/404 → GET /errors/{code}
import a.csv → import {file}
load-abc → loadax \\1 \3
`), example{"GET {controller}/{action}", attrs{"url.path": "/a/b"}, "MVC"}))
}

// TestBatchesAgreeWithSingleSpans checks what Operations caches about names and texts.
func TestBatchesAgreeWithSingleSpans(t *testing.T) {
	own, err := Compile(Config{OperationPatterns: mixedPatterns})
	if err != nil {
		t.Fatal(err)
	}
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	for _, rules := range []*Rules{nil, own} {
		spans, all := mixedSpans(rng, 5000), newSpans()
		for i, e := range spans {
			spans[i].want = SpanOperation(rules, all.add(t, e.name, e.attributes, nil))
		}
		check(t, rules, spans)
	}
}

// BenchmarkOperations is for a batch of spans as stock instrumentations name them, and
// for one with an ID in each name.
func BenchmarkOperations(b *testing.B) {
	const rows = 10_000
	rng := rand.New(rand.NewPCG(1, 2))
	const mvc = "{controller=Home}/{action=Index}/{id?}"
	for kind, span := range map[string]func(id int) example{
		"stock": func(id int) example {
			return []example{
				{name: "GET /users/:id", attributes: attrs{"http.route": "/users/:id", "url.path": fmt.Sprint("/users/", id)}},
				{name: "GET /api/v1/cart", attributes: attrs{"http.route": "/api/v1/cart"}},
				{name: "GET"}, {name: "SELECT users"}, {name: "middleware - query"},
				{name: "shop.Cart/Add", attributes: attrs{"rpc.service": "shop.Cart", "rpc.method": "Add"}},
			}[id%6]
		},
		"ids": func(id int) example {
			path := fmt.Sprint("/users/", id)
			return example{name: "GET " + path, attributes: attrs{"http.route": path}}
		},
		"conventional": func(id int) example {
			return example{name: "GET " + mvc, attributes: attrs{"http.route": mvc, "url.path": fmt.Sprint("/Basket/Show/", id)}}
		},
	} {
		all := newSpans()
		for range rows {
			e := span(rng.IntN(1e6))
			all.add(b, e.name, e.attributes, nil)
		}
		batch, _ := all.batch(b)
		b.Run(kind, func(b *testing.B) {
			for b.Loop() {
				if _, err := defaults.computeOperations(b.Context(), batch, nil); err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64(b.Elapsed())/float64(b.N*rows), "ns/span")
		})
	}
}
