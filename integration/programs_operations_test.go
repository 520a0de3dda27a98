package integration

import (
	"maps"
	"regexp"
	"strings"
)

type operationTruth struct{ Requests, Failed int }

// driverNames has the driver's name of the operations that their spans name otherwise. The keys are regular expressions.
var driverNames = map[string]string{
	`^receipts (process|receive)$`:  "process receipts",
	`^audit process$`:               "process audit",
	`^(Orders|task orders)\.expire`: "job expire",
	`^DEFAULT\.releaseHolds$`:       "releaseHolds",
	`Tickets\$Jobs#sweep$`:          "job sweep",
	`^/v1/ratings/`:                 "GET /v1/ratings/{id}",
	// The spans of a mounted application have only their own part of the route.
	`^GET /stats$`:       "GET /admin/stats",
	`^GET /users/\{id\}`: "GET /admin/users/{id}",
	// Without a route, nothing marks a word or a single digit as a parameter.
	`^GET /users/(ann|bob|carol)$`: "GET /users/{name}",
	`^GET /caught/\d$`:             "GET /caught/{n}",
	`^GET /uncaught/\d$`:           "GET /uncaught/{n}",
	// A GraphQL operation without a name.
	`^(?i:graphql query|nameless-operation)$`: "query",
}

// beyondSpansOfOperations has what Clew counts where the spans cannot show the truth, by program and service.
var beyondSpansOfOperations = map[string]map[string]operationTruth{
	// A batch of messages has one span, or none.
	"agent-hibernate-kafka/mailer":         {"process audit": {5, 0}},
	"spring-boot3-micrometer-otlp/mailer":  {"process audit": {}},
	"spring-boot4-otel-conventions/mailer": {"process audit": {4, 0}},

	// A document that is not valid has no name, or one that cannot be parsed counts with the other operations without one.
	"apollo-traefik/shop":       {"query UnknownField": {}, "POST /graphql": {10, 0}},
	"spring-graphql-agent/shop": {"query UnknownField": {}, "POST /graphql": {}, "GraphQL Operation": {10, 0}},
	"spring-graphql/shop":       {"POST /graphql": {}, "graphql operation": {2, 0}},
	"strawberry/shop":           {"POST /graphql": {}, "query": {15, 0}},
	// In gqlgen's spans, bad input looks like any other error.
	"gqlgen/shop": {"POST /graphql": {}, "query": {15, 0}, "mutation OrderNothing": {9, 9}},

	// A panic that is not caught leaves only a span without a code.
	"axum-conventions/kiosk": {"GET /uncaught/{n}": {5, 0}},
	"axum-plain/kiosk":       {"GET /uncaught/{n}": {5, 0}},

	// The route of the start page is empty, like that of a request without a route.
	"django-wsgi/library": {"GET /": {}, "GET (no route)": {8, 0}},

	// Requests without a route have the catch-all route of the middleware.
	"hono-lambda/books": {"GET (no route)": {}, "GET /*": {3, 0}},

	// Requests that are refused before they are routed have the route UNKNOWN.
	"spring-boot4-otel-conventions/orders": {"GET /orders/{id}": {52, 16}, "GET UNKNOWN": {6, 0}},

	// Nothing marks a stream of a few seconds.
	"agent-webflux-grpc/quotes": {"GET /events": {3, 0}},
	"agent-webflux-grpc/pricer": {"acme.Pricer/Watch": {3, 0}},
	"fastapi/api":               {"GET /events": {1, 0}},
	"fastapi-python-m/api":      {"GET /events": {1, 0}},
	"gin-grpc/places":           {"routeguide.RouteGuide/ListFeatures": {2, 0}},
	"hapi-aiohttp/hapi":         {"GET /events": {3, 0}},
	"nestjs-pg/orders":          {"GET /api/orders/{id}/updates": {2, 0}},
	"grpcio/stock":              {"/shop.Stock/Watch": {1, 0}},
	"quarkus/tickets":           {"GET /events": {3, 0}},
	"quarkus-one-port/tickets":  {"GET /events": {3, 0}},

	// The handler answers 500 to a client that has left.
	"echo-chi/library": {"GET /reports/{ms}": {7, 4}},
	"gin-grpc/trips": {
		"GET /places/{id}":         {33, 10},
		"GET /trips/{id}/position": {2, 0}, // a stream
	},
	"agent-javalin-vertx/tickets": {
		"GET /exports/{ms}":      {7, 4},
		"GET /events/{id}/queue": {2, 0}, // a stream
		// Requests that are refused before they are routed have the catch-all route, like those without a route.
		"GET /admin/users/{name}": {3, 0},
		"GET (no route)":          {},
		"GET /*":                  {9, 0},
	},
}

// parameter matches a variable part of a route, as the frameworks write it.
var parameter = regexp.MustCompile(`\(\?P<\w+>[^)]*\)|\([^)]*\+\)|\{[^}]*\}|<[^>]*>|:\w+`)

// graphQLType matches what comes before the name of a GraphQL operation, if anything does.
var graphQLType = regexp.MustCompile(`^(query|mutation|operation|GraphQL Query:) `)

// plainName removes the ways in which drivers and frameworks spell the same operation differently.
func plainName(name string) string {
	name = parameter.ReplaceAllString(graphQLType.ReplaceAllString(name, ""), "{}")
	name = strings.TrimPrefix(strings.ToLower(name), "http ")
	name = strings.NewReplacer(" (no route)", "", " /", " ", " ^", " ").Replace(name)
	return strings.TrimSuffix(name, "$")
}

func driverName(operation string) string {
	for pattern, name := range driverNames {
		if regexp.MustCompile(pattern).MatchString(operation) {
			return name
		}
	}
	return operation
}

// checkOperations compares the requests of a service by their operations. The drivers of meshes have counted none.
func (pages programPages) checkOperations(service string, truth map[string]operationTruth) {
	if len(truth) == 0 {
		return
	}
	key := pages.program + "/" + service
	maps.Copy(truth, beyondSpansOfOperations[key])
	want := map[string]operationTruth{}
	for name, figures := range truth {
		if figures.Requests > 0 {
			want[plainName(name)] = figures
		}
	}
	got := pages.requestsByOperation(service)
	if !maps.Equal(got, want) {
		pages.Errorf("%s has the operations\n%+v, want\n%+v", service, got, want)
	}
	pages.checkTraceNames(service, truth)
}

func (pages programPages) requestsByOperation(service string) map[string]operationTruth {
	type row struct {
		Name, Role string
		Now        struct{ Calls, Errors int }
	}
	counted := map[string]operationTruth{}
	for _, o := range askProgram[struct{ Operations []row }](pages, "services", "service", service).Operations {
		if o.Role == "request" && o.Now.Calls > 0 {
			name := plainName(driverName(o.Name))
			counted[name] = operationTruth{counted[name].Requests + o.Now.Calls, counted[name].Failed + o.Now.Errors}
		}
	}
	return counted
}
