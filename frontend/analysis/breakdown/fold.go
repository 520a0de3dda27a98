package breakdown

import (
	"cmp"
	"slices"
)

// mainNodes marks the nodes that take the most time, those of patterns, and their ancestors. Together with
// the entries for the other nodes, they are at most limit.
func (t *tree) mainNodes(limit int, patterns []*pattern) (kept []bool) {
	importance := make([]float64, len(t.nodes))
	for _, p := range patterns {
		importance[p.node] = 1
	}
	left := make([]int, len(t.nodes)) // the children that are not kept yet
	order := make([]int32, 0, len(t.nodes))
	for i := len(t.nodes) - 1; i > top; i-- {
		n := t.nodes[i]
		for side := range sides {
			importance[i] = max(importance[i], ratio(n.sums[side].total, t.sides[side].duration))
		}
		importance[n.parent] = max(importance[n.parent], importance[i])
		left[n.parent]++
		if !n.isOther {
			order = append(order, int32(i))
		}
	}
	// A parent sorts before its children, because it is at least as important and has a smaller index.
	slices.SortFunc(order, func(a, b int32) int { return cmp.Or(cmp.Compare(importance[b], importance[a]), cmp.Compare(a, b)) })
	kept = make([]bool, len(t.nodes))
	kept[top] = true
	entries := 1
	for _, i := range order {
		parent := t.nodes[i].parent
		// The node needs an entry, unless it replaces that of its parent's other children. Its own
		// children need one too.
		more := min(left[parent]-1, 1) + min(left[i], 1)
		if kept[parent] && entries+more <= limit {
			kept[i], entries = true, entries+more
			left[parent]--
		}
	}
	return kept
}

// fold adds each node that is not kept to the "other" child of its nearest kept ancestor. It returns the
// node that stands for each node from then on.
func (t *tree) fold(kept []bool) (shownAs []int32) {
	shownAs = make([]int32, len(kept))
	for i := top + 1; i < len(kept); i++ {
		n := t.nodes[i]
		switch {
		case kept[i] || n.isOther && kept[n.parent]:
			shownAs[i] = int32(i)
			continue
		case kept[n.parent]:
			shownAs[i] = t.otherOf(n.parent)
		default:
			shownAs[i] = shownAs[n.parent]
		}
		for side := range sides {
			to, from := &t.nodes[shownAs[i]].sums[side], &n.sums[side]
			to.critical += from.critical
			if kept[n.parent] && from.calls > 0 {
				to.calls, to.errors = to.calls+from.calls, to.errors+from.errors
				to.total, to.own = to.total+from.total, to.own+from.total
				to.slowest.keepLonger(from.slowest)
				to.failed.keepLonger(from.failed)
				to.keepTypical(from.typical)
			}
		}
	}
	for i := len(shownAs); i < len(t.nodes); i++ {
		shownAs = append(shownAs, int32(i))
	}
	return shownAs
}
