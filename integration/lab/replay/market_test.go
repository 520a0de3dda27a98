package replay

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// The market is a small system whose requests are the same whichever faults it has. Those of loadgen are not, so the
// harm of a fault would differ by chance between two replays.

// hop is an operation of a service, or a call to a dependency that sends no spans.
type hop struct {
	place, operation string
	ms               float64
	peer             spans.Attributes
}

func database(name string) hop {
	return hop{name, "SELECT", 4, spans.Attributes{"server.address": name, "db.system.name": "postgresql"}}
}

// routes are the chains of calls behind a proxy, which has one operation for all.
var routes = [][]hop{
	{{"web", "GET /items", 6, nil}, {"catalog", "List", 12, nil}, database("catalog-db")},
	{{"web", "GET /item", 4, nil}, {"catalog", "Get", 5, nil}},
	{{"web", "GET /pay", 8, nil}, {"billing", "Charge", 9, nil}, {"cards.test", "POST", 60, spans.Attributes{"server.address": "cards.test"}}},
	{{"mobile", "GET /bills", 5, nil}, {"billing", "History", 7, nil}, database("billing-db")},
}

var marketOpens = time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)

// mishap is a fault of one hop. It delays a share of the calls, or makes them fail with a message.
type mishap struct {
	route, depth int
	share        float64
	delay        time.Duration
	message      string
	// customer, if set, is the only one whose calls it hits.
	customer string
	// gone makes the service fail on all routes, without a span.
	gone        bool
	from, until time.Time
}

func (m mishap) hop() hop { return routes[m.route][m.depth] }

func (m mishap) hits(h hop) bool {
	return h.place == m.hop().place && (m.gone || h.operation == m.hop().operation)
}

func (m mishap) sharesRequestsWith(o mishap) bool {
	return slices.ContainsFunc(routes, func(r []hop) bool { return slices.ContainsFunc(r, m.hits) && slices.ContainsFunc(r, o.hits) })
}

func (m mishap) String() string {
	return fmt.Sprintf("%s %s: %.0f %% %v %q %s", m.hop().place, m.hop().operation, 100*m.share, m.delay, m.message, m.customer)
}

// recordMarket returns the traffic up to five minutes after the last of some mishaps.
func recordMarket(seed uint64, mishaps ...mishap) *Recording {
	const batchTime = 5 * time.Second
	const requestsPerSecond = 2.5
	r := &Recording{}
	for _, m := range mishaps {
		r.Faults = append(r.Faults, Fault{Name: m.String(), Blame: []string{m.hop().place}, Start: m.from, End: m.until})
	}
	end := slices.MaxFunc(mishaps, func(a, b mishap) int { return a.until.Compare(b.until) }).until.Add(5 * time.Minute)
	arrivals := rand.New(rand.NewPCG(seed, 0))
	next := marketOpens
	for due := marketOpens.Add(batchTime); due.Before(end); due = due.Add(batchTime) {
		batch := spans.New()
		for next.Before(due) {
			id := arrivals.Uint64()
			v := &visit{batch: batch, trace: id, rng: rand.New(rand.NewPCG(seed, id)), mishaps: mishaps}
			v.serve(slices.Concat([]hop{{"proxy", "GET", 0.3, nil}}, routes[arrivals.IntN(len(routes))]), 0, next)
			next = next.Add(time.Duration(arrivals.ExpFloat64() / requestsPerSecond * 1e9))
		}
		r.Pushes = append(r.Pushes, Push{Received: due.Add(batchTime), OTLP: batch.OTLP()})
	}
	return r
}

// visit makes the spans of one request.
type visit struct {
	batch   *spans.Batch
	trace   uint64
	rng     *rand.Rand
	mishaps []mishap
}

func (v *visit) customer() string { return []string{"acme", "globex"}[v.trace%2] }

// serve adds the spans of a chain, except that of its first caller. It returns its end, and its error if it fails.
func (v *visit) serve(chain []hop, parent uint64, start time.Time) (end time.Time, failure string) {
	h := chain[0]
	end = start.Add(time.Duration(h.ms * 1e6 * math.Exp(v.rng.NormFloat64()/3)))
	luck := v.rng.Float64()
	if luck > 0.999 {
		failure = "connection reset"
	}
	for _, m := range v.mishaps {
		isVictim := m.customer == "" || m.customer == v.customer()
		if m.hits(h) && isVictim && luck < m.share && start.After(m.from) && start.Before(m.until) {
			end = end.Add(time.Duration(float64(m.delay) * (0.8 + 0.4*luck)))
			failure = m.message
			if m.gone {
				return start, failure
			}
		}
	}
	if h.peer != nil {
		return end, failure
	}
	if len(chain) > 1 && failure == "" {
		called := end
		end, failure = v.serve(chain[1:], parent+2, called.Add(200*time.Microsecond))
		end = end.Add(200 * time.Microsecond)
		v.add(spans.Span{Service: h.place, Name: chain[1].operation, Kind: ptrace.SpanKindClient, Start: called, Message: failure, Attributes: chain[1].peer}, parent+1, end)
	}
	served := spans.Span{Service: h.place, Name: h.operation, Kind: ptrace.SpanKindServer, Start: start, Message: failure}
	if h.place == "billing" {
		served.Attributes = spans.Attributes{"shop.customer": v.customer()}
	}
	v.add(served, parent, end)
	if failure != "" {
		failure = "bad gateway"
	}
	return end, failure
}

func (v *visit) add(s spans.Span, parent uint64, end time.Time) {
	s.Trace = spans.TraceID(v.trace)
	s.ID = spans.ID(parent + 1)
	s.Parent = spans.ID(parent)
	s.Duration = end.Sub(s.Start)
	s.Status = spans.ErrorIf(s.Message != "")
	v.batch.Join(s)
}
