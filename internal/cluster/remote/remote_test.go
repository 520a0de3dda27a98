package remote_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.uber.org/goleak"

	"github.com/clewtrace/clew/internal/cluster/remote/remotetest"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/storagetest/rowstest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const now = 1_700_000_000_000_000_000

// anySet returns columns with random spans, and what was sent.
func anySet(t testing.TB, rng *rand.Rand, requests int) (*columns.Set, [][]byte) {
	t.Helper()
	g := tracetest.New(rng, tracetest.Config{Traces: 1 + rng.IntN(60), Now: now})
	s := columns.New("live", columns.DefaultOptions())
	var sent [][]byte
	for range requests {
		sent = append(sent, g.Request())
		if _, err := s.Append(sent[len(sent)-1], now); err != nil {
			t.Fatal(err)
		}
	}
	if b, err := s.Parts()[0].(storage.Scanner).Batches(t.Context()); err == nil && len(b) == 0 && requests > 0 { // all traces are out of window, and tests look at the others
		return anySet(t, rng, requests)
	}
	return s, sent
}

func release(sources []storage.Source) {
	for _, s := range sources {
		s.Release()
	}
}

// TestRows checks remote batches against the column contract of all sources.
func TestRows(t *testing.T) {
	seed := testseed.New(t)
	ingester := remotetest.New(t, nil)
	for i := range 4 {
		set, sent := anySet(t, rand.New(rand.NewPCG(seed, uint64(i))), 20)
		traces, err := trace.AssembleAll(sent...)
		if err != nil {
			t.Fatal(err)
		}
		parts := set.Parts()
		sources := ingester.Sources(parts[:])
		rowstest.Check(t, sources, traces)
		release(sources)
	}
}

// TestSameAnswers compares the answers of a source locally and over gRPC.
func TestSameAnswers(t *testing.T) {
	seed := testseed.New(t)
	ctx := t.Context()
	ingester := remotetest.New(t, nil)
	set, sent := anySet(t, rand.New(rand.NewPCG(seed, 0)), 40)
	traces, err := trace.AssembleAll(sent...)
	if err != nil {
		t.Fatal(err)
	}
	ids := []trace.ID{{1, 2, 3}}
	for _, tr := range traces {
		ids = append(ids, tr.ID)
	}
	parts := set.Parts()
	sources := ingester.Sources(parts[:])
	defer release(sources)
	for k, here := range parts {
		there := sources[k]
		same := func(what string, ask func(s storage.Source) (any, error)) {
			t.Helper()
			want, err := ask(here)
			if err != nil {
				t.Fatalf("%s: %v", what, err)
			}
			if got, err := ask(there); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s of %s:\ngot  %+v, %v\nwant %+v", what, here.Name(), got, err, want)
			}
		}
		if !strings.HasSuffix(there.Name(), here.Name()) {
			t.Errorf("%s is called %s", here.Name(), there.Name())
		}
		same("bounds", func(s storage.Source) (any, error) {
			b, ok := s.Bounds()
			return []any{b, ok}, nil
		})
		for _, q := range []*storage.Query{{}, {Newest: 3}, {Service: "absent"}, {Start: now, End: now + 1e9, MinDuration: 1}, {Tags: []storage.Tag{{Key: "error", Value: "true"}}}} {
			same("search", func(s storage.Source) (any, error) {
				found, err := s.Search(ctx, q)
				return append([]storage.Match{}, found...), err
			})
		}
		same("locate", func(s storage.Source) (any, error) { return s.Locate(ctx, ids) })
		var ordinals []uint32
		at, _ := here.Locate(ctx, ids)
		for _, l := range at {
			if l.Found {
				ordinals = append(ordinals, l.Ordinal)
			}
		}
		same("summaries", func(s storage.Source) (any, error) { return s.Summaries(ctx, ordinals) })
		same("outlines", func(s storage.Source) (any, error) {
			lines, err := s.(storage.Outliner).Outlines(ctx, ordinals, true)
			for i := range lines { // none and empty are the same
				lines[i].IDs, lines[i].Parents = append([]trace.SpanID{}, lines[i].IDs...), append([]trace.SpanID{}, lines[i].Parents...)
			}
			return lines, err
		})
		same("names", func(s storage.Source) (any, error) {
			names, err := storage.NamesOf(ctx, s)
			return append([]storage.Field{}, names...), err
		})
		same("operations", func(s storage.Source) (any, error) {
			var out []storage.Operation
			err := s.Operations(ctx, func(service, name string, kind uint8) {
				out = append(out, storage.Operation{Name: service + "/" + name, Kind: kind})
			})
			return out, err
		})
		all, err := there.(storage.Gatherer).Fragments(ctx, ids)
		if err != nil {
			t.Fatal(err)
		}
		for _, id := range ids {
			if want, found, err := here.Fragment(ctx, nil, id); err != nil {
				t.Fatal(err)
			} else if found {
				if len(all) == 0 || !bytes.Equal(all[0], want) {
					t.Fatalf("trace %s is not among those that were asked for together", id)
				}
				all = all[1:]
			}
			same("fragment", func(s storage.Source) (any, error) {
				b, found, err := s.Fragment(ctx, []byte("before"), id)
				return []any{string(b), found}, err
			})
		}
	}
}

// TestOver checks that a request after the end of a session fails with an error that says what to do.
func TestOver(t *testing.T) {
	ingester := remotetest.New(t, nil)
	set, _ := anySet(t, rand.New(rand.NewPCG(1, 2)), 1)
	parts := set.Parts()
	sources := ingester.Sources(parts[:])
	release(sources)
	if _, err := sources[0].Summaries(t.Context(), nil); err == nil || !strings.Contains(err.Error(), "ask again") {
		t.Errorf("a source that was released answers: %v", err)
	}
	sources = ingester.Sources(parts[:])
	defer release(sources)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := sources[0].Search(ctx, &storage.Query{}); !errors.Is(err, context.Canceled) {
		t.Errorf("a query that has ended: %v", err)
	}
}

// TestLarge reads values, and a trace, that are larger than a message.
func TestLarge(t *testing.T) {
	all := ptrace.NewTraces()
	spans := all.ResourceSpans().AppendEmpty().ScopeSpans().AppendEmpty().Spans()
	for i := range 30 {
		s := spans.AppendEmpty()
		s.SetTraceID(pcommon.TraceID{1})
		s.SetSpanID(pcommon.SpanID{byte(i + 1)})
		if i%7 != 0 {
			s.Attributes().PutStr("large", strings.Repeat(string(rune('a'+i%20)), 500<<10))
		}
		s.Attributes().PutInt("small", int64(i))
	}
	wire, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(all)
	if err != nil {
		t.Fatal(err)
	}
	set := columns.New("live", columns.DefaultOptions())
	if _, err := set.Append(wire, now); err != nil {
		t.Fatal(err)
	}
	parts := set.Parts()
	sources := remotetest.New(t, nil).Sources(parts[:])
	defer release(sources)
	large, small := storage.Field{Of: storage.OfSpan, Key: "large"}, storage.Field{Of: storage.OfSpan, Key: "small"}
	ctx := storage.WithFields(t.Context(), []storage.Field{small, large, small})
	for k, here := range parts { // zero starts are out of window
		want, found, err := here.Fragment(ctx, nil, trace.ID{1})
		if err != nil {
			t.Fatal(err)
		}
		if got, ok, err := sources[k].Fragment(ctx, nil, trace.ID{1}); err != nil || ok != found || !bytes.Equal(got, want) {
			t.Errorf("%d bytes, %t, %v; want %d, %t", len(got), ok, err, len(want), found)
		}
		batches, err := sources[k].(storage.Scanner).Batches(ctx)
		if err != nil {
			t.Fatal(err)
		}
		local, err := here.(storage.Scanner).Batches(ctx)
		if err != nil || len(local) != len(batches) {
			t.Fatalf("%d batches, want %d, %v", len(batches), len(local), err)
		}
		for i, b := range batches {
			for _, f := range []storage.Field{large, small} {
				got, err := b.Column(ctx, f)
				if err != nil {
					t.Fatal(err)
				}
				want, err := local[i].Column(ctx, f)
				if err != nil {
					t.Fatal(err)
				}
				for row := range b.Rows() {
					if g, w := got.Number(row), want.Number(row); (g < 0) != (w < 0) || w >= 0 && !reflect.DeepEqual(got.Value(g), want.Value(w)) {
						t.Errorf("row %d of %s is another value", row, f.Key)
					}
				}
			}
		}
	}
}

// TestLongAnswers checks pushed-down evaluation. An answer that does not fit in one message is declined,
// so that the client reads the columns instead.
func TestLongAnswers(t *testing.T) {
	size := 0
	ingester := remotetest.New(t, func(context.Context, []storage.Batch, []byte) ([]byte, error) { return make([]byte, size), nil })
	set, _ := anySet(t, rand.New(rand.NewPCG(1, 1)), 3)
	parts := set.Parts()
	sources := ingester.Sources(parts[:])
	defer release(sources)
	batches, err := sources[0].(storage.Scanner).Batches(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for _, size = range []int{1 << 20, 32 << 20, 80 << 20} {
		answer, err := batches[0].(storage.Evaluator).Evaluate(t.Context(), []byte("?"))
		if fits := size <= 32<<20; fits && (err != nil || len(answer) != size) || !fits && !errors.Is(err, storage.ErrNotEvaluated) {
			t.Errorf("%d bytes: got %d, %v", size, len(answer), err)
		}
	}
}

// TestExcerpts reads some traces of each batch.
func TestExcerpts(t *testing.T) {
	seed, ingester, made := testseed.New(t), remotetest.New(t, noEvaluation), 0
	for i := range uint64(8) {
		rng := rand.New(rand.NewPCG(seed, i))
		set, _ := anySet(t, rng, 20)
		parts := set.Parts()
		sources := ingester.Sources(parts[:])
		for _, s := range sources {
			batches, err := s.(storage.Scanner).Batches(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for _, b := range batches {
				if rowstest.CheckExcerpt(t, rng, b) {
					made++
				}
			}
		}
		release(sources)
	}
	if made == 0 {
		t.Error("no excerpt was made")
	}
}

func TestAbsentAttributesShareARequest(t *testing.T) {
	set, _ := anySet(t, rand.New(rand.NewPCG(testseed.New(t), 0)), 20)
	ingester := remotetest.New(t, noEvaluation)
	parts := set.Parts()
	sources := ingester.Sources(parts[:1])
	defer release(sources)
	batches, err := sources[0].(storage.Scanner).Batches(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var requests atomic.Int64
	ingester.Refuse.Store(new(func() bool { return requests.Add(1) < 0 }))
	for n := range 30 {
		c, err := batches[0].Column(t.Context(), storage.Field{Of: storage.OfSpan, Key: fmt.Sprint("absent.", n)})
		if err != nil || c.Values() > 0 {
			t.Fatal(c, err)
		}
	}
	if requests.Load() > 3 {
		t.Errorf("30 attributes took %d requests", requests.Load())
	}
}

func noEvaluation(context.Context, []storage.Batch, []byte) ([]byte, error) {
	return nil, storage.ErrNotEvaluated
}

// TestIdentities checks that span identities fetched from another process equal those that it computes
// locally.
func TestIdentities(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	set, _ := anySet(t, rng, 20)
	parts := set.Parts()
	sources := remotetest.New(t, noEvaluation).Sources(parts[:1])
	defer release(sources)
	here, err := parts[0].(storage.Scanner).Batches(t.Context())
	there, errThere := sources[0].(storage.Scanner).Batches(t.Context())
	if err != nil || errThere != nil || len(here) == 0 {
		t.Fatal(len(here), err, errThere)
	}
	rows := []uint32{0}
	for row := 1; row < here[0].Rows(); row += 1 + rng.IntN(3) {
		rows = append(rows, uint32(row))
	}
	for _, by := range []trace.Likeness{trace.SameMeaning, trace.SameBytes, trace.SameSpan} {
		want, err := here[0].(storage.Identifier).Identities(t.Context(), by, rows)
		got, errThere := there[0].(storage.Identifier).Identities(t.Context(), by, rows)
		if err != nil || errThere != nil || !slices.Equal(got, want) {
			t.Errorf("likeness %d: %x, %v; want %x, %v", by, got, errThere, want, err)
		}
	}
}

// TestFetchedCounts reads a column and the tree of a batch. They must be charged and cached only until the
// step that fetched them ends.
func TestFetchedCounts(t *testing.T) {
	set, _ := anySet(t, rand.New(rand.NewPCG(1, 1)), 20)
	parts, ingester := set.Parts(), remotetest.New(t, nil)
	sources := ingester.Sources(parts[:1])
	defer release(sources)
	batches, err := sources[0].(storage.Scanner).Batches(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	b, size := batches[0], int64(8*batches[0].Rows())
	for name, read := range map[string]func(context.Context) error{
		"starts": func(ctx context.Context) error {
			_, err := b.Column(ctx, storage.Field{Of: storage.OfStart})
			return err
		},
		"tree": func(ctx context.Context) error { _, err := b.Tree(ctx); return err },
	} {
		query, leave := memory.New(1<<30, "key", nil, nil).Account(t.Context())
		for range 2 {
			step, done := memory.Step(query)
			before := ingester.Bytes()
			if err := errors.Join(read(step), read(step)); err != nil {
				t.Fatal(err)
			}
			if held, sent := memory.Of(query).Held(), ingester.Bytes()-before; held != size || sent < size || sent >= 2*size {
				t.Errorf("%s of %d bytes, read twice: %d count, %d were sent", name, size, held, sent)
			}
			done()
		}
		leave()
		none, leave := memory.New(1, "key", nil, nil).Account(t.Context())
		if err := read(none); !errors.As(err, new(*memory.FullError)) {
			t.Errorf("%s without memory: %v", name, err)
		}
		leave()
	}
}

// unreadable is a source whose traces cannot be read.
type unreadable struct {
	storage.Source
	err error
}

func (s unreadable) Fragment(context.Context, []byte, trace.ID) ([]byte, bool, error) {
	return nil, false, s.err
}

// TestFailuresKeepTheirKind checks that an answer describes a failure in an ingester as it would a local one.
func TestFailuresKeepTheirKind(t *testing.T) {
	ingester := remotetest.New(t, nil)
	for _, cause := range []error{new(memory.FullError), errors.New("checksum mismatch")} {
		set, _ := anySet(t, rand.New(rand.NewPCG(1, 0)), 1)
		parts := set.Parts()
		parts[0] = unreadable{parts[0], cause}
		sources := ingester.Sources(parts[:])
		_, _, err := sources[0].Fragment(t.Context(), nil, trace.ID{1})
		release(sources)
		if err == nil {
			t.Fatalf("%v: the call succeeded", cause)
		}
		got, want := storage.Failure("live", err), storage.Failure("live", cause)
		if got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
