package spans

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"testing"

	testspans "github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/trace"
)

func spanID(n int) trace.SpanID { return trace.SpanID(testspans.ID(uint64(n))) }

// randomNodes has missing parents, cycles, shared IDs, duplicates and equal starts.
func randomNodes(rnd *rand.Rand) []trace.Node {
	nodes := make([]trace.Node, rnd.IntN(14))
	ids := 1 + rnd.IntN(2*len(nodes)+1)
	for i := range nodes {
		nodes[i] = trace.Node{ID: spanID(1 + rnd.IntN(ids)), Start: rnd.Uint64N(5), Kind: rnd.Int32N(6)}
		if rnd.IntN(6) > 0 {
			nodes[i].Parent = spanID(1 + rnd.IntN(ids+1))
		}
	}
	return nodes
}

// namedParent applies the rule for IDs to one span.
func namedParent(nodes []trace.Node, i int) int {
	last := func(id trace.SpanID, kinds ...int32) int {
		for k, n := range slices.Backward(nodes) {
			if k != i && n.ID == id && (kinds == nil || slices.Contains(kinds, n.Kind)) {
				return k
			}
		}
		return None
	}
	if client := last(nodes[i].ID, trace.KindClient); client != None && nodes[i].Kind == trace.KindServer {
		return client
	}
	if receiver := last(nodes[i].Parent, trace.KindServer, trace.KindConsumer); receiver != None {
		return receiver
	}
	return last(nodes[i].Parent)
}

// withoutCycles makes a root of each span that comes first in a cycle.
func withoutCycles(parents []int, compare func(a, b int) int) []int {
	out := slices.Clone(parents)
	for i := range parents {
		way := []int{i}
		for at := parents[i]; at != None && len(way) <= len(parents); at = parents[at] {
			if at == i && slices.MinFunc(way, compare) == i {
				out[i] = None
			}
			way = append(way, at)
		}
	}
	return out
}

// below returns the descendants of a span in preorder. sorted has all spans in the order of siblings.
func below(parents, sorted []int, parent int) (all []int32) {
	for _, i := range sorted {
		if parents[i] == parent {
			all = append(append(all, int32(i)), below(parents, sorted, i)...)
		}
	}
	return all
}

func checkTree(t *testing.T, how string, tree *Tree, parents, sorted []int) {
	t.Helper()
	order, sizes := tree.Preorder()
	if want := below(parents, sorted, None); len(want) != len(parents) || !slices.Equal(order, want) {
		t.Fatalf("%s: the order is %v, want %v for the parents %v", how, order, want, parents)
	}
	for k, i := range order {
		if tree.Parent(int(i)) != parents[i] || int(sizes[k]) != 1+len(below(parents, sorted, int(i))) {
			t.Fatalf("%s: span %d has the parent %d and the size %d, for the parents %v", how, i, tree.Parent(int(i)), sizes[k], parents)
		}
	}
	numbers := indexes(len(parents))
	Attach(tree, func(i int) *int { return &numbers[i] }, func(node, parent *int, children []*int) {
		want := slices.DeleteFunc(slices.Clone(sorted), func(c int) bool { return parents[c] != *node })
		hasParent := parent == nil && parents[*node] == None || parent != nil && *parent == parents[*node]
		if !hasParent || !slices.EqualFunc(children, want, func(c *int, w int) bool { return *c == w }) {
			t.Fatalf("%s: span %d is attached wrongly, for the parents %v", how, *node, parents)
		}
	})
}

func indexes(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

func TestTreeAgreesWithBruteForce(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	var tree Tree // reused, so that what one trace leaves behind must not matter
	for range 3000 {
		nodes := randomNodes(rnd)
		n, listed := len(nodes), indexes(len(nodes))
		named := make([]int, n)
		for i := range named {
			named[i] = namedParent(nodes, i)
		}
		tree.Link(n, func(i int) int { return named[i] })
		checkTree(t, "by indexes", &tree, withoutCycles(named, cmp.Compare), listed)

		parents := withoutCycles(named, func(a, b int) int {
			return cmp.Or(cmp.Compare(nodes[a].Start, nodes[b].Start), bytes.Compare(nodes[a].ID[:], nodes[b].ID[:]), b-a)
		})
		tree.LinkIDs(n, func(i int) trace.Node { return nodes[i] })
		checkTree(t, "by IDs", &tree, parents, listed)

		byStart := slices.Clone(listed)
		slices.SortStableFunc(byStart, func(a, b int) int { return cmp.Compare(nodes[a].Start, nodes[b].Start) })
		tree.SortSiblings(func(a, b int32) int { return cmp.Compare(nodes[a].Start, nodes[b].Start) })
		checkTree(t, "sorted", &tree, parents, byStart)

		checkSearchResult(t, &tree, parents, rnd.Perm(n)[:rnd.IntN(n+1)])
	}
}

// checkSearchResult links those spans of a trace that a search has found, by their nested set numbers.
func checkSearchResult(t *testing.T, tree *Tree, parents, found []int) {
	t.Helper()
	all := make([]Span, len(parents))
	next := int64(0)
	var number func(parent int, parentLeft int64)
	number = func(parent int, parentLeft int64) {
		for i := range parents {
			if parents[i] == parent {
				next++
				all[i].Left, all[i].ParentLeft = next, parentLeft
				number(i, next)
				next++
				all[i].Right = next
			}
		}
	}
	number(None, -1)
	var list []Span
	var direct, nearest []int
	for _, i := range found {
		above := parents[i]
		direct = append(direct, slices.Index(found, above))
		for above != None && !slices.Contains(found, above) {
			above = parents[above]
		}
		nearest = append(nearest, slices.Index(found, above))
		list = append(list, all[i])
	}
	tree.LinkNumbers(len(list), func(i int) (int64, int64) { return list[i].Left, list[i].ParentLeft })
	checkTree(t, "by numbers", tree, direct, indexes(len(list)))
	tree.LinkAncestors(list)
	checkTree(t, "by ancestors", tree, nearest, indexes(len(list)))
}

// Analyses of whole traces must see the tree that the nested set numbers of a search describe.
func TestTreeOfATraceHasTheOrderOfBlocks(t *testing.T) {
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 1000 {
		whole := new(trace.Trace)
		nodes := randomNodes(rnd)
		for i := range nodes {
			nodes[i].Start = nodes[i].Start<<8 | uint64(rnd.IntN(2))
			if n := nodes[i]; !slices.ContainsFunc(whole.Spans, func(s trace.Span) bool { return s.ID == n.ID && s.Start == n.Start }) {
				whole.Spans = append(whole.Spans, trace.Span{ID: n.ID, Parent: n.Parent, Start: n.Start, Kind: n.Kind, Raw: []byte{}})
			}
		}
		var stored trace.Linker
		nodes = whole.Nodes(nil)
		want, _ := stored.Preorder(nodes, stored.Parents(nodes, whole.Less), whole.Less)
		if got, _ := TreeOf(whole).Preorder(); !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v for %v", got, want, nodes)
		}
	}
}

// Quadratic work on so many spans would not end, and recursion would exceed the stack.
func TestDeepTree(t *testing.T) {
	const n = 300_000
	defer debug.SetMaxStack(debug.SetMaxStack(1 << 20))
	chain := make([]Span, n)
	for i := range chain {
		chain[i] = Span{Left: int64(i + 1), Right: int64(2*n - i), ParentLeft: int64(i)}
	}
	var tree Tree
	for name, link := range map[string]func(){
		"a cycle of indexes": func() { tree.Link(n, func(i int) int { return (i + n - 1) % n }) },
		"a cycle of IDs": func() {
			tree.LinkIDs(n, func(i int) trace.Node {
				return trace.Node{ID: spanID(i + 1), Parent: spanID((i+n-1)%n + 1), Start: uint64(i)}
			})
		},
		"numbers":   func() { tree.LinkNumbers(n, func(i int) (int64, int64) { return chain[i].Left, chain[i].ParentLeft }) },
		"ancestors": func() { tree.LinkAncestors(chain) },
	} {
		link()
		if order, sizes := tree.Preorder(); order[0] != 0 || order[n-1] != n-1 || sizes[0] != n {
			t.Errorf("%s: the chain goes from %d to %d, and has %d spans", name, order[0], order[n-1], sizes[0])
		}
		if allocations := testing.AllocsPerRun(1, link); allocations > 0 {
			t.Errorf("%s: a tree that is reused makes %v allocations", name, allocations)
		}
	}
}
