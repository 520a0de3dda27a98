package incidents

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/frontend/notify"
	testlab "github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/columns"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

// opening is minute 0 of a shop.
var opening = time.Date(2026, 3, 2, 9, 17, 0, 0, time.UTC)

func minute(m float64) time.Time { return opening.Add(time.Duration(m * float64(time.Minute))) }

// fault makes the calls of a service or of its database slow, or fail with a message, between two minutes.
type fault struct {
	place    string // such as "s1" or "db1"
	from, to float64
	ms       float64
	failing  float64
	message  string
}

// randomFaults returns faults in different services, which begin after a minute and last some minutes.
func randomFaults(rng *rand.Rand, n int, from, spread, least, most float64) (faults []fault) {
	for i, service := range rng.Perm(backends)[:n] {
		f := fault{place: fmt.Sprint([]string{"s", "db"}[rng.IntN(2)], service), from: from + spread*rng.Float64()}
		f.to = f.from + least + (most-least)*rng.Float64()
		if rng.IntN(2) == 0 {
			f.ms = 300 + 600*rng.Float64()
		} else {
			f.failing, f.message = 0.5+0.5*rng.Float64(), fmt.Sprint("marker-", i)
		}
		faults = append(faults, f)
	}
	return faults
}

// backends is the number of services behind web. Each route of web calls two, and each of those its database.
const backends, perMinute = 4, 12

// shop is a Keeper and its worker over real spans, on a virtual clock.
type shop struct {
	*Keeper
	t      *testing.T
	seed   uint64
	live   *columns.Set
	worker *worker
	limits limits.Findings
	stones []Tombstone
	// detections counts the calls of findings.Find.
	detections int
}

func inShop(t *testing.T, seed uint64, test func(*testing.T, *shop)) {
	testlab.At(t, opening, func(t *testing.T) {
		s := &shop{t: t, seed: seed, limits: limits.Findings{Retention: 14 * 24 * time.Hour, Notify: true, MinSeverity: "major"}}
		store := &backendtest.Memory{}
		notifier, _ := notify.New(notify.Options{})
		s.Keeper = New(DefaultConfig(), Options{
			Store: store, Notifier: notifier, Link: func(tenant.ID, string) string { return "" },
			MaxMetricsRange: new(querier.DefaultConfig()).BackgroundRange(),
			Limits:          func(tenant.ID) *limits.Limits { return &limits.Limits{Findings: s.limits} },
			Tombstones:      func(context.Context, tenant.ID) ([]Tombstone, error) { return s.stones, nil },
		})
		s.find = countCalls(s.find, &s.detections)
		s.started = opening.AddDate(1, 0, 0) // tests choose their rounds, so none is overdue
		s.worker = s.newWorker(tenant.Single, duty.NewState(store, tenant.Single, dutyName))
		s.empty()
		test(t, s)
	})
}

// empty removes all spans.
func (s *shop) empty() {
	s.live = columns.New("live", columns.DefaultOptions())
	s.o.Querier = frontend.InEnvironment(call.To(testlab.QuerierOver(s.t, querier.DefaultConfig(), s.live)))
}

// visits are the requests between two minutes. Each is the same whatever the others are.
type visits struct {
	from, to    int
	faults      []fault
	environment string
	// bare is a service whose spans have no environment.
	bare string
	// namespaces puts each service in a Kubernetes namespace of its own name, and in no environment.
	namespaces bool
	// team, if set, is the service.namespace of all services, which are then in no environment.
	team string
	// customers, if set, is the number of customers who take turns. Only the spans of web name them.
	customers int
	// without, if set, leaves out the traces with this error message.
	without string
}

func (s *shop) send(tr visits) {
	batch := testspans.New()
	for n := tr.from * 2 * perMinute; n < tr.to*2*perMinute; n++ {
		number := uint64(1+n) + uint64(len(tr.environment+tr.team))<<32
		for _, span := range tr.request(rand.New(rand.NewPCG(s.seed, number)), n) {
			span.Trace = testspans.TraceID(number)
			if tr.environment != "" && span.Service != tr.bare {
				span.Resource = testspans.Attributes{"deployment.environment.name": tr.environment}
			}
			if tr.namespaces {
				span.Resource = testspans.Attributes{"k8s.namespace.name": span.Service}
			}
			if tr.team != "" {
				span.Resource = testspans.Attributes{"service.namespace": tr.team}
			}
			if tr.customers > 0 && pcommon.SpanID(span.Parent).IsEmpty() {
				span.Attributes = testspans.Attributes{"customer.id": fmt.Sprint("firm-", n%tr.customers)}
			}
			batch.Join(span.Span).SetEndTimestamp(pcommon.NewTimestampFromTime(span.end))
		}
	}
	s.add(batch)
}

func (s *shop) add(batch *testspans.Batch) {
	if _, err := s.live.Append(batch.OTLP(), uint64(minute(24*60).UnixNano())); err != nil {
		s.t.Fatal(err)
	}
}

type timedSpan struct {
	testspans.Span
	end time.Time
}

func (tr *visits) request(rng *rand.Rand, n int) (spans []timedSpan) {
	at := (float64(n) + rng.Float64()) / (2 * perMinute)
	now, ids := minute(at), uint64(0)
	// run adds a span that works in a place, and then calls inner. It fails if that does.
	run := func(span testspans.Span, place string, ms float64, inner ...func(pcommon.SpanID) string) string {
		ids++
		span.ID, span.Start = testspans.ID(ids), now
		for _, f := range tr.faults {
			if f.place == place && at >= f.from && at < f.to {
				ms += f.ms
				if rng.Float64() < f.failing {
					span.Message = f.message
				}
			}
		}
		now = now.Add(time.Duration(ms * 1e6 * math.Exp(rng.NormFloat64()/5)))
		for _, next := range inner {
			if next(span.ID) != "" {
				span.Message = "upstream"
			}
		}
		span.Status = testspans.ErrorIf(span.Message != "")
		spans = append(spans, timedSpan{span, now})
		return span.Message
	}
	backend := func(i int) func(pcommon.SpanID) string {
		service, db := fmt.Sprint("s", i), fmt.Sprint("db", i)
		query := func(parent pcommon.SpanID) string {
			attributes := testspans.Attributes{"db.system.name": "postgresql", "server.address": db}
			return run(testspans.Span{Parent: parent, Service: service, Name: "SELECT", Kind: ptrace.SpanKindClient, Attributes: attributes}, db, 5)
		}
		serve := func(parent pcommon.SpanID) string {
			return run(testspans.Span{Parent: parent, Service: service, Name: "serve", Kind: ptrace.SpanKindServer}, service, 10, query)
		}
		return func(parent pcommon.SpanID) string {
			return run(testspans.Span{Parent: parent, Service: "web", Name: "GET", Kind: ptrace.SpanKindClient}, "", 1, serve)
		}
	}
	route := n % 2
	run(testspans.Span{Service: "web", Name: fmt.Sprint("route ", route), Kind: ptrace.SpanKindServer}, "web", 10, backend(2*route), backend(2*route+1))
	if tr.without != "" && slices.ContainsFunc(spans, func(s timedSpan) bool { return s.Message == tr.without }) {
		return nil
	}
	return spans
}

// roundAt lets the worker record the findings at a minute.
func (s *shop) roundAt(m float64) {
	s.t.Helper()
	time.Sleep(time.Until(minute(m)))
	if err := s.worker.round(s.t.Context(), s.limits); err != nil {
		s.t.Fatal(err)
	}
}

// ask returns the findings of a range from k, which is nil for none of the history.
func (s *shop) ask(k *Keeper, start, end time.Time) []*findings.Finding {
	s.t.Helper()
	a, err := k.Findings(s.t.Context(), s.o.Querier, tenant.Single, findings.Request{Start: start, End: end, Now: time.Now(), Causes: true})
	if err != nil || len(a.Lacks) > 0 {
		s.t.Fatal(err, a)
	}
	return a.Findings
}

// page returns the findings of the last hour.
func (s *shop) page() []*findings.Finding {
	s.t.Helper()
	return s.ask(s.Keeper, time.Now().Add(-time.Hour), time.Now())
}

func (s *shop) history(q Query) []Incident {
	s.t.Helper()
	q.End, q.Limit = time.Now(), 100
	h, err := s.List(s.t.Context(), s.o.Querier, tenant.Single, &q)
	if err != nil {
		s.t.Fatal(err)
	}
	return h.Incidents
}

// store replaces the history.
func (s *shop) store(with *state) {
	data, _ := json.Marshal(with)
	if err := s.worker.object.Save(s.t.Context(), version, data); err != nil {
		s.t.Fatal(err)
	}
}

func (s *shop) stored() *state {
	stored, err := load(s.t.Context(), duty.NewState(s.o.Store, tenant.Single, dutyName))
	if err != nil {
		s.t.Fatal(err)
	}
	return stored
}
