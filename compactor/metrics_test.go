package compactor

import (
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

// gauges returns the values of a metric by its label, if it has one.
func gauges(t *testing.T, reg *prometheus.Registry, name string) map[string]float64 {
	t.Helper()
	all, err := reg.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]float64{}
	for _, f := range all {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.Metric {
			label := ""
			if len(m.Label) > 0 {
				label = m.Label[0].GetValue()
			}
			out[label] = m.GetGauge().GetValue()
		}
	}
	return out
}

// TestDebt makes merges fail for hours. Their blocks must count as backlog throughout, including during
// the backoff, until they are merged.
func TestDebt(t *testing.T) {
	l, store := newMemoryLab(t, 31)
	reg := prometheus.NewRegistry()
	l.reg = reg
	c := l.compactor(DefaultConfig())
	expect := func(when string, blocks int, bytes uint64) {
		t.Helper()
		b, n := gauges(t, reg, "clew_compactor_debt_blocks")[""], gauges(t, reg, "clew_compactor_debt_bytes")[""]
		if b != float64(blocks) || n != float64(bytes) {
			t.Fatalf("%s: a debt of %v blocks, %v bytes: want %d, %d", when, b, n, blocks, bytes)
		}
	}
	l.pass(c)
	expect("without blocks", 0, 0)
	l.anHour("a", 5)
	l.anHour("b", 3)
	bytes := uint64(0)
	for _, id := range []tenant.ID{"a", "b"} {
		for _, e := range l.blocks(id) {
			for _, o := range e.Meta(id).Objects {
				bytes += o.Size
			}
		}
	}
	full := true
	store.Around = func(op, key string, do func() error) error {
		if full && op == "Create" && strings.HasSuffix(key, block.MetaObject) {
			return errors.New("no space left")
		}
		return do()
	}
	for range 2 * 60 {
		l.pass(c)
		expect("while merges fail", 8, bytes)
		l.now = l.now.Add(time.Minute)
	}
	if lag := gauges(t, reg, "clew_compactor_debt_seconds")[""]; lag != (2 * time.Hour).Seconds() {
		t.Errorf("blocks have waited for %v s, want 2 hours", lag)
	}
	full = false
	l.now = l.now.Add(time.Hour)
	l.pass(c)
	expect("after the merges", 0, 0)
	if lag := gauges(t, reg, "clew_compactor_debt_seconds")[""]; lag != 0 {
		t.Errorf("after the merges blocks have waited for %v s", lag)
	}
	if a, b := len(l.blocks("a")), len(l.blocks("b")); a != 1 || b != 1 {
		t.Errorf("%d and %d blocks: want one each", a, b)
	}
}

// oldestStart reads all spans of a tenant that have normal times.
func (l *lab) oldestStart(id tenant.ID) (first uint64) {
	l.t.Helper()
	first = math.MaxUint64
	for _, e := range l.blocks(id) {
		b, err := block.Open(l.t.Context(), backend.BlockObjects(l.store, id, e.ID), e.Meta(id), nil)
		if err != nil {
			l.t.Fatal(err)
		}
		p, ok := b.Part(false)
		if !ok {
			continue
		}
		ids, _, err := p.TraceIDs(l.t.Context())
		if err != nil {
			l.t.Fatal(err)
		}
		for _, trace := range ids {
			raw, found, err := p.Fragment(l.t.Context(), nil, trace)
			if err != nil || !found {
				l.t.Fatal(found, err)
			}
			data, err := (&ptrace.ProtoUnmarshaler{}).UnmarshalTraces(raw) // names may be no UTF-8
			if err != nil {
				l.t.Fatal(err)
			}
			for _, rs := range data.ResourceSpans().All() {
				for _, ss := range rs.ScopeSpans().All() {
					for _, s := range ss.Spans().All() {
						first = min(first, uint64(s.StartTimestamp()))
					}
				}
			}
		}
	}
	return first
}

// TestOldestSpan lets one day after another expire. The metric and the status must report the oldest
// remaining span, and nothing once no span remains.
func TestOldestSpan(t *testing.T) {
	l, _ := newMemoryLab(t, 32)
	reg := prometheus.NewRegistry()
	l.reg = reg
	cfg := DefaultConfig()
	cfg.Retention = 72 * time.Hour
	c := l.compactor(cfg)
	const days = 3
	for range days {
		l.anHour("a", 2)
		l.pass(c)
		l.now = l.now.Add(24 * time.Hour)
	}
	moved, last := 0, uint64(0)
	for len(l.blocks("a")) > 0 {
		want := l.oldestStart("a")
		got, there := gauges(t, reg, "clew_compactor_oldest_span_timestamp_seconds")["a"]
		if shown := c.Status().Tenants[0].OldestSpan; !there || math.Abs(got-float64(want)/1e9) > 1e-3 || shown.UnixNano() != int64(want) {
			t.Fatalf("the oldest span is of %d: the metric says %f, the status %v", want, got, shown)
		}
		if want != last {
			moved, last = moved+1, want
		}
		l.now = l.now.Add(time.Hour)
		l.pass(c)
		if moved > days {
			break
		}
	}
	if moved != days {
		t.Errorf("the oldest span has changed %d times in %d days", moved, days)
	}
	if got := gauges(t, reg, "clew_compactor_oldest_span_timestamp_seconds"); len(got) > 0 || !c.Status().Tenants[0].OldestSpan.IsZero() {
		t.Errorf("nothing is left, and the oldest span is of %v", got)
	}
}

// TestOldestSpanMoves moves tenants to other compactors. Only a tenant's owner may export its metric, or
// alerts would see stale values.
func TestOldestSpanMoves(t *testing.T) {
	w := newCrew(t, 33, "a", "b")
	tenants := []tenant.ID{"x", "y", "z", "u", "v", "w"}
	for _, id := range tenants {
		w.anHour(id, 1)
	}
	for _, alive := range [][]string{{"a"}, {"a", "b"}, {"b", "a"}} {
		w.alive = alive
		w.work()
	}
	told := map[string]int{}
	for _, reg := range w.regs {
		n := gauges(t, reg, "clew_compactor_oldest_span_timestamp_seconds")
		if len(n) == 0 {
			t.Error("one has no tenants")
		}
		for id := range n {
			told[id]++
		}
	}
	for _, id := range tenants {
		if told[string(id)] != 1 {
			t.Errorf("tenant %s: %d compactors tell of its oldest span", id, told[string(id)])
		}
	}
}
