package errorcount

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/engine/errorkind"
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
			checkOperations(t, g, spans)
			if !reflect.DeepEqual(g, want[g.ID]) {
				t.Fatalf("round %d:\ngot  %+v\nwant %+v", round, g, want[g.ID])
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

// TestSharesDoNotDependOnOrder has a group in more operations than an answer lists. Blocks are read concurrently, so
// their lists arrive in any order.
func TestSharesDoNotDependOnOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	req := &Request{End: 60e9, Step: 10 * time.Second, Groups: 1, Messages: 1, Listed: 1}
	var all []Span
	var lists []*List
	for range 8 {
		spans, b := make([]Span, 100), NewBuilder(0)
		for i := range spans {
			spans[i] = Span{Start: rng.Uint64N(60e9), Exceptions: []errorkind.Exception{{Type: "E"}}}
			spans[i].Operation = fmt.Sprint("operation ", rng.IntN(4*maxShares))
		}
		b.Add(len(spans), func(i int) *Span { return &spans[i] }, func(int) (_ trace.ID, _ trace.SpanID) { return })
		all, lists = append(all, spans...), append(lists, b.List())
	}
	count := func(room int) *Group {
		rng.Shuffle(len(lists), reflect.Swapper(lists))
		table := NewTable(req)
		table.shareRoom = room
		for _, l := range lists {
			table.Add(l)
		}
		g, err := Merge(req, []*Answer{table.Part()})
		if err != nil {
			t.Fatal(err)
		}
		checkOperations(t, g.Groups[0], all)
		return g.Groups[0]
	}
	if a, b := count(maxTableShares), count(maxTableShares); !reflect.DeepEqual(a.Operations, b.Operations) {
		t.Errorf("%+v\n%+v", a.Operations, b.Operations)
	}
	if g := count(10); len(g.Operations) != maxShares {
		t.Errorf("a full table lists %d operations", len(g.Operations))
	}
}

// A shard may have had room for only maxShares, and may have another Grouping during an upgrade.
func TestMergeOfUnlikeShards(t *testing.T) {
	req := &Request{End: 60e9, Step: 10 * time.Second, Groups: 1, Messages: 1, Listed: 1}
	spans := make([]Span, 4*maxShares)
	for i := range spans {
		spans[i] = Span{Start: 1e9, Exceptions: []errorkind.Exception{{Type: "E"}}}
		spans[i].Operation = fmt.Sprint("operation ", i/2)
	}
	current, earlier := tableOf(req, spans, func(i int) bool { return i%2 == 0 }).Part(), tableOf(req, spans, func(i int) bool { return i%2 == 1 }).Part()
	g := &earlier.Part.Groups[0]
	earlier.Grouping, g.AllShares, g.Group.Operations = 0, false, g.Group.Operations[maxShares:]
	got, err := Merge(req, []*Answer{current, earlier})
	if err != nil || got.Grouping != MixedGroupings || len(got.Groups[0].Operations) != maxShares {
		t.Fatalf("%+v, %v", got, err)
	}
	checkOperations(t, got.Groups[0], spans)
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
