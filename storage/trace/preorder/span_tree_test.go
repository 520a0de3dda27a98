package preorder

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestSiblingsInAnyOrder sends the children of two roots in start order, reversed and shuffled. Insertion
// sort alone would take minutes for so many.
func TestSiblingsInAnyOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	tree := spanTree{factor: rng.Uint64() | 1}
	for _, n := range []int{3, 20, 50, 51, 100, 600_000, 40} {
		want := []treeSpan{}
		for root := uint64(1); root <= 2; root++ {
			want = append(want, treeSpan{id: root, start: root})
			for k := range uint64(n / 2) {
				want = append(want, treeSpan{id: root<<32 + k, parent: root, start: k / 3})
			}
		}
		for name, arrange := range map[string]func([]treeSpan){
			"in order":  func([]treeSpan) {},
			"backwards": slices.Reverse[[]treeSpan],
			"shuffled":  func(s []treeSpan) { rng.Shuffle(len(s), func(i, k int) { s[i], s[k] = s[k], s[i] }) },
		} {
			tree.reset(len(want))
			copy(tree.spans, want)
			if arrange(tree.spans); !tree.build(t.Context()) {
				t.Fatalf("%d spans %s make no tree", n, name)
			}
			if slices.CompareFunc(tree.order, want, func(i uint32, w treeSpan) int { return cmp.Compare(tree.spans[i].id, w.id) }) != 0 {
				t.Errorf("%d spans %s are out of order", n, name)
			}
			if got := tree.subtree[0]; int(got) != len(want)/2 {
				t.Errorf("%d spans %s: the first root has a subtree of %d", n, name, got)
			}
		}
	}
}
