package pushdown

import (
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/clewtrace/clew/internal/engine"
	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/engine/tags"
	"github.com/clewtrace/clew/internal/engine/wire"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
)

// remoteBatch is a batch in another process, whose columns must not be read. If old is true, that process
// does not support pushdown.
type remoteBatch struct {
	storage.Batch
	old   bool
	asked int
}

func (e *remoteBatch) Evaluate(ctx context.Context, request []byte, with ...storage.Batch) ([]byte, error) {
	e.asked++
	if e.old {
		return nil, storage.ErrNotEvaluated
	}
	here := []storage.Batch{e.Batch}
	for _, o := range with {
		here = append(here, o.(*remoteBatch).Batch)
	}
	return Evaluate(ctx, here, request)
}

func (e *remoteBatch) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	if !e.old {
		return nil, errors.New("a column is read")
	}
	return e.Batch.Column(ctx, f)
}

// TestRemoteBatches expects the same answers from a local batch, a remote one, and one in an older
// process.
func TestRemoteBatches(t *testing.T) {
	ctx := derivedtest.Context(t)
	here := enginetest.BatchesOf(t, traceqltest.ManySpans(t, 5000, enginetest.Epoch).Parts()[0])[0]
	traces, err := here.Traces(ctx)
	if err != nil {
		t.Fatal(err)
	}
	half := storage.NewBitmap(len(traces.IDs))
	half.SetRange(0, len(traces.IDs)/2)
	p := compile(t, `{ resource.service.name = "service-3" } >> { status = error }`, storage.TimeRange{Start: enginetest.Epoch, End: enginetest.Epoch + 50e9})
	query, err := traceql.Parse(`{ } | rate() by(resource.service.name)`)
	if err != nil {
		t.Fatal(err)
	}
	metrics := func(step uint64, bytes int64) *metrics.Aggregator {
		m, err := metrics.New(&traceql.MetricsRequest{Query: query, Start: enginetest.Epoch, End: enginetest.Epoch + 60e9, Step: step, Exemplars: 5}, metrics.Options{MaxBytes: bytes})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	for name, request := range map[string]func(b storage.Batch) (any, error){
		"match":    func(b storage.Batch) (any, error) { return p.Match(ctx, b, half) },
		"touch":    func(b storage.Batch) (any, error) { return p.MayMatch(ctx, b, nil) },
		"spansets": func(b storage.Batch) (any, error) { return p.Spansets(ctx, b, []uint32{0, 3, 4}, 2) },
		"metrics": func(b storage.Batch) (any, error) {
			m := metrics(10e9, 0)
			if err := m.Observe(ctx, b, half); err != nil {
				return nil, err
			}
			return m.Answer(ctx)
		},
		"values": func(b storage.Batch) (any, error) {
			v, err := tags.NewValues(&traceql.Field{Name: "service.name"}, false, nil, storage.TimeRange{}, 10, 1<<20)
			if err != nil {
				return nil, err
			}
			err = errors.Join(v.Observe(ctx, b, nil), v.Observe(ctx, b, half))
			return v.Answer(ctx), err
		},
		"names": func(b storage.Batch) (any, error) {
			n, err := tags.NewNames(traceql.ScopeSpan, nil, storage.TimeRange{})
			if err != nil {
				return nil, err
			}
			err = n.Observe(ctx, b, half)
			return n.Answer(0), err
		},
	} {
		want, err := request(here)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, there := range []*remoteBatch{{Batch: here}, {Batch: here, old: true}} {
			if got, err := request(there); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s elsewhere (old: %t): %+v, %v; want %+v", name, there.old, got, err, want)
			}
			if there.asked == 0 {
				t.Errorf("%s was not evaluated elsewhere", name)
			}
		}
	}

	// A refused request has the same error in both cases.
	wrong := metrics(10e9, 100).Observe(ctx, here, nil)
	got := metrics(10e9, 100).Observe(ctx, &remoteBatch{Batch: here}, nil)
	if !errors.As(got, new(*traceql.RequestError)) || got.Error() != wrong.Error() {
		t.Errorf("too many series: %v, want %v", got, wrong)
	}

	// With a group for each span the counts are larger than the columns, so the columns are read instead.
	if query, err = traceql.Parse(`{ } | rate() by (trace:id, span:id)`); err != nil {
		t.Fatal(err)
	}
	m, there := metrics(10e9, 0), &remoteBatch{Batch: here}
	first, second := m.Observe(ctx, there, nil), m.Observe(ctx, there, nil)
	if first == nil || second == nil || there.asked != 1 {
		t.Errorf("many groups were counted elsewhere: asked %d times, %v, %v", there.asked, first, second)
	}
}

// FuzzEvaluate sends arbitrary requests.
func FuzzEvaluate(f *testing.F) {
	b := enginetest.BatchesOf(f, traceqltest.ManySpans(f, 500, enginetest.Epoch).Parts()[0])[0]
	for _, r := range []wire.Request{
		{What: "match", Query: "{ }", Only: storage.Bitmap{1}}, {What: "spansets", Query: "{ }", Traces: []byte{1, 0, 0, 0}},
		{What: "metrics", Query: "{ } | rate()", Metrics: &traceql.MetricsRequest{Start: enginetest.Epoch, End: enginetest.Epoch + 1e9, Step: 1e9}},
		{What: wire.Count, Query: "{ } | compare({ true })", Metrics: &traceql.MetricsRequest{Start: enginetest.Epoch, End: enginetest.Epoch + 1e9, Step: 1e9},
			Batches: []wire.Rows{{Without: storage.NewBitmap(b.Rows())}}, Roots: []wire.SplitRoot{{}}},
		{What: wire.Edges},
		{What: "values", Query: "{ true }", Field: traceql.Field{Name: "a"}}, {What: "names", Query: "{ true }"},
	} {
		request, err := wire.Encoding.Marshal(&r)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(request)
	}
	f.Fuzz(func(t *testing.T, request []byte) {
		answer, err := Evaluate(derivedtest.Context(t), []storage.Batch{b}, request)
		if err == nil && wire.Decoding.Unmarshal(answer, new(wire.Response)) != nil {
			t.Errorf("an answer that cannot be read: %x", answer)
		}
	})
}

func compile(t testing.TB, query string, within storage.TimeRange) *engine.Program {
	t.Helper()
	q, err := traceql.Parse(query)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	p, err := engine.New(q.Pipeline, within)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return p
}
