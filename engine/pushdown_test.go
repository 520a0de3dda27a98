package engine

import (
	"context"
	"errors"
	"reflect"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceqltest"
	"github.com/clewtrace/clew/storage"
)

// elsewhere is a batch of another process, of which no column may be read. If old, that
// process knows no requests.
type elsewhere struct {
	storage.Batch
	old   bool
	asked int
}

func (e *elsewhere) Evaluate(ctx context.Context, ask []byte, with ...storage.Batch) ([]byte, error) {
	e.asked++
	if e.old {
		return nil, storage.ErrNotEvaluated
	}
	here := []storage.Batch{e.Batch}
	for _, o := range with {
		here = append(here, o.(*elsewhere).Batch)
	}
	return Evaluate(ctx, here, ask)
}

func (e *elsewhere) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	if !e.old {
		return nil, errors.New("a column is read")
	}
	return e.Batch.Column(ctx, f)
}

// TestElsewhere asks a batch here, one elsewhere, and one of a process that is older.
func TestElsewhere(t *testing.T) {
	ctx := t.Context()
	here := batchesOf(t, traceqltest.ManySpans(t, 5000, epoch).Parts()[0])[0]
	traces, err := here.Traces(ctx)
	if err != nil {
		t.Fatal(err)
	}
	half := storage.NewBitmap(len(traces.IDs))
	half.SetRange(0, len(traces.IDs)/2)
	p := compile(t, `{ resource.service.name = "service-3" } >> { status = error }`, storage.TimeRange{Start: epoch, End: epoch + 50e9})
	query, err := traceql.Parse(`{ } | rate() by(resource.service.name)`)
	if err != nil {
		t.Fatal(err)
	}
	metrics := func(step uint64, bytes int64) *Metrics {
		m, err := NewMetrics(&traceql.MetricsRequest{Query: query, Start: epoch, End: epoch + 60e9, Step: step, Exemplars: 5}, MetricsOptions{MaxBytes: bytes})
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	for name, ask := range map[string]func(b storage.Batch) (any, error){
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
			v, err := NewValues(&traceql.Field{Name: "service.name"}, false, nil, storage.TimeRange{}, 10, 1<<20)
			if err != nil {
				return nil, err
			}
			err = errors.Join(v.Observe(ctx, b, nil), v.Observe(ctx, b, half))
			return v.Answer(ctx), err
		},
		"names": func(b storage.Batch) (any, error) {
			n, err := NewNames(traceql.ScopeSpan, nil, storage.TimeRange{})
			if err != nil {
				return nil, err
			}
			err = n.Observe(ctx, b, half)
			return n.Answer(0), err
		},
	} {
		want, err := ask(here)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, there := range []*elsewhere{{Batch: here}, {Batch: here, old: true}} {
			if got, err := ask(there); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s elsewhere (old: %t): %+v, %v; want %+v", name, there.old, got, err, want)
			}
			if there.asked == 0 {
				t.Errorf("%s was not evaluated elsewhere", name)
			}
		}
	}

	// What a request may not have is said in the same words.
	wrong := metrics(10e9, 100).Observe(ctx, here, nil)
	got := metrics(10e9, 100).Observe(ctx, &elsewhere{Batch: here}, nil)
	if !errors.As(got, new(*traceql.RequestError)) || got.Error() != wrong.Error() {
		t.Errorf("too many series: %v, want %v", got, wrong)
	}

	// Many points are more than the columns: those are read.
	m, there := metrics(1e7, 0), &elsewhere{Batch: here}
	if err := m.Observe(ctx, there, nil); err == nil || there.asked != 1 || !m.query.noPushdown.Load() {
		t.Errorf("many points were counted elsewhere: %v", err)
	}
}

// FuzzEvaluate asks anything.
func FuzzEvaluate(f *testing.F) {
	b := batchesOf(f, traceqltest.ManySpans(f, 500, epoch).Parts()[0])[0]
	for _, r := range []pushdownRequest{
		{What: "match", Query: "{ }", Only: storage.Bitmap{1}}, {What: "spansets", Query: "{ }", Traces: []byte{1, 0, 0, 0}},
		{What: "metrics", Query: "{ } | rate()", Metrics: &traceql.MetricsRequest{Start: epoch, End: epoch + 1e9, Step: 1e9}},
		{What: whatCount, Query: "{ } | compare({ true })", Metrics: &traceql.MetricsRequest{Start: epoch, End: epoch + 1e9, Step: 1e9},
			Batches: []CountedRows{{Without: storage.NewBitmap(b.Rows())}}, Roots: []splitRoot{{}}},
		{What: whatEdges},
		{What: "values", Query: "{ true }", Field: traceql.Field{Name: "a"}}, {What: "names", Query: "{ true }"},
	} {
		ask, err := Encoding.Marshal(&r)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(ask)
	}
	f.Fuzz(func(t *testing.T, ask []byte) {
		answer, err := Evaluate(t.Context(), []storage.Batch{b}, ask)
		if err == nil && Decoding.Unmarshal(answer, new(pushdownResponse)) != nil {
			t.Errorf("an answer that cannot be read: %x", answer)
		}
	})
}
