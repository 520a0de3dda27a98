package tracediff

import (
	"cmp"
	"math"
	"slices"
)

// merged is two trees merged by call path. In each pair, index 0 is trace A and index 1 is trace B.
type merged struct {
	trees    [2]*Tree
	paths    []path // a parent comes before its children
	roots    [2]int // the paths of the trees' roots
	requests [2]int // and of their requests
}

type path struct {
	parent, depth int32 // -1 and 0 at the top
	calls         [2]calls
	mixedNames    bool
}

// calls aggregates one trace's spans on a path. Times are nanoseconds. They are floats because the sum of
// implausibly long spans could overflow an integer.
type calls struct {
	count, errors int32
	// origins counts the failed spans in which a failure began.
	origins              int32
	span                 int32 // the representative span; see Calls.Span
	total, own, critical float64
	queued               float64 // the longest wait in a queue; a sum would count waits that overlap
	offset               float64 // from the parent's start to the start of the first span
}

func merge(a, b *Tree) *merged {
	m := &merged{trees: [2]*Tree{a, b}}
	type step struct {
		parent int32
		operation
	}
	known := map[step]int32{}
	for side, tr := range m.trees {
		type ancestor struct {
			span int
			path int32
		}
		var above []ancestor
		critical := tr.critical()
		for i := range tr.order {
			for len(above) > 0 && i >= above[len(above)-1].span+int(tr.size[above[len(above)-1].span]) {
				above = above[:len(above)-1]
			}
			parent := ancestor{tr.root, -1}
			if len(above) > 0 {
				parent = above[len(above)-1]
			}
			key := step{parent.path, tr.operation(i)}
			at, ok := known[key]
			if !ok {
				at = int32(len(m.paths))
				known[key], m.paths = at, append(m.paths, path{parent: parent.path, depth: int32(len(above))})
			}
			p := &m.paths[at]
			if name := tr.span(i).Name(); ok && !p.mixedNames {
				p.mixedNames = name != m.trees[p.side()].span(int(p.calls[p.side()].span)).Name()
			}
			p.calls[side].add(tr, i, parent.span, critical[i])
			if i == tr.root {
				m.roots[side] = int(at)
			}
			if i == tr.request {
				m.requests[side] = int(at)
			}
			above = append(above, ancestor{i, at})
		}
	}
	return m
}

func (c *calls) add(tr *Tree, i, parent int, critical uint64) {
	if c.count == 0 {
		c.offset = float64(int64(tr.span(i).Start - tr.span(parent).Start))
	}
	if best := int(c.span); c.count == 0 || tr.failed(i) && !tr.failed(best) || tr.failed(i) == tr.failed(best) && tr.duration(i) > tr.duration(best) {
		c.span = int32(i)
	}
	c.count++
	c.total += float64(tr.duration(i))
	c.own += float64(tr.own(i))
	c.critical += float64(critical)
	c.queued = max(c.queued, float64(tr.waits[i]))
	if !tr.failed(i) {
		return
	}
	c.errors++
	if !tr.origins[tr.order[i]] {
		return
	}
	// An HTTP status says less than an error below it, even if a service in between has recorded none.
	for below := i + 1; tr.span(i).Status == 0 && below < i+int(tr.size[i]); below++ {
		if tr.origins[tr.order[below]] {
			return
		}
	}
	c.origins++
}

// side returns the first side that has the path.
func (p *path) side() int {
	if p.calls[0].count > 0 {
		return 0
	}
	return 1
}

func (p *path) inBoth() bool { return p.calls[0].count > 0 && p.calls[1].count > 0 }

// selfTimeDiff returns A's self time minus B's.
func (p *path) selfTimeDiff() float64 { return p.calls[0].own - p.calls[1].own }

// queueDiff returns A's time in a queue minus B's.
func (p *path) queueDiff() float64 { return p.calls[0].queued - p.calls[1].queued }

// queueDiffers reports whether the times in a queue differ by a large part of the longer one, and at least by least.
func (p *path) queueDiffers(least float64) bool {
	return math.Abs(p.queueDiff()) >= max(least, 0.3*max(p.calls[0].queued, p.calls[1].queued))
}

func (m *merged) names(at int) (service, name string) {
	p := &m.paths[at]
	tr, i := m.trees[p.side()], int(p.calls[p.side()].span)
	if p.mixedNames || tr.hasPoorName(i) {
		return tr.service(i), tr.operation(i).name
	}
	return tr.service(i), tr.span(i).Name()
}

func (m *merged) duration(side int) float64 {
	return float64(m.trees[side].duration(m.trees[side].root))
}

// noticeable returns the smallest difference in self time that counts.
func (m *merged) noticeable() float64 { return max(0.02*max(m.duration(0), m.duration(1)), 1) }

// keptAncestors is how many ancestors of a chosen path are included with it.
const keptAncestors = 24

// choose returns at most limit paths in preorder. It takes the paths in must first, then those that differ
// most, each with its ancestors.
func (m *merged) choose(must []int, limit int) []int {
	weights, byWeight := make([]float64, len(m.paths)), make([]int, len(m.paths))
	noticeable := m.noticeable()
	for i := range m.paths {
		p := &m.paths[i]
		byWeight[i], weights[i] = i, max(math.Abs(p.selfTimeDiff()), math.Abs(p.queueDiff()))/noticeable
		if p.calls[0].origins != p.calls[1].origins {
			weights[i] += 10
		}
		if p.calls[0].count != p.calls[1].count {
			weights[i]++
		}
	}
	slices.SortFunc(byWeight, func(a, b int) int { return cmp.Or(cmp.Compare(weights[b], weights[a]), a-b) })
	chosen := make([]bool, len(m.paths))
	take := func(at, above int) {
		for ; at >= 0 && above >= 0 && limit > 0; at, above = int(m.paths[at].parent), above-1 {
			if !chosen[at] {
				chosen[at], limit = true, limit-1
			}
		}
	}
	for _, at := range slices.Concat(must, m.roots[:]) {
		take(at, 0)
	}
	for _, at := range slices.Concat(must, byWeight) {
		take(at, keptAncestors)
	}
	return slices.DeleteFunc(m.preorder(), func(at int) bool { return !chosen[at] })
}

// preorder returns all paths in preorder, with siblings ordered by start time.
func (m *merged) preorder() []int {
	children := make([][]int, len(m.paths)+1) // indexed by parent+1
	for i := range m.paths {
		children[m.paths[i].parent+1] = append(children[m.paths[i].parent+1], i)
	}
	offset := func(at int) float64 { return m.paths[at].calls[m.paths[at].side()].offset }
	order := make([]int, 0, len(m.paths)+1)
	for todo := []int{-1}; len(todo) > 0; {
		at := todo[len(todo)-1]
		below := children[at+1]
		slices.SortFunc(below, func(a, b int) int { return cmp.Or(cmp.Compare(offset(b), offset(a)), b-a) })
		order, todo = append(order, at), append(todo[:len(todo)-1], below...)
	}
	return order[1:]
}

func (m *merged) rows(shown, causes []int) []Row {
	// nearest maps each path to its row, or to the row of its nearest shown ancestor.
	nearest := make([]int32, len(m.paths))
	for i := range nearest {
		nearest[i] = -1
	}
	for row, at := range shown {
		nearest[at] = int32(row)
	}
	for i := range m.paths {
		if parent := m.paths[i].parent; nearest[i] < 0 && parent >= 0 {
			nearest[i] = nearest[parent]
		}
	}
	rows := make([]Row, len(shown))
	for i, at := range shown {
		p := &m.paths[at]
		a, b := &p.calls[0], &p.calls[1]
		service, name := m.names(at)
		rows[i] = Row{
			Parent: -1, Depth: int(p.depth), Service: cut(service), Name: cut(name), A: a.answer(m.trees[0]), B: b.answer(m.trees[1]),
			Differs: a.count != b.count || a.errors != b.errors || math.Abs(p.selfTimeDiff()) >= max(m.noticeable(), 0.2*min(a.own, b.own)) || p.queueDiffers(m.noticeable()),
			Cause:   slices.Contains(causes, at),
		}
		if p.parent >= 0 {
			rows[i].Parent = int(nearest[p.parent])
		}
	}
	return rows
}

func (c *calls) answer(tr *Tree) *Calls {
	if c.count == 0 {
		return nil
	}
	return &Calls{int(c.count), int(c.errors), c.total / 1e9, c.own / 1e9, c.critical / 1e9, c.queued / 1e9, tr.span(int(c.span)).ID.String()}
}
