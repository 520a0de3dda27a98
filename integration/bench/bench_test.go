package main

import (
	"bytes"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
	"github.com/clewtrace/clew/internal/loadgen"
)

func TestTable(t *testing.T) {
	tab := &table{machine: host.Machine{CPU: "x"}}
	low := figure{what: "a|b", target: "≤ 4 s", limit: 4}
	high := figure{what: "rate", target: "≥ 200", limit: 200, atLeast: true}
	tab.add(low, measured{values: []float64{3, 5, 4}, format: "%.1f s"}, nil)
	tab.add(low, measured{values: []float64{5}, format: "%.1f s", note: "n"}, nil)
	tab.add(high, measured{values: []float64{100, 200}, format: "%.0f"}, nil)
	tab.add(high, measured{}, errors.New("no server\nat all"))
	text := tab.markdown(&harness.Options{Spans: 10})
	for _, want := range []string{
		"| a\\|b | ≤ 4 s | 4.0 s | met | 3 runs, 3.0 s to 5.0 s |",
		"| 5.0 s | misses by 25 % | n |",
		"| rate | ≥ 200 | 150 | misses by 25 % |",
		"| not measured | – | no server |",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}

func TestTruth(t *testing.T) {
	cfg := loadgen.DefaultConfig()
	cfg.Spans = 20_000
	tr := newKnownSpans()
	counts := map[[16]byte]int{}
	cfg.Watch = func(s *loadgen.Span) { tr.watch(s); counts[s.Trace]++ }
	g, err := loadgen.New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for {
		if _, ok := g.Next(nil); !ok {
			break
		}
	}
	tr.endTrace()
	if len(tr.Traces) != traceSample || len(tr.rareUsers()) == 0 || tr.Longest["storefront"] == 0 {
		t.Errorf("%d traces, %d rare users", len(tr.Traces), len(tr.rareUsers()))
	}
	for _, k := range tr.Traces {
		if counts[k.ID] != k.Spans || k.Spans > mostTraceSpans {
			t.Fatalf("trace %x: %d spans, want %d", k.ID, k.Spans, counts[k.ID])
		}
	}
}

func TestFigures(t *testing.T) {
	names := map[string]bool{}
	for _, f := range figures {
		if names[f.name] || f.measure == nil || f.limit <= 0 || f.atLeast != strings.HasPrefix(f.target, "≥") {
			t.Errorf("figure %q is badly described", f.name)
		}
		names[f.name] = true
	}
	for _, p := range parts {
		if names[p.name] || p.measure == nil || len(named(regexp.MustCompile(p.name))) != 1 {
			t.Errorf("part %q is badly described", p.name)
		}
		names[p.name] = true
	}
	if some := named(regexp.MustCompile("")); len(some) > 0 {
		t.Errorf("%d parts are measured though -run names none", len(some))
	}
	var out bytes.Buffer
	if err := bench(t.Context(), []string{"-list"}, &out, &out); err != nil || strings.Count(out.String(), "\n") != len(figures)+len(parts) {
		t.Errorf("-list: %v\n%s", err, out.String())
	}
	for _, args := range [][]string{{"-spans", "1"}, {"x"}, {"-run", "("}} {
		if bench(t.Context(), args, &out, &out) == nil {
			t.Errorf("%v is accepted", args)
		}
	}
}

func TestAnswers(t *testing.T) {
	counts, err := countJaegerSpans([]byte(`{"data":[{"spans":[{},{}]},{"spans":[{}]}]}`))
	if err != nil || len(counts) != 2 || counts[0] != 2 {
		t.Errorf("got %v, %v", counts, err)
	}
	if _, err := countJaegerSpans([]byte(`{"data":[]}`)); err == nil {
		t.Error("no trace is no error")
	}
	if n, err := countTempoSpans([]byte{0x0a, 0x08, 0x0a, 0x06, 0x12, 0x04, 0x12, 0, 0x12, 0, 0x1a, 0}); err != nil || n != 2 {
		t.Errorf("got %d, %v, want 2 spans", n, err)
	}
	if n, err := countTempoSpans([]byte{0x0a, 0}); err != nil || n != 0 {
		t.Errorf("empty trace: %d, %v", n, err)
	}
	if _, err := countTempoSpans([]byte{0x0a, 9}); err == nil {
		t.Error("cut-off answer is no error")
	}
	if wantStatus(&harness.StatusError{Code: 404}, 404) != nil || wantStatus(nil, 404) == nil {
		t.Error("wantStatus")
	}
}
