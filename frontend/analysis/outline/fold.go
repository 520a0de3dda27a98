package outline

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"
	"time"
	"unicode"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/semconv"
)

const (
	// minRepeats is the number of siblings of one shape from which they fold.
	minRepeats = 5
	// An outlier takes outlierFactor times as long as the median of those siblings, and clockTolerance more. The
	// longest maxOutliers stay visible.
	outlierFactor = 2
	maxOutliers   = 5
)

var shapeSeed = maphash.MakeSeed()

// ownShape hashes what a span does, and how it ends.
func (n *Node) ownShape(s ptrace.Span) uint64 {
	var h maphash.Hash
	h.SetSeed(shapeSeed)
	h.WriteString(n.Service)
	maphash.WriteComparable(&h, s.Kind())
	h.WriteString(withoutIDs(n.Name()))
	h.WriteString(string(n.Outcome))
	maphash.WriteComparable(&h, n.Code)
	h.WriteString(withoutIDs(s.Status().Message()))
	if n.Failed {
		said := spans.SaidBy(s)
		h.WriteString(withoutIDs(said.Sentence()))
	}
	for _, key := range semconv.HTTPStatus {
		if code, ok := s.Attributes().Get(key); ok {
			h.WriteString(spans.AsString(code))
		}
	}
	for _, e := range s.Events().All() {
		if kind, ok := e.Attributes().Get(semconv.ExceptionType); ok {
			h.WriteString(kind.Str())
		}
	}
	return h.Sum64()
}

// withoutIDs returns the words of a text, except numbers and long words that have a digit. It keeps v2 and S3.
func withoutIDs(text string) string {
	if !strings.ContainsFunc(text, unicode.IsDigit) {
		return text
	}
	var words []string
	for word := range strings.FieldsFuncSeq(text, func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }) {
		if strings.ContainsFunc(word, unicode.IsLetter) && (len(word) < 4 || !strings.ContainsFunc(word, unicode.IsDigit)) {
			words = append(words, word)
		}
	}
	return strings.Join(words, " ") + " #"
}

// subtreeShape adds the shapes of the children to that of the span. Their order and their number do not count.
func (n *Node) subtreeShape() uint64 {
	below := make([]uint64, len(n.Children))
	for i, c := range n.Children {
		below[i] = c.shape
	}
	slices.Sort(below)
	shape := n.shape
	for _, child := range slices.Compact(below) {
		shape = maphash.Comparable(shapeSeed, [2]uint64{shape, child})
	}
	return shape
}

// fold lets one sibling stand for the others of its shape, except for outliers and those that are shown already.
func fold(siblings []*Node) {
	if len(siblings) < minRepeats {
		return
	}
	byShape := map[uint64][]*Node{}
	for _, n := range siblings {
		byShape[n.shape] = append(byShape[n.shape], n)
	}
	for _, group := range byShape {
		if len(group) < minRepeats {
			continue
		}
		usual := markOutliers(group)
		group = slices.DeleteFunc(group, func(n *Node) bool { return n.Outlier || n.Shown })
		if len(group) < 3 { // the fold would take the place of one span
			continue
		}
		at := max(slices.IndexFunc(group, func(n *Node) bool { return n.extent <= usual }), 0)
		example := group[at]
		example.Repeats = slices.Delete(group, at, at+1)
		slices.SortStableFunc(example.Repeats, func(a, b *Node) int { return cmp.Compare(a.Duration(), b.Duration()) })
		for _, n := range example.Repeats {
			n.FoldedInto = example
		}
	}
}

// markOutliers returns the longest extent that is usual in a group.
func markOutliers(group []*Node) (usual time.Duration) {
	sorted := longestFirst(group)
	usual = outlierFactor*sorted[len(sorted)/2].extent + clockTolerance
	for _, n := range sorted[:min(len(sorted), maxOutliers)] {
		n.Outlier = n.extent > usual
	}
	return usual
}

func longestFirst(nodes []*Node) []*Node {
	return slices.SortedStableFunc(slices.Values(nodes), func(a, b *Node) int { return cmp.Compare(b.extent, a.extent) })
}

// Folded returns the sums over the subtrees of Repeats. total counts only their roots.
func (n *Node) Folded() (count, failures int, total time.Duration) {
	for _, r := range n.Repeats {
		count += r.Spans
		failures += r.Failures
		total += r.Duration()
	}
	return count, failures, total
}

// Choose folds repeated siblings, and marks at most limit spans as shown, each with its ancestors: the focus, the
// origins of failures, outliers, and then the longest. The focus may be nil, and is shown however deep it is. A limit
// of 0 shows all spans. Call it once.
func (t *Tree) Choose(focus *Node, limit int) {
	if limit == 0 {
		for _, n := range t.All {
			n.Shown = true
		}
		return
	}
	show := (&chooser{needs: make([]int, len(t.All))}).show
	// The first span of a kind may take the whole limit, because it may be deep. The others leave room.
	showSome := func(nodes []*Node, wanted func(*Node) bool, share int) {
		most := limit
		for _, n := range nodes {
			if wanted(n) && show(n, most) {
				most = share
			}
		}
	}
	show(focus, len(t.All))
	fold(t.Roots)
	for _, n := range t.All {
		fold(n.Children)
	}
	longest := longestFirst(t.All)
	showSome(t.All, func(n *Node) bool { return n == t.Origin }, limit/2)
	showSome(t.All, func(n *Node) bool { return n.IsOrigin }, limit/2)
	showSome(longest, func(n *Node) bool { return n.Outlier }, limit*2/3)
	showSome(longest, func(n *Node) bool { return n.Repeats != nil }, limit*3/4)
	for _, n := range longest {
		show(n, limit)
	}
}

// chooser counts the shown spans.
type chooser struct {
	count int
	// needs has, by Node.Index, a lower bound of the count with that span shown. Without it, every span of a deep
	// trace would walk up the same ancestors in vain.
	needs []int
	path  []*Node
}

// show marks a span and its ancestors as shown, unless one is folded or the count would exceed most.
func (c *chooser) show(n *Node, most int) bool {
	most = min(most, len(c.needs))
	needed := 0
	for c.path = c.path[:0]; n != nil && !n.Shown && needed <= most; n = n.Above {
		if n.FoldedInto != nil {
			c.needs[n.Index] = len(c.needs) + 1
		}
		needed = c.needs[n.Index] + len(c.path)
		c.path = append(c.path, n)
	}
	needed = max(needed, c.count+len(c.path))
	if len(c.path) > 0 && needed > most {
		for i, step := range c.path {
			c.needs[step.Index] = needed - i
		}
		return false
	}
	for _, step := range c.path {
		step.Shown = true
	}
	c.count += len(c.path)
	return true
}
