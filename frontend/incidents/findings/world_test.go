package findings

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/conditions/paging"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/columns"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/tenant"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// step is a span of a made-up trace. It works for about ms milliseconds, and then runs its children one after
// the other. A span without a service has that of its parent.
type step struct {
	service, name string
	kind          ptrace.SpanKind
	ms            float64
	message       string // if set, the span fails
	attributes    map[string]any
	version       string
	scope         string
	traceState    string
	exception     string           // the message of one that it records
	stack         string           // of that exception
	events        []map[string]any // evaluations of flags
	timeout       time.Duration    // it ends after this time at the latest, while its children go on
	resource      map[string]any
	children      []*step
	late          time.Duration // a consumer starts this much later
	unsent        bool          // it has not arrived yet
	detached      bool          // its parent goes on without waiting for it
	localParent   bool          // its flags say so
	linked        bool          // it begins a trace, and only links to its parent
}

func server(service string, ms float64, children ...*step) *step {
	return &step{service: service, name: "serve " + service, kind: ptrace.SpanKindServer, ms: ms, children: children}
}

// client calls a span, and loses ms on the way. It fails with its callee.
func client(ms float64, callee *step) *step {
	return &step{name: "GET", kind: ptrace.SpanKindClient, ms: ms, message: callee.message, children: []*step{callee}}
}

// peer calls an address that sends no spans.
func peer(address string, ms float64) *step {
	return (&step{name: "GET", kind: ptrace.SpanKindClient, ms: ms}).with("server.address", address)
}

func query(ms float64) *step {
	s := peer("pg", ms).with("db.system.name", "postgresql")
	s.name = "SELECT"
	return s
}

func publish(queue string, consumers ...*step) *step {
	return (&step{name: "send", kind: ptrace.SpanKindProducer, ms: 1, children: consumers}).with("messaging.destination.name", queue)
}

func consumer(service string, late time.Duration) *step {
	return &step{service: service, name: "process", kind: ptrace.SpanKindConsumer, ms: 10, late: late}
}

// envoy puts a server and a client span of a proxy before a span. The client span loses ms.
func envoy(service string, ms float64, next *step) *step {
	return server(service, 0.1, client(ms, next).with("component", "proxy")).with("component", "proxy")
}

// istio puts the sidecars of a caller and its callee before the callee.
func istio(caller string, ms float64, callee *step) *step {
	out := client(ms, server(callee.service+".prod", 0.1, callee).with("component", "proxy")).with("component", "proxy")
	out.service = caller + ".prod"
	return client(0.1, out)
}

func named(name string, s *step) *step {
	s.name = name
	return s
}

func (s *step) with(key string, value any) *step {
	if s.attributes == nil {
		s.attributes = map[string]any{}
	}
	s.attributes[key] = value
	return s
}

func (s *step) failing(fails bool, message string) *step {
	if fails {
		s.message = message
	}
	return s
}

// passing makes a span fail if one of its children does.
func (s *step) passing() *step {
	for _, c := range s.children {
		s.failing(c.message != "", "upstream")
	}
	return s
}

func pick[T any](is bool, yes, no T) T {
	if is {
		return yes
	}
	return no
}

// world is a querier with made-up traces.
type world struct {
	live    *columns.Set
	t       *testing.T
	querier *querier.Querier
	rng     *rand.Rand
	noKinds bool
	isEven  bool // the traces of a minute start at equal distances
	rules   traffic.Rules
	paging  paging.Settings
	traces  uint64
	// finish, if set, returns when some work of a service ends that would take from start to end.
	finish  func(service string, start, end time.Time) time.Time
	pending *testspans.Batch
}

func newWorld(t *testing.T) *world {
	w := &world{live: columns.New("live", columns.DefaultOptions()), t: t, rng: rand.New(rand.NewPCG(1, 2))}
	w.querier = lab.QuerierOver(t, querier.DefaultConfig(), w.live)
	return w
}

// run adds up to perMinute traces for each of the last minutes before now. root gets the minute, of which -1 is
// the last, and the number of the trace in it. It may return nil.
func (w *world) run(minutes, perMinute int, root func(m, i int) *step) *world {
	w.pending = testspans.New()
	for m := -minutes; m < 0; m++ {
		for i := range perMinute {
			if s := root(m, i); s != nil {
				w.traces++
				var spans uint64
				offset := pick(w.isEven, time.Duration(i)*time.Minute/time.Duration(perMinute), time.Duration(w.rng.Int64N(int64(time.Minute))))
				w.add(s, "", pcommon.SpanID{}, &spans, now.Add(time.Duration(m)*time.Minute+offset))
			}
		}
	}
	if _, err := w.live.Append(w.pending.OTLP(), uint64(now.UnixNano())); err != nil {
		w.t.Fatal(err)
	}
	return w
}

func (w *world) add(s *step, service string, parent pcommon.SpanID, spans *uint64, start time.Time) (end time.Time) {
	service, start = pick(s.service == "", service, s.service), start.Add(s.late)
	if !start.Before(now) {
		return start
	}
	*spans++
	batch := w.pending
	if s.unsent {
		batch = testspans.New()
	}
	out := batch.Join(testspans.Span{Trace: testspans.TraceID(w.traces), ID: testspans.ID(*spans), Parent: parent, Service: service, Version: s.version, Scope: s.scope, Resource: s.resource,
		Name: s.name, Kind: pick(w.noKinds, ptrace.SpanKindUnspecified, s.kind), Start: start, TraceState: s.traceState,
		Status: testspans.ErrorIf(s.message != ""), Message: s.message, Attributes: s.attributes})
	if s.linked {
		link := out.Links().AppendEmpty()
		link.SetTraceID(out.TraceID())
		link.SetSpanID(parent)
		out.SetTraceID(testspans.TraceID(w.traces + 1<<32))
		out.SetParentSpanID(pcommon.SpanID{})
	}
	out.SetFlags(pick[uint32](s.localParent, 0x100, 0))
	end = start.Add(time.Duration(s.ms * 1e6 * math.Exp(w.rng.NormFloat64()/4)))
	if w.finish != nil {
		end = w.finish(service, start, end)
	}
	for _, c := range s.children {
		if after := w.add(c, service, out.SpanID(), spans, end); c.kind != ptrace.SpanKindConsumer && !c.detached {
			end = after
		}
	}
	if s.timeout > 0 && end.Sub(start) > s.timeout {
		end = start.Add(s.timeout)
	}
	if s.exception != "" {
		event := out.Events().AppendEmpty()
		event.SetName("exception")
		event.Attributes().PutStr("exception.type", "Error of "+s.exception)
		event.Attributes().PutStr("exception.message", s.exception)
		if s.stack != "" {
			event.Attributes().PutStr("exception.stacktrace", s.stack)
		}
	}
	for _, attributes := range s.events {
		event := out.Events().AppendEmpty()
		event.SetName("feature_flag")
		if err := event.Attributes().FromRaw(attributes); err != nil {
			w.t.Fatal(err)
		}
	}
	out.SetEndTimestamp(pcommon.NewTimestampFromTime(end))
	return end
}

// find returns the findings of the last hour.
func (w *world) find(causes bool) []*Finding {
	w.t.Helper()
	a, err := Find(w.t.Context(), w.querier, tenant.Single, Request{Start: now.Add(-time.Hour), End: now, Causes: causes, Rules: w.rules, Paging: w.paging})
	if err != nil || len(a.Lacks) > 0 {
		w.t.Fatal(err, a)
	}
	for _, f := range a.Findings {
		w.t.Log(f.Severity, f.Summary)
		checkSeverity(w.t, f)
		leavesNoSpan := f.Provisional && len(f.Conditions) > 0 && f.Conditions[0].Hang != nil && !f.Conditions[0].Hang.HasOrphans()
		needsExample := causes && f.Kind != Silent && f.Calls > 0 && !leavesNoSpan
		if needsExample && f.Example == nil {
			w.t.Errorf("no example: %s", f.Selection)
		}
		if !causes && f.AttributesCompared {
			w.t.Error("no spans were read, so no attributes were compared")
		}
		if causes && len(w.search(f.Query)) == 0 {
			w.t.Errorf("%s finds nothing", f.Query)
		}
	}
	return a.Findings
}

// checkSeverity holds for every finding: a condition gives it its severity, or else it says why it has none.
func checkSeverity(t *testing.T, f *Finding) {
	t.Helper()
	isOfSeldomJob := f.group != nil && slices.ContainsFunc(f.group.conditions(), f.group.isOfSeldomJob)
	switch {
	case f.Severity == Minor && (f.WhyMinor == nil || f.WhyMinor.Text == ""):
		t.Errorf("no reason for being minor: %s", f.Summary)
	case f.Severity != Minor && f.WhyMinor != nil:
		t.Errorf("%s, although %s: %s", f.Severity, f.WhyMinor.Kind, f.Summary)
	case f.Severity != Minor && len(f.Conditions) == 0 && !isOfSeldomJob:
		t.Errorf("%s without a condition: %s", f.Severity, f.Summary)
	}
}

func (w *world) search(text string) []traceql.TraceMatch {
	w.t.Helper()
	q, err := traceql.Parse(text)
	if err != nil {
		w.t.Fatal(err)
	}
	a, err := w.querier.SearchTraceQL(w.t.Context(), tenant.Single, &traceql.SearchRequest{Query: q, Limit: 1})
	if err != nil {
		w.t.Fatal(err)
	}
	return a.Traces
}

// outline has the kind, service, dependency, origin and minutes of each finding.
func outline(found []*Finding) string {
	var lines []string
	for _, f := range found {
		minutes := fmt.Sprintf("%d..", (f.Since-now.UnixMilli())/60e3)
		if f.Until != 0 {
			minutes += fmt.Sprint((f.Until - now.UnixMilli()) / 60e3)
		}
		lines = append(lines, strings.Join(strings.Fields(fmt.Sprintln(f.Kind, f.Service, f.Dependency, f.Peer, f.StatusCode, f.Origin, minutes)), " "))
	}
	return strings.Join(lines, "; ")
}

func (w *world) expect(causes bool, want string) []*Finding {
	w.t.Helper()
	found := w.find(causes)
	if got := outline(found); got != want {
		w.t.Fatalf("got  %q\nwant %q", got, want)
	}
	return found
}
