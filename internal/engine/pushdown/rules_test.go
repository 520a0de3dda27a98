package pushdown

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/tags"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
)

// otherProcess is a remoteBatch that does not share the context of the query.
type otherProcess struct {
	remoteBatch
	change func(*wire.Request) // may be nil
	whats  []string
}

func (p *otherProcess) Evaluate(_ context.Context, request []byte, _ ...storage.Batch) ([]byte, error) {
	var req wire.Request
	if err := wire.Decoding.Unmarshal(request, &req); err != nil {
		return nil, err
	}
	if p.whats = append(p.whats, req.What); p.change != nil {
		p.change(&req)
	}
	request, err := wire.Encoding.Marshal(&req)
	if err != nil {
		return nil, err
	}
	return Evaluate(context.Background(), []storage.Batch{p.Batch}, request)
}

func TestRulesReachOtherProcesses(t *testing.T) {
	td := ptrace.NewTraces()
	spans := td.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for i, name := range slices.Repeat([]string{"GET /users/alice", "GET /users/bob", "job 7"}, 10) {
		s := spans.AppendEmpty()
		s.SetTraceID([16]byte{15: byte(1 + i)})
		s.SetSpanID([8]byte{1})
		s.SetName(name)
		s.SetKind(ptrace.SpanKindClient)
		s.SetStartTimestamp(pcommon.Timestamp(enginetest.Epoch + 1))
		s.Attributes().PutStr("db.operation", "BRPOP")
		s.Attributes().PutInt("SampleRate", 5)
		s.Attributes().PutStr("peer.service", "bank")
	}
	raw, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	set := columns.New("live", columns.DefaultOptions())
	if _, err := set.Append(raw, enginetest.Epoch); err != nil {
		t.Fatal(err)
	}
	rules, err := derived.Compile(derived.Config{OperationPatterns: []string{"/users/{name}"}, WeightAttribute: "SampleRate"})
	if err != nil {
		t.Fatal(err)
	}
	ctx, here := derived.NewContext(t.Context(), rules), enginetest.BatchesOf(t, set.Parts()[0])[0]
	count := func(text string) func(storage.Batch) (any, error) {
		return func(b storage.Batch) (any, error) {
			q, err := traceql.Parse(text)
			if err != nil {
				return nil, err
			}
			m, err := metrics.New(&traceql.MetricsRequest{Query: q, Start: enginetest.Epoch, End: enginetest.Epoch + 60e9, Step: 60e9, Instant: true}, metrics.Options{})
			if err == nil {
				err = m.Observe(ctx, b, nil)
			}
			if err != nil {
				return nil, err
			}
			a, err := m.Answer(ctx)
			var values []float64
			for _, s := range a.Series {
				values = append(values, s.Points[0].Value)
			}
			return values, err
		}
	}
	for name, c := range map[string]struct {
		ask  func(storage.Batch) (any, error)
		want any
	}{
		"filter": {func(b storage.Batch) (any, error) {
			found, err := compile(t, `{ span:operation = "GET /users/{name}" }`, storage.TimeRange{}).Match(ctx, b, nil)
			return len(found), err
		}, 20},
		"select": {func(b storage.Batch) (any, error) {
			sets, err := compile(t, `{ } | select(span:operation)`, storage.TimeRange{}).Spansets(ctx, b, []uint32{0}, 1)
			if err != nil {
				return nil, err
			}
			return sets[0][0].Spans[0].Attributes[0].Value.S, nil
		}, "GET /users/{name}"},
		"values": {func(b storage.Batch) (any, error) {
			v, err := tags.NewValues(&traceql.Field{Intrinsic: traceql.SpanOperation}, false, nil, storage.TimeRange{}, 10, 1<<20)
			if err != nil {
				return nil, err
			}
			err = v.Observe(ctx, b, nil)
			return v.Answer(ctx), err
		}, []traceql.Value{{Type: traceql.String, S: "GET /users/{name}"}, {Type: traceql.String, S: "job {id}"}}},
		"by":          {count(`{ } | count_over_time() by (span:operation)`), []float64{20, 10}},
		"class":       {count(`{ span:class = "wait" } | count_over_time()`), []float64{30}},
		"outcome":     {count(`{ span:outcome = "ok" && span:code = nil } | count_over_time()`), []float64{30}},
		"environment": {count(`{ span:environment = "prod" } | count_over_time()`), []float64{0}},
		"weights":     {count(`{ } | count_over_time() with (extrapolate=true)`), []float64{150}},
		"weight":      {count(`{ span:weight > 1 } | sum_over_time(span:weight)`), []float64{150}},
		"edges": {func(b storage.Batch) (any, error) {
			table := rollups.NewTable(rollups.Finest)
			done, err := CountEdges(ctx, b, nil, table)
			if !done && err == nil {
				err = rollups.CountEdges(ctx, b, func(int) *rollups.Table { return table })
			}
			var weights []float64
			for e := range table.Pack().Entries {
				weights = append(weights, e.Weight())
			}
			return slices.Compact(weights), err
		}, []float64{5}},
	} {
		same := &otherProcess{Batch: here}
		newer := &otherProcess{Batch: here, old: true, change: func(r *wire.Request) {
			r.RulesID, r.Rules = "0/0", "" // its answer would be wrong
		}}
		for _, b := range []storage.Batch{here, same, newer} {
			if got, err := c.ask(b); err != nil || !reflect.DeepEqual(got, c.want) {
				t.Errorf("%s on %T: %+v, %v; want %+v", name, b, got, err, c.want)
			}
		}
		prefix := cmp.Or(map[string]string{"class": "with classes: ", "outcome": "with outcomes: ", "environment": "with environments: "}[name], "with rules: ")
		if len(same.whats) != 1 || !strings.HasPrefix(same.whats[0], prefix) {
			t.Errorf("%s was sent as %q, but release 0.6.0 sends the prefix %q", name, same.whats, prefix)
		}
	}
}

// TestRequestsWithoutRules covers the requests that release 0.6.0 sends without rules, and by which it means those of
// block format 4. Of these only edges are counted otherwise today.
func TestRequestsWithoutRules(t *testing.T) {
	var spans []enginetest.Span
	for i := range 20 {
		spans = append(spans, enginetest.Span{ID: byte(i + 1), TraceState: "ot=th:c"}) // each stands for 4
	}
	here, ctx := enginetest.BatchOf(t, spans), derivedtest.Context(t)
	for text, want := range map[string]struct {
		what  string
		spans float64
	}{
		`{ } | count_over_time()`:                         {"metrics", 20},
		`{ } | count_over_time() with (extrapolate=true)`: {"weighted metrics", 80},
	} {
		q, err := traceql.Parse(text)
		if err != nil {
			t.Fatal(err)
		}
		m, err := metrics.New(&traceql.MetricsRequest{Query: q, Start: enginetest.Epoch - 1e9, End: enginetest.Epoch + 1e9, Instant: true}, metrics.Options{})
		if err != nil {
			t.Fatal(err)
		}
		other := &otherProcess{Batch: here}
		if err := m.Observe(ctx, other, nil); err != nil {
			t.Fatal(err)
		}
		if a, err := m.Answer(ctx); err != nil || a.Series[0].Points[0].Value != want.spans || !slices.Equal(other.whats, []string{want.what}) {
			t.Errorf("%s was sent as %q: %+v, %v", text, other.whats, a, err)
		}
	}

	// Release 0.6.0 counts edges by the rules of block format 4 if it gets none, so even the defaults must be sent.
	var sent wire.Request
	other := &otherProcess{Batch: here, change: func(r *wire.Request) { sent = *r }}
	done, err := CountEdges(ctx, other, nil, rollups.NewTable(rollups.Finest))
	if !done || err != nil || sent.What != "with rules: edges 2" || sent.RulesID == "" {
		t.Errorf("edges were sent as %+v: %t, %v", sent, done, err)
	}
	other.change = func(r *wire.Request) { *r = wire.Request{What: "edges 2"} }
	if done, err := CountEdges(ctx, other, nil, rollups.NewTable(rollups.Finest)); done || err != nil {
		t.Errorf("edges without rules: %t, %v, but the querier must count them itself", done, err)
	}
}

// TestRulesOfOtherIDsAreNotEvaluated names the rules that release 0.6.0 has for block formats 4 to 6 and for the first
// table of dialects, and rules that nobody has.
func TestRulesOfOtherIDsAreNotEvaluated(t *testing.T) {
	here := enginetest.BatchOf(t, []enginetest.Span{{ID: 1}})
	for _, id := range []string{"1/1", "2/1/1", "3/1/1", "4.1/1/1", "99/1/1", ""} {
		request, err := wire.Encoding.Marshal(wire.Request{What: "with rules: match", Query: `{ span:operation = "a" }`, RulesID: id})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := Evaluate(derivedtest.Context(t), []storage.Batch{here}, request); !errors.Is(err, storage.ErrNotEvaluated) {
			t.Errorf("rules %q: %v", id, err)
		}
	}
}
