package errorcount

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/clewtrace/clew/engine/errorkind"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

// tableOf counts the spans with the indexes for which keep is true.
func tableOf(req *Request, spans []Span, keep func(i int) bool) *Table {
	b, t := NewBuilder(0), NewTable(req)
	for i := range spans {
		if keep(i) {
			b.Add(1, func(int) *Span { return &spans[i] }, func(int) (trace.ID, trace.SpanID) { return trace.ID{byte(i >> 8), byte(i)}, trace.SpanID{1} })
		}
	}
	t.Add(b.List())
	return t
}

// TestMerge compares the merged parts of three shards with one table that has no limits. Within the limits they
// must be equal. Beyond them no error may be lost, and each listed group and share must have all of its errors.
func TestMerge(t *testing.T) {
	seed, mixed, ungrouped := testseed.New(t), 0, 0
	words := []string{"alpha", "beta", "gamma", "delta", "omega", "sigma", "kappa", "theta"}
	for round := range 60 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		skewed := func(n int) int { return min(rng.IntN(n), rng.IntN(n)) }
		spans, operations := make([]Span, 20+rng.IntN(900)), []int{3, 400}[round%2]
		for i := range spans {
			spans[i] = Span{Start: uint64(1+rng.IntN(50)) * 1e9, Exceptions: []errorkind.Exception{{Type: words[skewed(3)] + "Error", Message: "no " + words[skewed(1+round%8)]}}}
			spans[i].Service, spans[i].Operation = "shop", fmt.Sprint("operation ", skewed(operations))
		}
		req := &Request{End: 60e9, Step: 10 * time.Second, Groups: 100, Messages: 100, Listed: 100}
		unlimited := *req
		if round%3 > 0 {
			req.Groups, req.Messages = 2+rng.IntN(12), 1+rng.IntN(5)
		}
		var parts []*Answer
		for shard := range 3 {
			parts = append(parts, tableOf(req, spans, func(i int) bool { return i%3 == shard }).Part())
		}
		got, err := Merge(req, parts)
		if err != nil {
			t.Fatal(err)
		}
		want, counted := map[string]*Group{}, got.Ungrouped
		for _, g := range tableOf(&unlimited, spans, func(int) bool { return true }).Answer().Groups {
			g.Finish()
			g.newest, want[g.ID] = nil, g
		}
		for _, g := range got.Groups {
			g.Finish()
			if counted += g.Count; g.Mixed {
				mixed++
				continue
			}
			own := *want[g.ID]
			if operations > maxShares { // which ones are listed depends on the order
				checkOperations(t, g, spans)
				own.Operations = g.Operations
			}
			if !reflect.DeepEqual(g, &own) {
				t.Fatalf("round %d:\ngot  %+v\nwant %+v", round, g, own)
			}
		}
		if counted != len(spans) || got.Spans != len(spans) || len(got.Groups) > req.Groups || round%3 == 0 && len(got.Groups) != len(want) {
			t.Fatalf("round %d: %d groups of %d have %d errors of %d", round, len(got.Groups), len(want), counted, len(spans))
		}
		ungrouped += got.Ungrouped
	}
	if mixed == 0 || ungrouped == 0 {
		t.Errorf("%d groups were mixed and %d errors ungrouped, so a limit was never reached", mixed, ungrouped)
	}
}

func checkOperations(t *testing.T, g *Group, spans []Span) {
	t.Helper()
	counts := map[string]int{}
	for _, s := range spans {
		if e := s.Exceptions[0]; e.Type == g.Type && e.Message == g.Message {
			counts[s.Operation]++
		}
	}
	for _, s := range g.Operations {
		if s.Count != counts[s.Name] || len(g.Operations) > maxShares {
			t.Fatalf("%s %q: one of %d operations is %+v, want %d errors", g.Type, g.Message, len(g.Operations), s, counts[s.Name])
		}
	}
}
