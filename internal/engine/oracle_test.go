package engine

import (
	"bytes"
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/internal/engine/enginetest"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// TestOracle compares the answers for assembled traces and for a block with those of brute force.
func TestOracle(t *testing.T) {
	seed := testseed.New(t)
	for round := range enginetest.Rounds(t) {
		testseed.Part(t, func(t testing.TB) {
			rng := rand.New(rand.NewPCG(seed, uint64(round)))
			set := traceqltest.RandomSet(rng).OTLP()
			truth, err := traceqltest.Read(set...)
			if err != nil {
				t.Fatal(err)
			}
			assembled, err := columns.Assemble(set...)
			if err != nil {
				t.Fatal(err)
			}
			places := map[string][]storage.Batch{"assembled": enginetest.BatchesOf(t, assembled), "block": enginetest.SmallBlock(t, rng, set)}
			for range 20 {
				r := traceqltest.RandomSearch(rng)
				r.Limit = 1000
				withoutOrder(r.Query.Pipeline)
				want := truth.Search(r)
				for name, batches := range places {
					got := search(t, batches, r)
					for i := range min(len(got.Traces), len(want.Traces)) {
						got.Traces[i].Summary = want.Traces[i].Summary // it is no matter of this package
					}
					if d := traceqltest.DiffSearch(got, want); d != "" {
						t.Errorf("seed %d, round %d, %s: %v\nfrom %d to %d: %s", seed, round, name, r.Query, r.Start, r.End, d)
					}
				}
			}
		})
		if t.Failed() {
			return
		}
	}
}

// TestTouchOracle splits traces into fragments. For each trace that matches as a whole, MayMatch must
// return it for some fragment. If the query is PerSpan, Match must too.
func TestTouchOracle(t *testing.T) {
	seed := testseed.New(t)
	for round := range enginetest.Rounds(t) {
		testseed.Part(t, func(t testing.TB) {
			rng := rand.New(rand.NewPCG(seed, uint64(round)))
			set := traceqltest.RandomSet(rng).OTLP()
			truth, err := traceqltest.Read(set...)
			if err != nil {
				t.Fatal(err)
			}
			var parts []storage.Batch
			for _, push := range set {
				part, err := columns.Assemble(push)
				if err != nil {
					t.Fatal(err)
				}
				parts = append(parts, enginetest.BatchesOf(t, part)...)
			}
			for range 20 {
				r := traceqltest.RandomSearch(rng)
				r.Limit = 1000
				withoutOrder(r.Query.Pipeline)
				p, err := New(r.Query.Pipeline, storage.TimeRange{Start: r.Start, End: r.End})
				if err != nil {
					t.Fatal(err)
				}
				touched, matched, returned := map[trace.ID]bool{}, map[trace.ID]bool{}, map[trace.ID]bool{}
				judges := map[*map[trace.ID]bool]func(context.Context, storage.Batch, storage.Bitmap) ([]uint32, error){&touched: p.MayMatch, &matched: p.Match}
				if by := p.Returned(); by != nil {
					judges[&returned] = by.MayMatch
				}
				for _, b := range parts {
					for into, judge := range judges {
						traces, err := judge(derivedtest.Context(t), b, nil)
						if err != nil {
							t.Fatal(err)
						}
						rows, _ := b.Traces(derivedtest.Context(t))
						for _, i := range traces {
							(*into)[rows.IDs[i]] = true
						}
					}
				}
				answer := truth.Search(r).Traces
				for _, m := range answer {
					straddles := m.Start < r.Start || r.End != 0 && m.End >= r.End
					if found := touched[m.ID] || straddles && returned[m.ID]; !found || p.PerSpan() && !matched[m.ID] {
						t.Fatalf("seed %d, round %d: %v\nfrom %d to %d: trace %s matches; touched: %t, local: %t", seed, round, r.Query, r.Start, r.End, m.ID, touched[m.ID], p.PerSpan())
					}
					delete(matched, m.ID)
				}
				if p.PerSpan() && len(matched) > 0 {
					t.Fatalf("seed %d, round %d: %v\nfrom %d to %d: %v match in part", seed, round, r.Query, r.Start, r.End, matched)
				}
			}
		})
		if t.Failed() {
			return
		}
	}
}

// withoutOrder drops `order by`, which is not for single traces.
func withoutOrder(p *traceql.Pipeline) {
	p.Stages = slices.DeleteFunc(p.Stages, func(s traceql.Stage) bool { _, ok := s.(*traceql.OrderBy); return ok })
}

func search(t testing.TB, batches []storage.Batch, r *traceql.SearchRequest) *traceql.SearchAnswer {
	t.Helper()
	p, err := New(r.Query.Pipeline, storage.TimeRange{Start: r.Start, End: r.End})
	if err != nil {
		t.Fatalf("%v: %v", r.Query, err)
	}
	a := &traceql.SearchAnswer{}
	for _, b := range batches {
		matches, err := p.Match(derivedtest.Context(t), b, nil)
		if err != nil {
			t.Fatalf("%v: %v", r.Query, err)
		}
		sets, err := p.Spansets(derivedtest.Context(t), b, matches, r.SpansPerSpanset)
		if err != nil {
			t.Fatalf("%v: %v", r.Query, err)
		}
		rows, err := b.Traces(derivedtest.Context(t))
		if err != nil {
			t.Fatal(err)
		}
		for i, m := range matches {
			a.Traces = append(a.Traces, traceql.TraceMatch{ID: rows.IDs[m], Start: rows.Start[m], Spansets: sets[i]})
		}
	}
	slices.SortFunc(a.Traces, func(a, b traceql.TraceMatch) int {
		return cmp.Or(cmp.Compare(b.Start, a.Start), bytes.Compare(a.ID[:], b.ID[:]))
	})
	return a
}

// FuzzQuery runs any query that parses, and compares the answer with brute force.
func FuzzQuery(f *testing.F) {
	rng := rand.New(rand.NewPCG(1, 2))
	for range 100 {
		f.Add(traceqltest.RandomSearch(rng).Query.Pipeline.String())
	}
	set := traceqltest.RandomSet(rng).OTLP()
	truth, err := traceqltest.Read(set...)
	if err != nil {
		f.Fatal(err)
	}
	assembled, err := columns.Assemble(set...)
	if err != nil {
		f.Fatal(err)
	}
	batches := enginetest.BatchesOf(f, assembled)
	f.Fuzz(func(t *testing.T, text string) {
		q, err := traceql.Parse(text)
		if err != nil || q.Pipeline == nil || len(text) > 500 {
			return
		}
		if withoutOrder(q.Pipeline); len(q.Pipeline.Stages) == 0 {
			return
		}
		r := &traceql.SearchRequest{Query: q, Limit: 1000}
		got, want := search(t, batches, r), truth.Search(r)
		for i := range min(len(got.Traces), len(want.Traces)) {
			got.Traces[i].Summary = want.Traces[i].Summary
		}
		if d := traceqltest.DiffSearch(got, want); d != "" {
			t.Fatalf("%v: %s", q, d)
		}
	})
}
