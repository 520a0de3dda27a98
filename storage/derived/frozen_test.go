package derived

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// mixedSpans returns spans whose names and attributes are joined from the pieces that the rules look for.
func mixedSpans(rng *rand.Rand, n int) []example {
	pick := func(list string) string {
		all := strings.Split(list, "|")
		return all[rng.IntN(len(all))]
	}
	path := func() (p string) {
		for range 1 + rng.IntN(4) {
			p += pick("/|/|/|/|/|/|/|-|(/|") + pick("api|users|errors|Home|alice|7|404|12345|2024-01|v1.2|a.png|a@b.co|?q=1|ü|550e8400-e29b-41d4-a716-446655440000|"+
				"{id}|{id?}|:name|{controller=Home}|{action}|:controller|*|**|{*rest}|(.*)|[...slug]|(?P<y>[0-9]{4})|{|)")
		}
		return p
	}
	spans := make([]example, n)
	for i := range spans {
		route, word := path(), pick("acme-7b-2024-05|Report2024|inbox.7|users|gpt-4o-2024-08-06|import a.csv")
		name := pick("GET |GET |GET |HTTP POST |get||chat |send |query |SELECT * FROM t WHERE a = 5 AND b = ") + pick(route+"|"+route+"|"+path()+"|"+word+"|")
		attributes := attrs{}
		for range rng.IntN(4) {
			attributes[pick("http.route|http.route|url.template")] = pick(route + "|" + route + "|" + path())
			attributes[pick("url.path|http.target")] = pick("/|/Basket|/api/Basket/7|" + path())
			attributes[pick("http.method|rpc.method|rpc.service|graphql.operation.name|db.query.summary|db.sql.table|"+
				"messaging.destination.template|messaging.destination.name|gen_ai.request.model|gen_ai.tool.name")] = word
		}
		spans[i] = example{name: strings.TrimSpace(name), attributes: attributes}
	}
	return spans
}

var mixedPatterns = []string{"/users/{name}", `(import|export) \S+$ => \1 {file}`, `^GET /Home.* => $0`}

// TestResultsAreThoseOfTheirID compares with what 0.6.0 has computed. Blocks and other processes rely on an ID standing for the
// same results, so a change needs a new operationsVersion. The functions are tried without dialects, because each
// table has an ID of its own.
func TestResultsAreThoseOfTheirID(t *testing.T) {
	t.Cleanup(useDialects(nil))
	checkOperations(t)
	if got := digestOfFacts(t); got != "4387107a8ebbb367" {
		t.Errorf("without dialects, the facts have the digest %s", got)
	}
}

// checkOperations compares a digest of the operations of mixedSpans, the ID of the rules after the FactsID, and their text.
func checkOperations(t *testing.T) {
	t.Helper()
	for want, config := range map[string]Config{
		`c502c02c2e6a289d /1/1 `: {},
		`c1ebc4185915f0a6 -9c00146a0a64c88c/1/1 {"operation_patterns":["/users/{name}","(import|export) \\S+$ =\u003e \\1 {file}","^GET /Home.* =\u003e $0"]}`: {OperationPatterns: mixedPatterns},
		`c502c02c2e6a289d /1-650d9a0dd93bc4be/1 {"weight_attribute":".SampleRate","weight_attribute_is":"one_in_n"}`:                                           {WeightAttribute: "SampleRate"},
	} {
		rules := mustCompile(t, config)
		spans, all, results := mixedSpans(rand.New(rand.NewPCG(5, 6)), 10_000), newSpans(), sha256.New()
		for i, e := range spans {
			spans[i].want = SpanOperation(rules, all.add(t, e.name, e.attributes, nil))
			fmt.Fprintln(results, spans[i].want)
		}
		if got := fmt.Sprintf("%.8x %s %s", results.Sum(nil), strings.TrimPrefix(rules.ID(), FactsID()), rules.String()); got != want {
			t.Errorf("\n got %s\nwant %s", got, want)
		}
		check(t, rules, spans)
	}
}

// mixedValues has values of the attributes on which facts and stages depend. The keys of resources begin with "r:".
var mixedValues = [][2]string{
	{"http.response.status_code|http.status_code|status", "200|101|302|304|404|499|503|0"},
	{"rpc.grpc.status_code|rpc.response.status_code|grpc.status_code|rpc.status_code", "0|1|2|5|14|UNAVAILABLE|canceled"},
	{"http.request.method|http.method|method", "GET|POST|HEAD"},
	{"http.route|url.path|http.target|uri", "/healthz|/api/health|/users/{id}|/*|/graphql|/metrics|/api|/"},
	{"user_agent.original|http.user_agent|user_agent", "kube-probe/1|Mozilla/5.0|Mozilla/5.0 UptimeRobot|grpc-go/1|Prometheus/2"},
	{"rpc.system|rpc.system.name|messaging.system", "grpc|jsonrpc|kafka"},
	{"rpc.service|rpc.method", "grpc.health.v1.Health|SQS|ReceiveMessage"},
	{"server.address|net.peer.name", "localhost|shop:80"},
	{"url.scheme|http.response.header.content-type", "ws|https|text/event-stream"},
	{"error.type|error|canceled|faas.coldstart", "timeout|cancelled|_OTHER|true"},
	{"component|response_flags|istio.namespace", "proxy|proxy|UH|DC|DR|-|prod"},
	{"messaging.operation|messaging.operation.type|messaging.batch.message_count", "receive|process|ack|0"},
	{"db.operation|db.statement|db.system|jdbc.datasource.name", "BRPOP|XREAD STREAMS s 0|postgresql"},
	{"graphql.operation.type|graphql.field.path|job.system|outcome|code.function", "query|items.0.price"},
	{"spring.security.reached.filter.section|target", "before|after|tower_http::trace::make_span"},
	{"r:telemetry.sdk.language|r:telemetry.sdk.name", "go|python|rust|php|envoy"},
	{"r:service.name", "shop.prod|linkerd-proxy"},
}

// digestOfFacts returns a digest of the facts and stages of spans that are joined from what the rules look for.
func digestOfFacts(t *testing.T) string {
	rng, all, results := rand.New(rand.NewPCG(7, 8)), newSpans(), sha256.New()
	pick := func(list string) string {
		words := strings.Split(list, "|")
		return words[rng.IntN(len(words))]
	}
	for i := range 10_000 {
		own, ofResource := attrs{}, attrs{}
		for range rng.IntN(9) {
			some := mixedValues[rng.IntN(len(mixedValues))]
			if key, isOfResource := strings.CutPrefix(pick(some[0]), "r:"); isOfResource {
				ofResource[key] = pick(some[1])
			} else {
				own[key] = pick(some[1])
			}
		}
		name := pick("GET|GET /users/{id}|GET /healthz|http get|request|orders receive|brpop|query|connection|tcp.connect|" +
			"dns.lookup|graphql.execute|task run|router a|pubsub/a|BackgroundTask a|shop.prod.svc.cluster.local:80/*")
		span := all.add(t, name, own, ofResource)
		scope := all.td.ResourceSpans().At(i).ScopeSpans().At(0).Scope()
		scope.SetName(pick("|shop|envoy|next.js|dapr-diagnostics|io.quarkus.opentelemetry|io.opentelemetry.quartz|opentelemetry.instrumentation.fastapi"))
		span.SetKind(ptrace.SpanKind(rng.IntN(6)))
		span.SetFlags(uint32(rng.IntN(4)) << 8)
		span.SetParentSpanID(pcommon.SpanID{byte(rng.IntN(2))})
		span.Status().SetCode(ptrace.StatusCode(rng.IntN(3)))
		span.Status().SetMessage(pick("||context canceled|deadline exceeded|ClientDisconnect"))
		fmt.Fprintln(results, SpanStage(span, scope))
	}
	fmt.Fprintln(results, all.facts(t, nil))
	return fmt.Sprintf("%.8x", results.Sum(nil))
}
