package integration

import (
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strings"
)

type callFigures struct{ Calls, Errors, Refused, Cancelled int }

// edgeMiss is how the map differs from the truth of an edge.
type edgeMiss struct {
	to            string // the name of the node, if it is another
	calls, failed int
}

// edgesBeyondSpans is like beyondSpans, by "program/from>to".
var edgesBeyondSpans = map[string]edgeMiss{
	// The truth leaves out the statements of the start, of the pool and of probes, and those that the driver adds.
	"agent-hibernate-kafka/orders>postgresql":     {to: "postgresql/postgres", calls: 16},
	"agent-javalin-vertx/tickets>postgresql/shop": {to: "postgresql:23432/shop", calls: 16},
	"fastapi/api>postgresql/shop":                 {calls: 74},
	"fastapi-python-m/api>postgresql/shop":        {calls: 74},
	"fastify-koa/cart>redis":                      {to: "redis:23379", calls: 5},
	"flask/store>postgresql/shop":                 {calls: 8},
	"nestjs-pg/orders>postgresql/shop":            {to: "postgresql:23432/shop", calls: 4},
	"tornado-falcon/profiles>postgresql/shop":     {to: "postgresql:23432/shop", calls: 5},
	// The same, and the driver reports an error without a message for a statement whose client has left.
	"echo-chi/library>postgresql": {calls: 5, failed: 4},

	"quarkus/tickets>postgresql":                      {to: "postgresql/postgres"},
	"quarkus-one-port/tickets>postgresql":             {to: "postgresql/postgres"},
	"spring-boot3-micrometer-otlp/orders>postgresql":  {to: "postgres"},
	"spring-boot4-otel-conventions/orders>postgresql": {to: "postgres"},
	"axum-plain/kiosk>stock":                          {to: "localhost:8002"}, // the callee begins another trace

	// Dramatiq marks every run as successful.
	"dramatiq/mails>worker": {failed: -7},
	// Nothing marks the streams of gRPC.
	"agent-webflux-grpc/quotes>pricer": {calls: 3},
	"gin-grpc/trips>places":            {calls: 2},
	// A batch has no span, or one without its size.
	"spring-boot3-micrometer-otlp/audit>mailer":  {calls: -25},
	"spring-boot4-otel-conventions/audit>mailer": {calls: -21},
	"river/web>river":       {calls: -11},
	"river-links/web>river": {calls: -11},
	// The scheduler adds its jobs without a span.
	"bullmq-appsignal/worker>mails": {calls: -5},
	// This gateway has a client span for each attempt, and has retried one request twice.
	"envoy-sidecars-only/istio-ingressgateway>productpage": {calls: 2, failed: 2},
	// This gateway has only a client span, which has no caller.
	"envoy-gateway-with-client-spans/user>istio-ingressgateway": {calls: -284, failed: -46},
}

// trueStatements has the calls and the failures of the statements that begin with a text, by the programs' sources.
var trueStatements = map[string]map[string][2]int{
	"agent-hibernate-kafka":         {"select p1_0.id": {76, 0}, "insert into purchase": {27, 2}},
	"spring-boot3-micrometer-otlp":  {"select p1_0.id": {76, 0}, "insert into purchase": {27, 2}},
	"spring-boot4-otel-conventions": {"select p1_0.id": {76, 0}, "insert into purchase": {27, 2}},
	"fastapi":                       {"SELECT title": {34, 0}},
	"flask":                         {"SELECT title": {67, 0}, "INSERT INTO book": {4, 4}},
}

// beforeTraffic has the calls that the list of statements leaves out as strays. See servicemap.Beginning.
var beforeTraffic = map[string]int{"agent-hibernate-kafka": 2}

type modelUsage struct {
	Calls, Errors int
	Tokens        struct{ Input, Output, CacheRead int }
}

// trueUsage has the calls, the failures, and the input, output and cached tokens that the mock providers have billed.
var trueUsage = map[string][5]int{
	"models-openinference": {12, 2, 8016, 400, 4800},
	"models-openllmetry":   {6, 2, 4000, 200, 2400},
	"models-otel":          {12, 2, 8016, 400, 4800},
}

type graphNode struct{ Name, Kind string }

type graphEdge struct {
	From, To string
	Now      callFigures
}

// checkCalls compares the edges, the statements and the tokens of a program with the truth.
func (r programPages) checkCalls(truthFile string) {
	graph := askProgram[struct {
		Nodes []graphNode
		Edges []graphEdge
	}](r, "graph")
	r.checkEdges(truthFile, graph.Edges)
	nodes := map[string]graphNode{}
	for _, n := range graph.Nodes {
		nodes[n.Name] = n
	}
	for _, e := range graph.Edges {
		r.checkSpansOfEdge(nodes[e.From], nodes[e.To], e.Now)
		if nodes[e.To].Kind == "database" {
			r.checkStatements(e)
		}
	}
	want, hasModels := trueUsage[r.program]
	if !hasModels {
		return
	}
	u := askProgram[struct{ Total modelUsage }](r, "llm").Total
	if got := [5]int{u.Calls, u.Errors, u.Tokens.Input, u.Tokens.Output, u.Tokens.CacheRead}; got != want {
		r.Errorf("the usage of models is %v, want %v", got, want)
	}
}

func (r programPages) checkEdges(truthFile string, edges []graphEdge) {
	var truth struct {
		Edges []struct {
			From, To      string
			Calls, Failed int
		}
	}
	text, err := os.ReadFile(truthFile)
	if err := errors.Join(err, json.Unmarshal(text, &truth)); err != nil {
		r.Fatal(err)
	}
	for _, want := range truth.Edges {
		miss := edgesBeyondSpans[r.program+"/"+want.From+">"+want.To]
		var got callFigures
		at := slices.IndexFunc(edges, func(e graphEdge) bool { return e.From == want.From && (e.To == want.To || e.To == miss.to) })
		if at >= 0 {
			got = edges[at].Now
		}
		if got.Calls != want.Calls+miss.calls || got.Errors != want.Failed+miss.failed {
			r.Errorf("the edge is %+v, want %+v with %+v", got, want, miss)
		}
	}
}

// checkSpansOfEdge follows each count of an edge to its spans. A span of a queue may stand for several messages.
func (r programPages) checkSpansOfEdge(from, to graphNode, counted callFigures) {
	if from.Kind == "queue" || to.Kind == "queue" {
		return
	}
	params := []string{"service", from.Name, "dependency", to.Name, "dependencyKind", to.Kind}
	if to.Kind == "service" {
		params = []string{"service", to.Name, "caller", from.Name, "callerKind", from.Kind}
	}
	for outcome, want := range map[string]int{"": counted.Calls, "failed": counted.Errors, "refused": counted.Refused, "cancelled": counted.Cancelled} {
		listed := askProgram[struct{ Spans *int }](r, "spans", append(params, "outcome", outcome)...)
		if listed.Spans == nil {
			r.Errorf("%v lists nothing", params)
		} else if *listed.Spans != want {
			r.Errorf("%v has %d spans with the outcome %q, and the edge counts %d", params, *listed.Spans, outcome, want)
		}
	}
}

func (r programPages) checkStatements(e graphEdge) {
	answer := askProgram[struct {
		Statements []struct {
			Text string
			Now  callFigures
		}
	}](r, "statements", "name", e.To)
	sumOf := func(beginning string) (sum [2]int) {
		for _, s := range answer.Statements {
			if strings.HasPrefix(s.Text, beginning) {
				sum[0] += s.Now.Calls
				sum[1] += s.Now.Errors
			}
		}
		return sum
	}
	if got := sumOf(""); got != [2]int{e.Now.Calls - beforeTraffic[r.program], e.Now.Errors} {
		r.Errorf("the statements of %s add up to %v, and the edge has %+v", e.To, got, e.Now)
	}
	for beginning, want := range trueStatements[r.program] {
		if got := sumOf(beginning); got != want {
			r.Errorf("%q has %v calls and failures, want %v", beginning, got, want)
		}
	}
}
