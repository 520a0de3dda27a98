package compactor

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	judge "github.com/clewtrace/clew/querier/thin"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const day = 24 * time.Hour

// thinned is the tenant of a rulesLab.
const thinned tenant.ID = "a"

// rulesLab is a lab with retention rules and a querier. It must run in a synctest bubble.
type rulesLab struct {
	*lab
	mem      *vfs.Memory
	cfg      Config
	c        *Compactor
	q        *querier.Querier
	logged   bytes.Buffer
	registry *prometheus.Registry
	began    time.Time
	pushed   [][]byte
	large    bool // see makeLarge
}

func newRulesLab(t *testing.T, seed uint64, rules string, change func(*Config)) *rulesLab {
	l := &rulesLab{mem: vfs.NewMemory(), cfg: DefaultConfig(), began: time.Now()}
	l.lab = newLab(t, openStore(t, l.mem), seed)
	l.cfg.RetentionRulesFile, l.cfg.RetentionRulesDelay = filepath.Join(t.TempDir(), "rules.yaml"), 0
	if change != nil {
		change(&l.cfg)
	}
	l.setRules(rules)
	l.start()
	return l
}

func (l *rulesLab) setRules(text string) {
	if err := os.WriteFile(l.cfg.RetentionRulesFile, []byte(text), 0o600); err != nil {
		l.t.Fatal(err)
	}
}

type noLiveSpans struct{}

func (noLiveSpans) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	return r, 0
}

// start replaces the compactor and the querier.
func (l *rulesLab) start() {
	l.t.Helper()
	l.registry = prometheus.NewRegistry()
	var err error
	l.c, err = New(l.manifests, l.store, l.cfg, Options{ClusterID: "lab", Judge: judge.New, Registerer: l.registry, Logger: slog.New(slog.NewTextHandler(&l.logged, nil))})
	if err != nil {
		l.t.Fatal(err)
	}
	if l.large {
		l.c.env.Owns, l.c.env.LargeBytes, l.c.env.SegmentedTraces = func(string) bool { return true }, 0, 0
	}
	_, _ = l.manifests.Read(l.t.Context(), thinned, 0) // as at a real start; after a power cut, work fails too
	cfg := querier.DefaultConfig()
	cfg.MaxMetricsRange = math.MaxInt64
	l.q = querier.New(cfg, noLiveSpans{}, blocklist.New(l.store, l.manifests, blocklist.Options{}), querier.Options{})
}

// push stores a block.
func (l *rulesLab) push(spans ...[]byte) {
	l.t.Helper()
	l.now, l.pushed = time.Now(), append(l.pushed, spans...)
	l.addRequests(thinned, spans...)
}

// work has the compactor do all that is due, and returns its first error.
func (l *rulesLab) work() error {
	ctx := l.t.Context()
	for range 2 {
		clock, err := l.c.env.Clock.Read(ctx)
		if err != nil {
			return err
		}
		if !clock.Settled {
			time.Sleep(storeclock.Interval)
		}
	}
	steps := []func(context.Context) error{l.c.mergeAndCompare, l.c.indexAllTraces, l.c.retireAll}
	if l.large { // a round of the trace index takes several passes
		steps = slices.Concat(slices.Repeat(steps[1:2], 5), steps, []func(context.Context) error{l.c.compareHours})
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if last := l.c.Status().Last; len(last) > 0 && last[0].Error != "" {
		return fmt.Errorf("merge: %s", last[0].Error)
	}
	return nil
}

// at waits until some time after the lab began, and then has the compactor work.
func (l *rulesLab) at(d time.Duration) {
	l.t.Helper()
	time.Sleep(time.Until(l.began.Add(d)))
	if err := l.work(); err != nil {
		l.t.Fatalf("after %v: %v", d, err)
	}
}

func (l *rulesLab) metric(name string) (sum float64) {
	all, err := l.registry.Gather()
	if err != nil {
		l.t.Fatal(err)
	}
	for _, f := range all {
		for _, m := range f.Metric {
			if f.GetName() == "clew_compactor_"+name {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}

// all returns the traces that were pushed.
func (l *rulesLab) all() rollupstest.Traces {
	all, err := trace.AssembleAll(l.pushed...)
	if err != nil {
		l.t.Fatal(err)
	}
	return all
}

// spansOf returns the number of spans that queries find of each trace.
func (l *rulesLab) spansOf(ids ...trace.ID) []int {
	l.t.Helper()
	found, c, err := l.q.Traces(l.t.Context(), thinned, ids, storage.TimeRange{})
	if err != nil || !c.Complete() {
		l.t.Fatal(err, c)
	}
	out := make([]int, len(ids))
	for i, t := range found {
		if t != nil {
			out[i] = len(t.Spans)
		}
	}
	return out
}

// expect checks the number of spans of some traces, by their numbers.
func (l *rulesLab) expect(spans map[int]int) {
	l.t.Helper()
	for n, want := range spans {
		if got := l.spansOf(numbered(n))[0]; got != want {
			l.t.Errorf("after %v, trace %d has %d spans, want %d", time.Since(l.began), n, got, want)
		}
	}
}

// checkRollups compares an answer with brute force over some traces.
func (l *rulesLab) checkRollups(req *rollups.Request, all rollupstest.Traces) {
	l.t.Helper()
	got, err := l.q.Rollups(l.t.Context(), thinned, req)
	if err != nil || !got.Completeness.Complete() || got.Completeness.Estimated {
		l.t.Fatalf("%+v: %v, %+v", req, err, got)
	}
	want, err := all.Rollups(l.t.Context(), thinned, req)
	if err != nil {
		l.t.Fatal(err)
	}
	lines := func(list []rollups.Series) (out []string) {
		for _, s := range list {
			for _, p := range s.Points {
				out = append(out, fmt.Sprintf("%q %v", fmt.Sprint(s.Key), p))
			}
		}
		return out
	}
	only := func(a, b []string) string {
		return strings.Join(slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) }), "\n")
	}
	if a, b := lines(rollupstest.Comparable(req, got.Series, want.Series)), lines(want.Series); !slices.Equal(a, b) {
		l.t.Fatalf("after %v, %+v has\n%s\nand lacks\n%s", time.Since(l.began), req, only(a, b), only(b, a))
	}
}

// checkAllRollups compares all operations and edges with brute force.
func (l *rulesLab) checkAllRollups(all rollupstest.Traces) {
	l.t.Helper()
	for subject := range rollups.Subject(rollups.Subjects) {
		l.checkRollups(&rollups.Request{Subject: subject, To: 1 << 25, Step: 1, By: rollups.ByAll | rollups.ByStage | rollups.ByNoParent, Percentiles: true}, all)
	}
}

// metrics answers a TraceQL query about the first 30 days.
func (l *rulesLab) metrics(ctx context.Context, id tenant.ID, text string, step time.Duration) *traceql.MetricsAnswer {
	l.t.Helper()
	q, err := traceql.Parse(text)
	if err != nil {
		l.t.Fatal(err)
	}
	a, err := l.q.QueryMetrics(ctx, id, &traceql.MetricsRequest{Query: q, Start: uint64(l.began.UnixNano()), End: uint64(l.began.Add(30 * day).UnixNano()), Step: uint64(step)})
	if err != nil || !a.Complete() {
		l.t.Fatalf("%s: %v, %+v", text, err, a)
	}
	return a
}

func totalOf(a *traceql.MetricsAnswer) (sum float64) {
	for _, s := range a.Series {
		for _, p := range s.Points {
			sum += p.Value
		}
	}
	return sum
}

func numbered(n int) trace.ID {
	return trace.ID{0: byte(n * 97), 13: byte(n >> 16), 14: byte(n >> 8), 15: byte(n)}
}

// spanOf returns span k of trace n, from 1. It starts now, and is called by the span before it.
func spanOf(n, k int, name string, status ptrace.StatusCode) []byte {
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", fmt.Sprint("service", k))
	s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetTraceID(pcommon.TraceID(numbered(n)))
	s.SetSpanID(pcommon.SpanID{7: byte(k)})
	s.SetParentSpanID(pcommon.SpanID{7: byte(k - 1)})
	s.SetName(name)
	s.Status().SetCode(status)
	s.SetStartTimestamp(pcommon.NewTimestampFromTime(time.Now().Add(time.Second)))
	s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(n)*1e6)
	b, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td) // it cannot fail
	return b
}
