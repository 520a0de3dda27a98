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

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

var allCalls = storage.TimeRange{Start: uint64(faultStart.Add(-beforeFault).UnixNano()), End: uint64(faultStart.Add(ofFault).UnixNano())}

func frequentIn(t *testing.T, q spans.TraceQL, filter string, c Comparison, most float64) *Frequent {
	t.Helper()
	query, err := traceql.Parse(filter + " | compare({ status = error })")
	if err != nil {
		t.Fatal(err)
	}
	parsed := query.Metrics.(*traceql.MetricsPipeline)
	c.Spans = parsed.Pipeline
	c.Selection = parsed.Compare.Selection
	c.Start = allCalls.Start
	c.End = allCalls.End
	f, err := FindFrequent(t.Context(), q, tenant.Single, c, most)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *Frequent) names() (all []string) {
	for _, a := range f.Attributes {
		all = append(all, a.Attribute)
	}
	return all
}

// TestFrequentValuesKeepAndExclude gives spans odd keys and values of mixed types. Each condition must select the spans
// that were sent with its value, and its negation all others.
func TestFrequentValuesKeepAndExclude(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	keys := []string{"plain", `a "b" \ c`, "x=y && {z}", "größe", "1st", "line\nbreak", "span.name"}
	values := []any{`say "hi"`, `C:\new\`, "", "200", 200, -7, 0.25, -1e21, true, "true", false, "a\nb\x00", "} || {", "\u202e日本"}
	type tally struct{ spans, failed int64 }
	want := map[string]tally{}
	ofKey := map[string][]int{}
	for _, key := range keys {
		ofKey[key] = rng.Perm(len(values))[:frequentValues]
	}
	total := 0.0
	q := callsWith(t, 20, func(c *testCall) {
		total++
		c.failed = rng.IntN(4) == 0
		c.attributes = map[string]any{}
		for _, key := range keys {
			if rng.IntN(3) == 0 {
				continue
			}
			value := values[ofKey[key][rng.IntN(frequentValues)]]
			c.attributes[key] = value
			name := fmt.Sprintf("%s %#v", key, value)
			want[name] = tally{want[name].spans + 1, want[name].failed + pick[int64](c.failed, 1, 0)}
		}
	})
	f := frequentIn(t, q, "{ }", Comparison{}, math.MaxInt32)
	got := map[string]tally{}
	for _, a := range f.Attributes {
		for _, v := range a.Values {
			kept := spansMatching(t, q, "{ "+v.Condition+" }", allCalls)
			others := spansMatching(t, q, "{ !("+v.Condition+") }", allCalls)
			if kept != float64(v.Spans) || others != total-kept {
				t.Errorf("%s counts %d of %v spans, but selects %v, and its negation %v", v.Condition, v.Spans, total, kept, others)
			}
			if strings.HasPrefix(a.Attribute, "span.") {
				query, _ := traceql.Parse("{ " + v.Condition + " }") // spansMatching has parsed it
				key := query.Pipeline.Stages[0].(*traceql.Filter).Expr.(*traceql.Binary).L.(*traceql.Field).Name
				text := pick(strings.HasSuffix(v.Condition, `"`), fmt.Sprintf("%q", v.Value), v.Value)
				got[key+" "+text] = tally{v.Spans, v.Failed}
			}
		}
	}
	if fmt.Sprint(got) != fmt.Sprint(want) || float64(f.Spans) != total {
		t.Errorf("of %d spans:\n got %v\nwant %v", f.Spans, got, want)
	}
}

func TestMostTellingAttributesComeFirst(t *testing.T) {
	q := callsWith(t, 100, func(c *testCall) {
		c.failed = c.n%50 == 0
		c.name = pick(c.n%11 == 0, "refund", "charge")
		c.attributes = map[string]any{
			"request.id": fmt.Sprint(c.n), "constant": "x", "long": strings.Repeat("x", 600+c.n%2),
			"http.route": fmt.Sprint("/", c.n%3), "handler": fmt.Sprint("on", c.n%3), "thread.name": fmt.Sprint("worker-", c.n%4),
			"coin": c.n%7 < 3, "card": pick(c.failed, "amex", "visa"),
		}
	})
	f := frequentIn(t, q, "{ }", Comparison{}, math.MaxInt32)
	got := slices.DeleteFunc(f.names(), func(name string) bool { return name == "rootName" })
	want := []string{"name", "status", "span.http.route", "span.card", "span.coin", "span.thread.name", "span.handler", "span.request.id"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
	id := f.Attributes[slices.Index(f.names(), "span.request.id")]
	if !id.More || len(id.Values) != frequentValues {
		t.Errorf("the ID has %+v", id)
	}
}

// comparing counts the comparisons that a querier runs.
type comparing struct {
	spans.TraceQL
	comparisons int
}

func (c *comparing) QueryMetrics(ctx context.Context, id tenant.ID, r *traceql.MetricsRequest) (*traceql.MetricsAnswer, error) {
	c.comparisons += pick(r.Query.Metrics.(*traceql.MetricsPipeline).Compare != nil, 1, 0)
	return c.TraceQL.QueryMetrics(ctx, id, r)
}

func TestFrequentValuesOfASample(t *testing.T) {
	var starts []time.Time
	q := callsWith(t, 200, func(c *testCall) {
		c.attributes["n"] = c.n
		starts = append(starts, faultStart.Add(c.at))
	})
	for _, c := range []struct {
		every, most, read, comparisons int
	}{{1, 3000, 2800, 1}, {1, 300, 300, 1}, {2, 300, 300, 1}, {20, 100, 800, 2}, {20, 500, 2800, 2}, {1000, 20, 1280, 3}} {
		counter := &comparing{TraceQL: q}
		f := frequentIn(t, counter, fmt.Sprintf("{ span.n %% %d = 0 }", c.every), Comparison{}, float64(c.most))
		var read, matching int
		for n, at := range starts {
			if uint64(at.UnixNano()) > f.After {
				read++
				matching += pick(n%c.every == 0, 1, 0)
			}
		}
		isAsPlanned := math.Abs(float64(read-c.read)) <= 1 && counter.comparisons == c.comparisons
		if !isAsPlanned || f.Spans != int64(matching) || (f.After == allCalls.Start) != (read == len(starts)) {
			t.Errorf("%+v: %d comparisons count %d spans, and their time has %d among %d", c, counter.comparisons, f.Spans, matching, read)
		}
	}
}

func TestFrequentValuesAreWeighted(t *testing.T) {
	batch := testspans.New()
	for n := range uint64(30) {
		s := testspans.Span{Trace: testspans.TraceID(n + 1), ID: testspans.ID(1), Name: "rare", Start: faultStart}
		if n < 10 {
			s.Name = "common"
			s.TraceState = "ot=th:c" // one in four
		}
		batch.Add(s)
	}
	q := querierOver(t, lab.SetOf(t, batch, faultStart), lab.SetOf(t, testspans.New(), faultStart))
	f := frequentIn(t, q, "{ }", Comparison{Weighted: true}, 1000)
	if first := f.Attributes[0].Values[0]; fmt.Sprint(f.Spans, f.Stored, first.Spans, " ", first.Value) != "60 30 40 common" {
		t.Errorf("%+v", f)
	}
}
