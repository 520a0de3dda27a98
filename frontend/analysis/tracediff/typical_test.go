package tracediff

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// stored answers TraceQL by brute force.
type stored struct {
	spans.TraceQL
	data *traceqltest.Data
}

func (s stored) SearchTraceQL(_ context.Context, _ tenant.ID, r *traceql.SearchRequest) (*traceql.SearchAnswer, error) {
	return s.data.Search(r), nil
}

func (s stored) QueryMetrics(_ context.Context, _ tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	return s.data.Metrics(r), nil
}

const (
	minute  = 60_000
	oddName = "GET \"a\\b\" \n\xff مرحبا"
)

func call(at, took int, more string) []span {
	return []span{{0, "web", oddName, at, at + took, more}, {1, "db", "SELECT", at, at + 1000 - took%1000, ""}}
}

// findTypical looks among traces, which are numbered from 1, for one like the first.
func findTypical(t *testing.T, traces [][]span, below byte, ago time.Duration) *Typical {
	var parts [][]byte
	for i, spans := range traces {
		parts = append(parts, wireOf(byte(i+1), spans))
	}
	data, err := traceqltest.Read(parts...)
	if err != nil {
		t.Fatal(err)
	}
	f := Finder{Querier: stored{data: data}, RestsOn: func(*storage.Completeness) {}}
	f.Overrules = func(storage.TimeRange, string) (traffic.Overrules, error) { return traffic.Overrules{}, nil }
	found, err := f.FindTypical(t.Context(), treeOf(t, 1, traces[0]).Below(trace.SpanID{7: below}), ago)
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestTypicalIsTheMedianOfTheHourBefore(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 20 {
		traces := [][]span{call(0, 5000, "")}
		var took []int
		for range 10 + rnd.IntN(60) {
			took = append(took, 1+rnd.IntN(900))
			traces = append(traces, call(-1-rnd.IntN(59*minute), took[len(took)-1], ""), call(-minute, 950, "error"), call([]int{minute, -61 * minute}[rnd.IntN(2)], 960, ""))
		}
		slices.Sort(took)
		found := findTypical(t, traces, 1, 0)
		if root := traces[found.Trace[15]-1][0]; found.Calls != len(took) || root.to-root.from < took[(len(took)-1)/2] || root.to-root.from > took[len(took)/2] {
			t.Fatalf("%+v took %d ms, of %v", found, root.to-root.from, took)
		}
	}
}

func TestTypicalOfFewCalls(t *testing.T) {
	flawed := call(-minute, 100, "")
	flawed[1].more = "error"
	for _, c := range []struct {
		others [][]span
		below  byte
		ago    time.Duration
		want   byte // 0: none
		how    string
	}{
		{nil, 1, 0, 0, ""},
		{[][]span{call(-minute, 100, "error")}, 1, 0, 0, ""},
		{[][]span{call(minute, 900, "")}, 1, 0, 2, "within an hour of A"},
		{[][]span{call(-600*minute, 10, "")}, 1, 0, 2, "in the day"},
		{[][]span{flawed, call(-minute, 90, ""), call(-minute, 120, "")}, 1, 0, 3, ""},
		{[][]span{call(-minute, 10, ""), call(-1441*minute, 10, "")}, 1, 24 * time.Hour, 3, "only call of this operation that did not fail in the hour that ended a day before A"},
		{[][]span{call(-minute, 100, ""), call(-minute, 200, "error"), call(-minute, 300, ""), call(-minute, 990, "")}, 2, 0, 4, ""},
	} {
		found := findTypical(t, append([][]span{call(0, 500, "")}, c.others...), c.below, c.ago)
		if (found == nil) != (c.want == 0) || found != nil && (found.Trace[15] != c.want || found.Span[7] != c.below || !strings.Contains(found.How, c.how)) {
			t.Errorf("among %v: %+v, want trace %d %s", c.others, found, c.want, c.how)
		}
	}
}

func TestTypicalIsOfTheSameEnvironment(t *testing.T) {
	const production, staging, none = "@deployment.environment.name=production", "@deployment.environment=staging", ""
	others := [][]span{call(-minute, 10, production), call(-minute, 100, staging), call(-minute, 900, none)}
	for environment, want := range map[string]byte{production: 2, staging: 3, none: 4} {
		found := findTypical(t, append([][]span{call(0, 500, environment)}, others...), 1, 0)
		if found == nil || found.Trace[15] != want {
			t.Errorf("for %q: %+v, want trace %d", environment, found, want)
		}
	}
	if found := findTypical(t, [][]span{call(0, 500, production), call(-minute, 100, staging)}, 1, 0); found != nil {
		t.Errorf("production is compared with staging: %+v", found)
	}
}
