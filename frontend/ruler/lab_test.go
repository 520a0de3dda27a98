package ruler

import (
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/notify"
	"github.com/clewtrace/clew/frontend/notify/alertmanager"
	"github.com/clewtrace/clew/internal/cluster/duty"
	enginemetrics "github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/promeval"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

type span struct {
	service, name, route string
	kind                 ptrace.SpanKind
	status               ptrace.StatusCode
	start                time.Time
	took                 time.Duration
	environment          string
	peer                 string // that it calls
	peerKind             rollups.NodeKind
	stage                derived.Stage
	consumes             bool   // the peer is the client of the edge
	query                string // the name of its GraphQL operation
	threshold            string // of the sampler, as in the trace state
	code                 int    // of HTTP
	// The spans with the same trace, if it is not 0, are a root and its child.
	trace   uint64
	isChild bool
	// TraceQL sees only the fact Proxy, and what the code says.
	facts      derived.Facts
	httpFailed bool
}

// weight is what OpenTelemetry makes of the threshold.
func (s *span) weight() float64 {
	t, _ := strconv.ParseUint((s.threshold + "00000000000000")[:14], 16, 64)
	return math.Round(1<<56/float64(1<<56-t)*(1<<32)) / (1 << 32)
}

func (s *span) isError(req *rollups.Request) bool {
	if req.HTTPErrors && s.facts.Has(derived.OutcomeFacts) {
		return s.facts.Has(derived.Failed)
	}
	return s.status == ptrace.StatusCodeError || s.httpFailed && req.HTTPErrors
}

// operation is what Clew makes of the names in these tests.
func (s *span) operation() string {
	if strings.HasPrefix(s.name, "load user ") {
		return userOperation
	}
	if strings.HasPrefix(s.name, "GET /users/") && len(s.name) == len("GET /users/")+36 { // by stepPatterns
		return "GET /user"
	}
	if s.query != "" {
		return "query " + s.query
	}
	return s.name
}

const userOperation = "load user {id}"

// spans is a Querier that counts minutes by brute force, and has the engine answer TraceQL.
type spans struct {
	mu        sync.Mutex
	of        map[tenant.ID][]span
	lacking   bool // answers have no spans, and say so
	noSpans   bool // TraceQL fails
	noRollups bool // rollups fail
	traceQLs  int
	rollups   int
	rules     string         // Answer.Rules
	derived   *derived.Rules // for TraceQL
	folds     bool           // calls in odd minutes are among the other operations, unless span names are asked for
	// delay is how long a query of rollups takes.
	delay time.Duration
}

func (s *spans) do(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
}

func (s *spans) read(id tenant.ID) (list []span, c storage.Completeness) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lacking {
		return nil, storage.Completeness{Failed: []storage.FailedSource{{Name: "block 7", Reason: "timeout"}}}
	}
	return s.of[id], c
}

// environmentKey holds the environment to which Options.InEnvironment restricts queries.
type environmentKey struct{}

func inEnvironment(ctx context.Context, name string) (context.Context, error) {
	if name == "" {
		return context.WithValue(ctx, environmentKey{}, nil), nil
	}
	return context.WithValue(ctx, environmentKey{}, strings.TrimPrefix(name, derived.NoEnvironment)), nil
}

func (s *span) isIn(ctx context.Context) bool {
	name, selected := ctx.Value(environmentKey{}).(string)
	return !selected || name == s.environment
}

func (s *spans) Rollups(ctx context.Context, id tenant.ID, req *rollups.Request) (*rollups.Answer, error) {
	if req.To <= req.From || uint32(req.To-req.From)%req.Step != 0 {
		return nil, fmt.Errorf("no whole number of steps: %+v", req)
	}
	time.Sleep(s.delay)
	var fails bool
	s.do(func() { fails, s.rollups = s.noRollups, s.rollups+1 })
	if fails {
		return nil, errors.New("the store is down")
	}
	list, c := s.read(id)
	points := map[rollups.Key]map[rollups.Minute]*rollups.Point{}
	for _, sp := range list {
		m := rollups.Of(sp.start)
		isEdge := req.Subject == rollups.Edges
		wanted := len(req.Services) == 0 || slices.Contains(req.Services, sp.service) || isEdge && slices.Contains(req.Services, sp.peer)
		if isEdge && sp.peer == "" || m < req.From || m >= req.To || !wanted || !sp.isIn(ctx) || req.Environment != nil && *req.Environment != sp.environment {
			continue
		}
		m -= (m - req.From) % rollups.Minute(req.Step)
		key := rollups.Key{Service: sp.service, Name: sp.name, Operation: sp.operation(), Kind: int32(sp.kind), Status: int32(sp.status)}
		if isEdge {
			key = rollups.Key{Client: rollups.Node{Name: sp.service}, Server: rollups.Node{Name: sp.peer, Kind: sp.peerKind}}
		}
		if sp.stage != derived.NoStage {
			if isEdge {
				continue
			}
			key.Stage, key.Server = sp.stage, rollups.Node{Name: sp.peer, Kind: sp.peerKind}
		}
		if sp.consumes {
			key.Client, key.Server = key.Server, key.Client
		}
		key.Environment = sp.environment
		key.Facts = sp.facts
		key = key.Only(req.By)
		if s.folds && req.By&(rollups.ByOperation|rollups.ByName) == rollups.ByOperation && sp.start.Minute()%2 == 1 {
			key.Operation = rollups.OtherOperations
		}
		if points[key] == nil {
			points[key] = map[rollups.Minute]*rollups.Point{}
		}
		if points[key][m] == nil {
			points[key][m] = &rollups.Point{Minute: m}
		}
		p := rollups.Point{Calls: 1}
		if sp.threshold != "" {
			if p.Sampled = 1; req.Weighted {
				p.Calls, p.Extrapolated = sp.weight(), sp.weight()-1
			}
		}
		if sp.isError(req) {
			p.Errors, p.ExtrapolatedErrors = p.Calls, p.Extrapolated
		}
		if req.Durations || req.Percentiles {
			p.Durations.Observe(int64(sp.took))
			if p.Durations.Counts[0].Count = p.Calls; !req.Percentiles {
				p.Durations.Coarsen()
			}
		}
		points[key][m].Add(&p)
	}
	a := &rollups.Answer{Completeness: c}
	s.do(func() { a.Rules = s.rules })
	for _, key := range slices.SortedFunc(maps.Keys(points), func(a, b rollups.Key) int { return a.Compare(&b) }) {
		series := rollups.Series{Key: key}
		for _, m := range slices.Sorted(maps.Keys(points[key])) {
			series.Points = append(series.Points, *points[key][m])
		}
		a.Series = append(a.Series, series)
	}
	return a, nil
}

func (s *spans) QueryMetrics(ctx context.Context, id tenant.ID, req *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	m, err := enginemetrics.New(req, enginemetrics.Options{})
	s.do(func() {
		ctx = derived.NewContext(ctx, s.derived)
		if s.traceQLs++; s.noSpans {
			err = errors.New("too much to read")
		}
	})
	if err != nil {
		return nil, err
	}
	list, c := s.read(id)
	td := ptrace.NewTraces()
	for i, sp := range list {
		at := uint64(sp.start.UnixNano())
		if isFar := at+uint64(time.Hour) < req.Start || at > req.End+uint64(time.Minute); isFar && sp.trace == 0 || !sp.isIn(ctx) {
			continue
		}
		rs := td.ResourceSpans().AppendEmpty()
		rs.Resource().Attributes().PutStr("service.name", sp.service)
		if sp.environment != "" {
			rs.Resource().Attributes().PutStr("deployment.environment", sp.environment)
		}
		out := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
		var trace pcommon.TraceID
		binary.BigEndian.PutUint64(trace[8:], uint64(i+1))
		if sp.trace != 0 {
			trace = pcommon.TraceID{}
			binary.BigEndian.PutUint64(trace[:8], sp.trace)
		}
		out.SetTraceID(trace)
		out.SetSpanID(pcommon.SpanID{7: 1})
		if sp.isChild {
			out.SetParentSpanID(out.SpanID())
			out.SetSpanID(pcommon.SpanID{7: 2})
		}
		out.SetName(sp.name)
		out.SetKind(sp.kind)
		out.Status().SetCode(sp.status)
		out.SetStartTimestamp(pcommon.NewTimestampFromTime(sp.start))
		out.SetEndTimestamp(pcommon.NewTimestampFromTime(sp.start.Add(sp.took)))
		if sp.threshold != "" {
			out.TraceState().FromRaw("ot=th:" + sp.threshold)
		}
		if sp.facts.Has(derived.Proxy) {
			out.Attributes().PutStr("component", "proxy")
		}
		if sp.query != "" {
			out.Attributes().PutStr("graphql.operation.type", "query")
			out.Attributes().PutStr("graphql.operation.name", sp.query)
		}
		if sp.code != 0 {
			out.Attributes().PutInt("http.response.status_code", int64(sp.code))
		}
		if sp.route != "" {
			out.Attributes().PutStr("http.route", sp.route)
		}
	}
	wire, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td)
	set := columns.New("test", columns.DefaultOptions())
	if _, err := set.Append(wire, 0); err != nil {
		return nil, err
	}
	for _, part := range set.Parts() {
		batches, err := part.(storage.Scanner).Batches(ctx)
		for _, b := range batches {
			err = errors.Join(err, m.Observe(ctx, b, nil))
		}
		if err != nil {
			return nil, err
		}
	}
	a, err := m.Answer(ctx)
	if err == nil {
		a.Completeness.Completeness = c
	}
	return a, err
}

// receiver keeps alerts as Alertmanager does.
type receiver struct {
	mu     sync.Mutex
	away   bool
	alerts map[string]alertmanager.Alert
}

func (r *receiver) Post(_ context.Context, _ string, _ tenant.ID, alerts []alertmanager.Alert) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.away {
		return errors.New("connection refused")
	}
	for _, a := range alerts {
		r.alerts[labels.FromMap(a.Labels).String()] = a
	}
	return nil
}

func (r *receiver) setAway(away bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.away = away
}

func (r *receiver) firing() (out []alertmanager.Alert) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(r.alerts)) {
		if r.alerts[id].EndsAt.After(time.Now()) {
			out = append(out, r.alerts[id])
		}
	}
	return out
}

// lab is processes that share spans, a store and an Alertmanager, in a bubble. Its clock begins at midnight.
type lab struct {
	*testing.T
	cfg        Config
	many       bool
	cluster    bool     // rulers notify each other
	unweighted bool     // for the next start
	patterns   []string // for the next start
	jaegerUI   bool
	retention  time.Duration
	began      time.Time
	spans      *spans
	querier    Querier // replaces spans if it is set
	store      *backendtest.Memory
	receiver   *receiver
	webhook    *webhook
	// transport takes the requests to receivers.
	transport http.RoundTripper
	// events may be nil. notifiesIncidents is limits.findings.notify.
	events            promeval.Events
	notifiesIncidents bool

	mu       sync.Mutex
	recorded []string
	// holdSamples is a remote write receiver that is down: samples are queued, and lost with their process.
	holdSamples bool
	rulers      []*Ruler
	loseNotices bool
	// hasOlderMember holds back migrations.
	hasOlderMember atomic.Bool
}

func newLab(t *testing.T) *lab {
	l := &lab{T: t, cfg: DefaultConfig(), began: time.Now(), spans: &spans{of: map[tenant.ID][]span{}}, store: &backendtest.Memory{}, receiver: &receiver{alerts: map[string]alertmanager.Alert{}}}
	l.cfg.Path, l.cfg.ExternalURL, l.cfg.Alertmanager.URLs = t.TempDir(), "http://ui/{tenant}", []string{"http://alertmanager"}
	return l
}

func (l *lab) write(name, text string) {
	name = filepath.Join(l.cfg.Path, name)
	must(l, os.MkdirAll(filepath.Dir(name), 0o700))
	must(l, os.WriteFile(name, []byte(text), 0o600))
}

// start runs a process until stop is called or the test ends. With owns nil it has all tenants.
func (l *lab) start(owns func(tenant.ID) bool) (r *Ruler, stop func()) {
	cfg := limits.DefaultConfig()
	if l.unweighted {
		cfg.Metrics.Weighted = false
	}
	cfg.Metrics.OperationPatterns = l.patterns
	rules, err := derived.Compile(derived.Config{OperationPatterns: l.patterns})
	must(l, err)
	l.spans.do(func() { l.spans.derived = rules })
	cfg.Findings.Notify = l.notifiesIncidents
	tenantLimits, err := limits.New(cfg, limits.Options{Store: &backendtest.Memory{}})
	must(l, err)
	notifier, err := notify.New(notify.Options{Alertmanagers: l.cfg.Alertmanager.URLs, Poster: l.receiver, Multitenancy: l.many,
		File: l.cfg.ReceiversFile, Transport: l.transport, Store: l.store, UIOf: l.cfg.UIOf})
	must(l, err)
	r, err = New(l.cfg, Options{Notifier: notifier, Limits: tenantLimits, Querier: cmp.Or(l.querier, Querier(l.spans)), PromQL: promeval.DefaultConfig(), Store: l.store, Multitenancy: l.many,
		Retention: func(tenant.ID) time.Duration { return l.retention },
		Events:    l.events, Record: l.record, InEnvironment: inEnvironment, JaegerUI: l.jaegerUI, MayMigrate: func() bool { return !l.hasOlderMember.Load() }})
	must(l, err)
	if l.cluster {
		r.o.Notify = l.notify
	}
	l.mu.Lock()
	l.rulers = append(l.rulers, r)
	l.mu.Unlock()
	ctx, cancel := context.WithCancel(l.Context())
	var wg sync.WaitGroup
	wg.Go(func() { r.Run(ctx, duty.New(duty.Options{Store: l.store, Owns: owns})) })
	stop = func() { cancel(); wg.Wait() }
	l.Cleanup(stop)
	return r, stop
}

// notify is the ring.
func (l *lab) notify(id tenant.ID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, r := range l.rulers {
		if !l.loseNotices {
			r.Changed(id)
		}
	}
}

// record is remote write. Each sample becomes a line with its labels, its time and its value.
func (l *lab) record(_ context.Context, _ tenant.ID, r duty.Recorded) bool {
	l.mu.Lock()
	held := l.holdSamples
	for _, s := range r.Samples {
		text := fmt.Sprint(s.Value)
		if value.IsStaleNaN(s.Value) {
			text = "stale"
		}
		if !held {
			l.recorded = append(l.recorded, fmt.Sprint(labels.FromMap(s.Labels), " ", r.Time.Sub(l.began), " ", text))
		}
	}
	l.mu.Unlock()
	if !held && len(r.Samples) > 0 && r.Done != nil {
		r.Done()
	}
	return true
}

// calls adds n spans to each minute from one up to another, counted from the beginning.
func (l *lab) calls(id tenant.ID, from, to, n int, s span) {
	l.spans.do(func() {
		for m := from; m < to; m++ {
			s.start = l.began.Add(time.Duration(m)*time.Minute + time.Second)
			l.spans.of[id] = append(l.spans.of[id], slices.Repeat([]span{s}, n)...)
		}
	})
}

// until lets time pass until what is due for a minute is evaluated, saved and sent.
func (l *lab) until(minute int) {
	time.Sleep(time.Until(l.began.Add(time.Duration(minute)*time.Minute + l.cfg.QueryOffset + 15*time.Second)))
	synctest.Wait()
}

// wantFiring lets time pass, and checks the names of what fires in Alertmanager.
func (l *lab) wantFiring(minute int, want string) []alertmanager.Alert {
	l.Helper()
	l.until(minute)
	alerts := l.receiver.firing()
	var names []string
	for _, a := range alerts {
		names = append(names, a.Labels["alertname"])
	}
	if got := strings.Join(names, " "); got != want {
		l.Fatalf("in minute %d there fire %q, want %q: %+v", minute, got, want, alerts)
	}
	return alerts
}

// ask returns an answer of the API, and decodes its data.
func ask(ctx context.Context, t *testing.T, r *Ruler, target string, data any) (int, string) {
	t.Helper()
	req, rec := httptest.NewRequestWithContext(ctx, "GET", target, nil), httptest.NewRecorder()
	r.Handlers()[req.URL.Path](rec, req)
	must(t, json.Unmarshal(rec.Body.Bytes(), &struct{ Data any }{data}))
	return rec.Code, rec.Body.String()
}

func (l *lab) single() context.Context { return tenant.NewContext(l.Context(), tenant.Single) }

var (
	good   = span{service: "shop", name: "GET /", kind: ptrace.SpanKindServer, took: time.Millisecond}
	failed = span{service: "shop", name: "GET /", route: "/cart", kind: ptrace.SpanKindServer, took: time.Millisecond, status: ptrace.StatusCodeError}
)
