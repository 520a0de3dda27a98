package differences

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/columns"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

func querierOver(t *testing.T, flushed, live *columns.Set) *querier.Querier {
	t.Helper()
	cfg := querier.DefaultConfig()
	cfg.MaxMetricsRange = math.MaxInt64 // recordings are of any time
	return lab.QuerierOver(t, cfg, live, flushed)
}

// testCall is a call to the service "pay". Its time counts from the start of a fault.
type testCall struct {
	at            time.Duration
	n             int
	rng           *rand.Rand
	attributes    map[string]any
	name, version string
	ms            float64
	failed        bool
	message       string
	kind          ptrace.SpanKind
}

func (c *testCall) during() bool { return c.at >= 0 }

// failWithCodes records the outcome as various libraries do.
func (c *testCall) failWithCodes(fails bool) {
	c.failed = fails
	c.attributes["grpc.code"] = pick(fails, "Internal", "OK")
	if fails {
		c.message = "ORA-00904: invalid identifier"
		c.attributes["driver.sqlState"] = "42703"
		c.attributes["driver.severity"] = "FATAL"
		c.attributes["driver.number"] = 904
	}
}

// failInSeventh returns one of ten values, and fails nearly all calls with "7". Another attribute fits a little better.
func (c *testCall) failInSeventh() string {
	hit := c.n%10 == 7 && c.n%400 != 7
	c.attributes["accept"] = pick(hit, "xml", "json")
	c.failed = hit && c.during()
	return fmt.Sprint(c.n % 10)
}

// The calls of these tests cover ten minutes before the fault and four minutes of it.
var faultStart = time.Unix(1_700_000_400, 0)

const beforeFault, ofFault = 10 * time.Minute, 4 * time.Minute

// callsWith stores perMinute calls a minute, every other one in a block. shape decides about each.
func callsWith(t *testing.T, perMinute int, shape func(c *testCall)) *querier.Querier {
	rng, halves := rand.New(rand.NewPCG(7, 7)), [2]*testspans.Batch{testspans.New(), testspans.New()}
	for n, at := 0, -beforeFault+time.Millisecond; at < ofFault; n, at = n+1, at+time.Minute/time.Duration(perMinute) {
		c := testCall{at: at, n: n, rng: rng, name: "charge", kind: ptrace.SpanKindServer, version: "1", ms: 10 * math.Exp(rng.NormFloat64()/5), attributes: map[string]any{
			"request.id": fmt.Sprint(rng.Uint64()), "plan": []string{"free", "team", "plus"}[rng.IntN(3)], "noise": rng.Float64(), "dice": rng.IntN(6),
		}}
		shape(&c)
		halves[c.n%2].Add(testspans.Span{Trace: [16]byte{1, byte(c.n >> 16), byte(c.n >> 8), byte(c.n)}, ID: [8]byte{1},
			Service: "pay", Namespace: "money", Resource: testspans.Attributes{"service.version": c.version}, Name: c.name, Kind: c.kind, Message: c.message,
			Start: faultStart.Add(at), Duration: time.Duration(c.ms * 1e6), Status: testspans.ErrorIf(c.failed), Attributes: c.attributes})
	}
	return querierOver(t, lab.SetOf(t, halves[0], faultStart), lab.SetOf(t, halves[1], faultStart))
}

// spansMatching counts the spans that match a TraceQL query.
func spansMatching(t *testing.T, q *querier.Querier, spans string, p storage.TimeRange) float64 {
	t.Helper()
	query, err := traceql.Parse(spans + " | count_over_time()")
	if err != nil {
		t.Fatalf("%s: %v", spans, err)
	}
	a, err := q.QueryMetrics(t.Context(), tenant.Single, &traceql.MetricsRequest{Query: query, Start: p.Start, End: p.End, Instant: true})
	if err != nil {
		t.Fatal(err)
	}
	if len(a.Series) == 0 || len(a.Series[0].Points) == 0 {
		return 0
	}
	return a.Series[0].Points[0].Value
}

func TestCauses(t *testing.T) {
	const failed, slow, none, unknown = "status = error", "duration > 33ms", "no attribute explains it", "not compared"
	sometimes := func(c *testCall, share float64) bool { return c.during() && c.rng.Float64() < share }
	size := func(c *testCall) int {
		n := int(math.Exp(c.rng.Float64() * 14))
		c.attributes["body.size"] = n
		return n
	}
	// marked makes some calls bad, and gives them another value of an attribute than the others have.
	marked := func(bad, key string, ofGood, ofBad any) func(c *testCall) {
		return func(c *testCall) {
			isBad := sometimes(c, 0.3)
			c.attributes[key] = pick(isBad, ofBad, ofGood)
			c.failed = isBad && bad == failed
			c.ms *= pick(isBad && bad == slow, 10.0, 1)
		}
	}
	for _, c := range []struct {
		name, bad, want string
		operation       string // the problem was detected in it alone
		perMinute       int
		usual           float64
		version         string        // the problem was detected in it alone
		calmUntil       time.Duration // an earlier incident began then
		shape           func(c *testCall)
	}{
		{name: "all calls alike", bad: failed, want: none, shape: func(c *testCall) { size(c); c.failed = sometimes(c, 0.3) }},
		{name: "too few to tell", bad: failed, want: unknown, shape: func(c *testCall) { c.failed = c.during() && c.n%400 == 0 }},
		{name: "all fail, and nothing has changed", bad: failed, want: none, shape: func(c *testCall) { c.failed = c.during() }},
		{name: "the only version", bad: failed, want: none, version: "1", shape: func(c *testCall) { c.failed = sometimes(c, 0.1) }},
		{name: "one customer", bad: failed, want: `span.customer.id = "c7"`, shape: func(c *testCall) {
			id := c.rng.IntN(20)
			c.attributes["customer.id"], c.failed = fmt.Sprint("c", id), id == 7 && c.during()
		}},
		{name: "three partitions", bad: slow, want: `(span.partition.id = 11 || span.partition.id = 3 || span.partition.id = 4)`, shape: func(c *testCall) {
			id := c.n % 24
			if c.attributes["partition.id"] = id; c.during() && (id == 3 || id == 4 || id == 11) {
				c.ms *= 10
			}
		}},
		{name: "one of too many users", bad: failed, want: `span.userId = "whale"`, perMinute: 2800, shape: func(c *testCall) {
			if c.attributes = map[string]any{"userId": fmt.Sprint(c.n)}; c.n%50 == 0 {
				c.attributes["userId"], c.failed = "whale", c.during()
			}
		}},
		{name: "IDs of retried requests", bad: failed, want: none, shape: func(c *testCall) {
			c.attributes["order.id"], c.failed = c.n/4, c.during() && c.n/4%5 == 0
		}},
		{name: "large requests", bad: failed, want: "span.body.size >= 64000", shape: func(c *testCall) { c.failed = size(c) >= 64_000 && c.during() }},
		{name: "more large requests", bad: slow, want: "span.items >= 40", shape: func(c *testCall) {
			items := c.rng.IntN(30)
			if sometimes(c, 0.3) || c.n%100 == 0 {
				items, c.ms = 40+c.rng.IntN(60), 100
			}
			c.attributes["items"] = items
		}},
		{name: "negative amounts", bad: failed, want: "span.amount < 0", shape: func(c *testCall) {
			amount := c.rng.NormFloat64()*50 + 50
			c.attributes["amount"], c.failed = amount, amount < 0 && c.during()
		}},
		{name: "a band", bad: failed, want: "(span.ratio >= 0.3 && span.ratio < 0.5)", shape: func(c *testCall) {
			ratio := c.rng.Float64()
			c.attributes["ratio"], c.failed = ratio, ratio >= 0.3 && ratio < 0.5 && c.during()
		}},
		{name: "a plan and a range", bad: failed, want: `span.plan = "team"; span.dice >= 3`, shape: func(c *testCall) {
			c.failed = c.during() && c.attributes["plan"] == "team" && c.attributes["dice"].(int) >= 3
		}},
		{name: "large requests were always slower", bad: slow, want: none, shape: func(c *testCall) {
			if c.ms *= 0.2 + math.Log(float64(size(c)))/10; c.during() {
				c.ms *= 3
			}
		}},
		{name: "one statement was always slower", bad: slow, want: none, shape: func(c *testCall) {
			if c.n%3 == 0 {
				c.name, c.ms = "refund", c.ms*2
			}
			if c.during() {
				c.ms *= 2.2
			}
		}},
		{name: "one statement has become slow", bad: slow, want: `name = "refund"`, shape: func(c *testCall) {
			if c.n%3 == 0 {
				c.name = "refund"
			}
			if c.n%3 == 0 && c.during() {
				c.ms *= 8
			}
		}},
		{name: "a port that only queries have", bad: slow, want: `name = "query"`, shape: func(c *testCall) {
			if c.n%2 == 0 {
				c.name, c.attributes["a.port"], c.ms = "query", 5432, c.ms*pick(c.during(), 10.0, 1)
			}
		}},
		{name: "a port that two kinds of queries have", bad: slow, want: `(name = "q0" || name = "q2")`, shape: func(c *testCall) {
			if c.n%2 == 0 {
				c.name, c.attributes["server.port"], c.ms = fmt.Sprint("q", c.n%4), 5432, c.ms*pick(c.during(), 10.0, 1)
			}
		}},
		{name: "a coupon that only some calls have", bad: failed, want: `span.coupon = "x"`, shape: func(c *testCall) {
			if c.name = fmt.Sprint("op", c.n%2); c.n%5 == 0 {
				c.attributes["coupon"], c.failed = "x", c.during()
			}
		}},
		{name: "the large model is as slow as ever", bad: slow, usual: 0.4, want: none, shape: func(c *testCall) {
			c.attributes["model"] = pick(c.n%5 < 2, "large", "small")
			if c.n%5 < 2 || sometimes(c, 0.15) {
				c.ms *= 10
			}
		}},
		{name: "both models have slowed down, and embeddings have not", bad: slow, want: none, shape: func(c *testCall) {
			model := min(c.n%5, 2)
			c.attributes["model"] = []string{"large", "small", "embedding"}[model]
			c.ms *= []float64{1.5, 0.3, 0.1}[model] * pick(c.during() && model < 2, 5.0, 1)
		}},
		{name: "only the large model has slowed down", bad: slow, want: `span.model = "large"`, shape: func(c *testCall) {
			model := min(c.n%5, 2)
			c.attributes["model"] = []string{"large", "small", "embedding"}[model]
			c.ms *= []float64{1.5, 0.3, 0.1}[model] * pick(c.during() && model == 0, 5.0, 1)
		}},
		{name: "an attribute that repeats the duration", bad: slow, want: none, shape: func(c *testCall) {
			if sometimes(c, 0.3) {
				c.ms *= 10
			}
			c.attributes["upstreamTimeMs"] = c.ms
		}},
		{name: "the size of an error page", bad: failed, want: none, shape: func(c *testCall) {
			if c.attributes["http.response.body.size"], c.failed = 500+c.rng.IntN(9000), sometimes(c, 0.3); c.failed {
				c.attributes["http.response.body.size"] = 20 + c.rng.IntN(40)
			}
		}},
		{name: "a timer with any name, and the version", bad: slow, want: `resource.service.version = "2" before`, shape: func(c *testCall) {
			c.version = pick(c.during(), "2", "1")
			c.ms *= pick(sometimes(c, 0.4), 40.0, 1)
			c.attributes["parked"] = int(c.ms * 0.97e6)
			c.attributes["ticks"] = int(c.ms * 1e4)
			c.attributes["spent"] = c.ms / 1e3
		}},
		{name: "a timer in all calls", bad: slow, want: none, shape: func(c *testCall) {
			c.ms *= pick(c.during(), 40.0, 1)
			c.attributes["parked"] = int(c.ms * 990)
		}},
		{name: "a timer of calls that fail at once", bad: failed, want: none, shape: func(c *testCall) {
			c.failed = sometimes(c, 0.3)
			c.ms *= pick(c.failed, 0.01, 1)
			c.attributes["parked"] = int(c.ms*1e6) - 60_000
		}},
		{name: "an input to which the duration is proportional", bad: slow, want: "span.items >= 40", shape: func(c *testCall) {
			items := 1 + c.rng.IntN(8) + pick(sometimes(c, 0.3), 40, 0)
			c.attributes["items"] = items
			c.ms = 3 * float64(items)
		}},
		{name: "amounts that come with the failures", bad: failed, want: none, shape: func(c *testCall) {
			c.failed = sometimes(c, 0.3)
			c.attributes["sent"] = pick(c.failed, 162, 100+c.rng.IntN(9000))
			c.attributes["rows"] = pick(c.failed, c.n%2, 2+c.n%40)
		}},
		{name: "an amount that comes with the failure of all calls", bad: failed, want: none, shape: func(c *testCall) {
			c.failed = c.during()
			c.attributes["sent"] = pick(c.failed, 21, 100+c.rng.IntN(9000))
		}},
		{name: "empty carts used to succeed", bad: failed, want: "span.items = 0", shape: func(c *testCall) {
			c.attributes["items"] = c.n % 9
			c.failed = c.n%9 == 0 && c.during()
		}},
		{name: "a word that failures have always had", bad: failed, usual: 0.01, want: none, shape: func(c *testCall) {
			c.failed = c.n%100 == 0 || sometimes(c, 0.3)
			c.attributes["verdict"] = pick(c.failed, "bounced", "served")
		}},
		{name: "a word that the failures of another operation have had", bad: failed, operation: "charge", want: none, shape: func(c *testCall) {
			c.name = pick(c.n%4 == 0, "refund", "charge")
			c.failed = c.n%40 == 0 || sometimes(c, 0.3)
			c.attributes["verdict"] = pick(c.failed, "bounced", "served")
		}},
		{name: "a word that has succeeded in another operation", bad: failed, operation: "charge", want: `span.wallet = "b"`, shape: func(c *testCall) {
			c.name = pick(c.n%4 == 0, "refund", "charge")
			c.failed = c.n%40 == 0 || sometimes(c, 0.3)
			c.attributes["wallet"] = pick(c.failed || c.name == "refund", "b", "a")
		}},
		{name: "a boolean for slow calls", bad: slow, want: none, shape: marked(slow, "request.slow", false, true)},
		{name: "a breached objective", bad: slow, want: none, shape: marked(slow, "slo.breached", false, true)},
		{name: "a class of durations", bad: slow, want: none, shape: marked(slow, "bucket", "<50ms", ">50ms")},
		{name: "the level of a warning", bad: slow, want: none, shape: marked(slow, "log.level", "info", "WARN")},
		{name: "the level of an error", bad: failed, want: none, shape: func(c *testCall) {
			marked(failed, "log.level", pick(c.n%2 == 0, "info", "debug"), "error")(c)
		}},
		{name: "a boolean for success", bad: failed, want: none, shape: marked(failed, "payment.charged", true, false)},
		{name: "a boolean for success, and all fail", bad: failed, want: none, shape: func(c *testCall) {
			c.failed = c.during()
			c.attributes["payment.charged"] = !c.failed
		}},
		{name: "any word from some duration on", bad: slow, want: none, shape: func(c *testCall) {
			c.ms *= pick(sometimes(c, 0.5), 4.0, 1)
			c.attributes["animal"] = pick(c.ms > 36, "tortoise", "hare")
		}},
		{name: "a word whose calls are slower", bad: slow, want: `span.animal = "tortoise"`, shape: func(c *testCall) {
			isSlow := sometimes(c, 0.5)
			c.ms *= pick(isSlow, 3.0, 1)
			c.attributes["animal"] = pick(isSlow, "tortoise", "hare")
		}},
		{name: "a boolean that used to succeed", bad: failed, want: "span.gift = true", shape: func(c *testCall) {
			c.attributes["gift"] = c.n%4 == 0
			c.failed = c.n%4 == 0 && c.during()
		}},
		{name: "a variant that always fails", bad: failed, want: `span.flag.pricing = "on"`, shape: marked(failed, "flag.pricing", "off", "on")},
		{name: "a flag that always fails", bad: failed, want: "span.flag.pricing = true", shape: marked(failed, "flag.pricing", false, true)},
		{name: "a flag that has failed its few calls before", bad: failed, usual: 0.01, want: "span.flag.pricing = true", shape: func(c *testCall) {
			c.failed = c.n%100 == 0 || sometimes(c, 0.3)
			c.attributes["flag.pricing"] = c.failed
		}},
		{name: "a flag that is named slow", bad: slow, want: "span.feature.slow_scan = true", shape: marked(slow, "feature.slow_scan", false, true)},
		{name: "misses of a cache", bad: slow, want: "span.cache.hit = false", shape: marked(slow, "cache.hit", true, false)},
		{name: "a boolean that makes calls slow", bad: slow, want: "span.indexed = false", shape: marked(slow, "indexed", true, false)},
		{name: "a level that makes calls slow", bad: slow, want: `span.log.level = "debug"`, shape: marked(slow, "log.level", "info", "debug")},
		{name: "a new payment method", bad: failed, want: `span.payment.method = "sepa"`, shape: marked(failed, "payment.method", "card", "sepa")},
		{name: "a new region", bad: failed, want: `span.region = "eu"`, shape: marked(failed, "region", "us", "eu")},
		{name: "an evaluation on the span", bad: failed, want: none, shape: func(c *testCall) {
			c.attributes["feature_flag.context.id"] = fmt.Sprint("person", c.n%5)
			c.failed = c.n%5 == 0 && c.during()
		}},
		{name: "one customer on one path", bad: failed, want: `span.customer.id = "c1"; span.http.target = "/export"`, shape: func(c *testCall) {
			customer := c.rng.IntN(5)
			exports := c.rng.Float64() < pick(customer == 1, 0.5, 0.01)
			c.attributes["customer.id"] = fmt.Sprint("c", customer)
			c.attributes["http.target"] = pick(exports, "/export", "/")
			c.failed = customer == 1 && exports && c.during()
		}},
		{name: "new connections and threads of a slow version", bad: slow, want: `resource.service.version = "2"`, shape: func(c *testCall) {
			c.version = fmt.Sprint(1 + c.n%2)
			port := 41000
			if c.version == "2" && c.at > time.Minute {
				c.ms *= 10
				port = 58400
			}
			for _, key := range []string{"network.peer.port", "net.sock.peer.port", "client.port", "thread.id", "connectionId"} {
				c.attributes[key] = port
			}
			c.attributes["http.remote_addr"] = fmt.Sprint("10.0.0.9:", port)
		}},
		{name: "the port of a replica that is called", bad: failed, want: "span.network.peer.port = 8001", shape: func(c *testCall) {
			c.kind = ptrace.SpanKindClient
			c.failed = c.n%2 == 1 && c.at > time.Minute
			c.attributes["network.peer.port"] = 8000 + c.n%2
			c.attributes["network.local.port"] = pick(c.failed, 58400, 41000)
		}},
		{name: "the address of one caller", bad: failed, want: `span.client.address = "10.0.0.1"`, shape: func(c *testCall) {
			c.attributes["client.address"] = fmt.Sprint("10.0.0.", c.n%4)
			c.failed = c.n%4 == 1 && c.during()
		}},
		{name: "an empty query string", bad: failed, want: none, shape: func(c *testCall) {
			c.failed = sometimes(c, 0.3)
			c.attributes["url.query"] = pick(c.failed, "", "q=1")
		}},
		{name: "the codes of an error", bad: failed, want: none, shape: func(c *testCall) { c.failWithCodes(sometimes(c, 0.3)) }},
		{name: "the codes of an error in all calls", bad: failed, want: none, shape: func(c *testCall) { c.failWithCodes(c.during()) }},
		{name: "the codes of an error in one plan", bad: failed, want: `span.plan = "team"`, shape: func(c *testCall) {
			c.failWithCodes(c.attributes["plan"] == "team" && sometimes(c, 0.5))
		}},
		{name: "a code that used to succeed", bad: failed, want: `span.coupon.code = "x"`, shape: func(c *testCall) {
			if c.n%5 == 0 {
				c.attributes["coupon.code"] = "x"
				c.failed = c.during()
			}
		}},
		{name: "a new code among others that succeed", bad: failed, want: `span.country.code = 49`, shape: func(c *testCall) {
			c.failed = sometimes(c, 0.2)
			c.attributes["country.code"] = pick(c.failed, 49, c.n%3)
		}},
		{name: "a route and what goes with it", bad: failed, want: `span.http.route = "7"`, shape: func(c *testCall) { c.attributes["http.route"] = c.failInSeventh() }},
		{name: "a customer and what goes with it", bad: failed, want: `span.app.tenantId = "7"`, shape: func(c *testCall) { c.attributes["app.tenantId"] = c.failInSeventh() }},
		{name: "a version and what goes with it", bad: failed, want: `resource.service.version = "7"`, shape: func(c *testCall) { c.version = c.failInSeventh() }},
		{name: "a counter and a batch", bad: failed, want: none, shape: func(c *testCall) {
			c.attributes["processed"], c.attributes["batch.id"], c.attributes["slot"] = c.n, c.n/400, fmt.Sprint("s", (c.at+beforeFault)/(5*time.Minute))
			c.failed = c.at > 50*time.Second
		}},
		{name: "a flag that changed everywhere", bad: failed, want: `span.flag.checkout = "new" before`, shape: func(c *testCall) {
			c.attributes["flag.checkout"], c.failed = map[bool]string{false: "old", true: "new"}[c.during()], sometimes(c, 0.3)
		}},
		{name: "a size that changed everywhere", want: "span.page.size >= 1000 before", shape: func(c *testCall) {
			if c.attributes["page.size"] = 10 + c.rng.IntN(500); c.during() {
				c.attributes["page.size"] = 1000 + c.rng.IntN(5000)
			}
		}},
		{name: "a release that breaks one plan", bad: failed, want: `span.plan = "team"; resource.service.version = "2" before`, shape: func(c *testCall) {
			c.version = pick(c.during(), "2", "1")
			c.failed = c.during() && c.attributes["plan"] == "team"
		}},
		{name: "one plan breaks long after a release", bad: failed, want: `span.plan = "team"`, shape: func(c *testCall) {
			c.version = pick(c.at > -5*time.Minute, "2", "1")
			c.failed = c.during() && c.attributes["plan"] == "team"
		}},
		{name: "one plan breaks before a release", bad: failed, want: `span.plan = "team"`, shape: func(c *testCall) {
			c.version = pick(c.at > 45*time.Second, "2", "1")
			c.failed = c.during() && c.attributes["plan"] == "team"
		}},
		{name: "one plan breaks after a release and an incident", bad: failed, calmUntil: -6 * time.Minute, want: `span.plan = "team"`, shape: func(c *testCall) {
			c.version = pick(c.at > -5*time.Minute, "2", "1")
			c.failed = c.during() && c.attributes["plan"] == "team"
		}},
		{name: "one plan breaks in both versions of a rollout", bad: failed, want: `span.plan = "team"`, shape: func(c *testCall) {
			c.version = pick(c.at > -30*time.Second && c.rng.Float64() < .7, "2", "1")
			c.failed = c.during() && c.attributes["plan"] == "team"
		}},
		{name: "a new customer fails after a release", bad: failed, want: `span.customer.id = "new"`, shape: func(c *testCall) {
			c.version = pick(c.at > -2*time.Minute, "2", "1")
			c.failed = c.during() && c.n%5 == 0
			c.attributes["customer.id"] = pick(c.failed, "new", fmt.Sprint("old", c.n%3))
		}},
		{name: "one plan breaks in an operation without earlier calls", bad: failed, operation: "refund", want: `span.plan = "team"`, shape: func(c *testCall) {
			c.name = pick(c.during(), "refund", "charge")
			c.failed = c.during() && c.attributes["plan"] == "team"
		}},
		{name: "a release with a new attribute", bad: slow, want: `resource.service.version = "2" before`, shape: func(c *testCall) {
			if c.at > -30*time.Second {
				c.version, c.attributes["cache"], c.ms = "2", false, 200
			}
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			source := callsWith(t, max(c.perMinute, 200), c.shape)
			q := queryOf(source, c.bad)
			q.Usual = c.usual
			if c.calmUntil != 0 {
				q.Calm = between(faultStart.Add(-10*time.Minute), faultStart.Add(c.calmUntil))
			}
			calls := "true"
			if c.operation != "" {
				calls = fmt.Sprintf("name = %q", c.operation)
				q.Calls += " && " + calls
				q.Service = "pay"
			}
			if c.version != "" {
				q.PartAttribute, q.PartValue = "resource.service.version", c.version
			}
			causes, compared := findCauses(t.Context(), t, q)
			var got []string
			for _, cause := range causes {
				// The fractions are what a user gets by running the condition.
				share := func(side string, p storage.TimeRange) float64 {
					side += " && " + calls
					return spansMatching(t, source, "{ "+side+" && "+cause.Condition+" }", p) / spansMatching(t, source, "{ "+side+" }", p)
				}
				affected, others, text := share(q.selection(), q.During), share("!("+q.selection()+")", q.During), cause.Condition
				if cause.Changed {
					others, text = share("true", q.earlier()), text+" before"
				}
				if got = append(got, text); math.Abs(affected-cause.Affected) > 1e-9 || math.Abs(others-cause.Others) > 1e-9 {
					t.Errorf("%+v, but the fractions are %v and %v", cause, affected, others)
				}
			}
			if got == nil {
				got = []string{map[bool]string{true: none, false: unknown}[compared]}
			}
			if text := strings.Join(got, "; "); text != c.want {
				t.Errorf("got %s, want %s: %+v", text, c.want, causes)
			}
		})
	}
}

// Many attributes that have nothing to do with a few failures are many chances of a coincidence.
func TestChanceIsSeldomACause(t *testing.T) {
	const problems = 300
	const attributes = 120
	const calls = 80
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	var named []Cause
	for range problems {
		bad := 3 + rng.IntN(15)
		all := comparison{compared: map[string]*compared{}, spans: sides{float64(bad), float64(calls - bad)}}
		for i := range attributes {
			counts := map[[2]int]float64{} // by value and side
			for call := range calls {
				counts[[2]int{rng.IntN(2 + i%13), pick(call < bad, selected, rest)}]++
			}
			of := &compared{total: all.spans, values: map[string]*sides{}}
			for k, n := range counts {
				of.add(&traceql.Value{Type: traceql.Int, N: int64(k[0])}, k[1], n)
			}
			all.compared[pick(i < 4, broadest[3+i%4], fmt.Sprint("span.a", i))] = of
		}
		d := &Differences{comparison: all, stored: all}
		d.rankBy(func(string) bool { return false })
		for _, c := range d.candidates(0) {
			named = append(named, c.Cause)
		}
	}
	t.Logf("%d of %d", len(named), problems)
	if len(named) > problems/50 {
		t.Errorf("%d causes for %d problems: %+v", len(named), problems, named)
	}
}

// queryOf asks about all calls of callsWith.
func queryOf(source *querier.Querier, bad string) *Query {
	return &Query{Source: source, Tenant: tenant.Single, OnRead: func(*storage.Completeness) {}, Calls: `resource.service.name = "pay"`, Bad: bad,
		Since: faultStart, During: between(faultStart, faultStart.Add(ofFault))}
}

func findCauses(ctx context.Context, t *testing.T, q *Query) ([]Cause, bool) {
	t.Helper()
	d, err := q.Compare(ctx)
	if err != nil {
		t.Fatal(err)
	}
	causes, compared, err := q.FindCauses(ctx, d)
	if err != nil {
		t.Fatal(err)
	}
	return causes, compared
}

func between(start, end time.Time) storage.TimeRange {
	return storage.TimeRange{Start: uint64(start.UnixNano()), End: uint64(end.UnixNano())}
}

func pick[T any](is bool, yes, no T) T {
	if is {
		return yes
	}
	return no
}

func TestNoClaimAboutAttributesThatWereHidden(t *testing.T) {
	source := callsWith(t, 200, func(c *testCall) { c.failed = c.during() && c.rng.Float64() < 0.3 })
	for user, want := range map[*redact.Reader]bool{nil: true, redact.Parse("front,money"): true, redact.Parse("front"): false} {
		_, compared := findCauses(redact.NewContext(t.Context(), user), t, queryOf(source, "status = error"))
		if compared != want {
			t.Errorf("%v: compared is %v", user, compared)
		}
	}
}

// checkDifferences compares the spans that match a condition with the others, and checks every reported fraction
// against a query for its condition.
func checkDifferences(t *testing.T, source *querier.Querier, selection string, p storage.TimeRange, weighted bool) *Differences {
	t.Helper()
	q, err := traceql.Parse("{ true } | { " + selection + " }")
	if err != nil {
		t.Fatal(err)
	}
	d, err := Compare(t.Context(), source, tenant.Single, &Comparison{Spans: &traceql.Pipeline{Stages: q.Pipeline.Stages[:1]},
		Selection: q.Pipeline.Stages[1].(*traceql.Filter), Start: p.Start, End: p.End, Weighted: weighted})
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range d.Attributes {
		for _, v := range a.Values {
			if !a.Ranges {
				break
			}
			with := spansMatching(t, source, "{ "+selection+" && "+v.Condition+" }", p)
			if others := spansMatching(t, source, "{ "+v.Condition+" }", p) - with; math.Abs(with-v.Selected*float64(d.Selected)) > 0.01 || math.Abs(others-v.Rest*float64(d.Rest)) > 0.01 {
				t.Errorf("%+v of %d and %d, but the condition selects %v and %v", v, d.Selected, d.Rest, with, others)
			}
		}
	}
	return d
}

func TestRangesInDifferences(t *testing.T) {
	source := callsWith(t, 900, func(c *testCall) {
		bytes := c.rng.Float64() * 1e6 // more values than compare() keeps
		c.failed = bytes >= 750_000
		c.attributes["bytes"], c.attributes["rows"], c.attributes["debt"], c.attributes["net.peer.port"] = bytes, int(bytes/1e4), -bytes/1e9, int(bytes/100)
		if c.attributes["mixed"] = int(bytes); c.n%10 == 0 {
			c.attributes["mixed"] = "unknown"
		}
	})
	for _, weighted := range []bool{false, true} {
		d := checkDifferences(t, source, "status = error", between(faultStart.Add(-beforeFault), faultStart.Add(ofFault)), weighted)
		var got []string
		for _, a := range d.Attributes {
			if a.Ranges {
				got = append(got, a.Values[0].Condition+" | "+a.Values[1].Value)
			}
		}
		want := []string{"span.bytes >= 750000 | < 750000", "span.debt < -0.00075 | >= -0.00075", "span.rows >= 75 | < 75", "span.mixed >= 750000 | < 750000"}
		if !slices.Equal(got, want) || !slices.Equal(d.Skipped, []string{"span.request.id"}) {
			t.Errorf("got %q, and skipped %q", got, d.Skipped)
		}
	}
}

func TestRangesInRecordedSpans(t *testing.T) {
	source := querierOver(t, blocktest.RealSet(t, "capture-1.otlp.zst", "capture-2.otlp.zst"), columns.New("live", columns.DefaultOptions()))
	for _, selection := range []string{"status = error", "duration > 20ms"} {
		for _, a := range checkDifferences(t, source, selection, between(time.Unix(1, 0), time.Unix(4e9, 0)), false).Attributes {
			if a.Ranges {
				t.Logf("%s: %v %+v", selection, a.Restates, a.Values[0])
			}
		}
	}
}

func TestRoundDown(t *testing.T) {
	for x, want := range map[float64]float64{0: 0, 0.3: 0.3, 0.29999: 0.29, 99.9: 99, 1234: 1200, -1234: -1300, -99.5: -100, -12: -12, 1.99e300: 1.9e300} {
		if got := roundDown(x, 2); got != want {
			t.Errorf("%v: got %v, want %v", x, got, want)
		}
	}
}

func TestEarlierTimeIsCalm(t *testing.T) {
	ago := func(from, to time.Duration) storage.TimeRange {
		return between(faultStart.Add(-from*time.Minute), faultStart.Add(-to*time.Minute))
	}
	for calm, want := range map[storage.TimeRange]storage.TimeRange{
		{}: ago(7, 1), ago(30, 0): ago(7, 1), ago(5, 0): ago(5, 1), ago(30, 10): ago(16, 10), ago(1, 0): ago(1, 0),
	} {
		q := &Query{Since: faultStart, During: ago(0, -2), Calm: calm}
		if got := q.earlier(); got != want {
			t.Errorf("within %v: got %v, want %v", calm, got, want)
		}
	}
}

func TestCausesExcludeEachOtherByWholeValues(t *testing.T) {
	of := func(values ...string) Cause {
		var all []Value
		for _, v := range values {
			all = append(all, Value{Value: v})
		}
		return candidateOf(&Difference{Attribute: "span.city"}, all).Cause
	}
	if !of("Paris, Texas").Excludes(of("Paris, France")) || of("Rome", "Oslo").Excludes(of("Oslo")) {
		t.Error("a comma in a value parts it, or a list hides its values")
	}
}
