package breakdown

import (
	"math"
	"unsafe"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// trackedPerPath is how many paths are tracked for each one in the answer. Which paths matter is known
	// only at the end.
	trackedPerPath = 20
	// maxChildren keeps one caller whose callees have IDs in their names from using up all paths.
	maxChildren = 1000
	// maxDepth limits the length of a call path.
	maxDepth = 100
	// maxText limits names and statements, in bytes.
	maxText = 300
)

// top is the node above the roots of all requests.
const top = 0

// example is a span that stands for a call path or a pattern.
type example struct {
	trace    trace.ID
	span     trace.SpanID
	duration int64
}

func (e *example) isSet() bool { return !e.trace.IsZero() }

// sums are the weighted sums of the spans of a call path. Times are nanoseconds.
type sums struct {
	calls, errors, total, own, critical float64
	slowest, typical, failed            example
}

// node is a call path.
type node struct {
	label
	parent          int32
	depth, children int
	// other is the child into which further call paths are folded, or 0. isOther marks that child.
	other   int32
	isOther bool
	sums    [sides]sums
	hasTwin bool // see markTwins
	// alone and withCalls are about its critical time on the side that is being read.
	alone, withCalls moments
}

type path struct {
	parent int32
	label
}

// sideSums describes the requests of one side.
type sideSums struct {
	weighted                                bool // a sampler in front of Clew has dropped requests
	traces, requests, skewed, tooLarge, cut int
	// weight is the sum of the requests' weights, and duration the weighted sum of their durations.
	weight, duration float64
}

// tree is the merged call tree. A node comes after its parent.
type tree struct {
	nodes    []*node
	byPath   map[path]int32
	maxNodes int
	sides    [sides]sideSums
	patterns patternFinder
	bytes    int64 // estimates the memory of the nodes and the patterns
	order    []int32
	touched  []*node // have critical time in the current trace
}

func newTree(maxPaths int) *tree {
	return &tree{nodes: []*node{{}}, byPath: map[path]int32{}, maxNodes: trackedPerPath * maxPaths}
}

// reset empties one side, and prepares for reading it.
func (t *tree) reset(side int) {
	t.sides[side] = sideSums{}
	for _, n := range t.nodes {
		n.sums[side] = sums{}
		n.alone = moments{}
		n.withCalls = moments{}
	}
	for _, p := range t.patterns.found {
		p.sums[side] = patternSums{}
	}
}

// child returns the node of a call path, and creates it if the limits allow.
func (t *tree) child(parent int32, l label) int32 {
	l.service, l.namespace, l.operation = shorten.Bytes(l.service, maxText), shorten.Bytes(l.namespace, maxText), shorten.Bytes(l.operation, maxText)
	l.peer = shorten.Bytes(l.peer, maxText)
	l.system = shorten.Bytes(l.system, maxText)
	if n, ok := t.byPath[path{parent, l}]; ok {
		return n
	}
	p := t.nodes[parent]
	if len(t.nodes) >= t.maxNodes || p.children >= maxChildren || p.depth >= maxDepth {
		return t.otherOf(parent)
	}
	p.children++
	n := t.addNode(&node{label: l, parent: parent, depth: p.depth + 1})
	t.byPath[path{parent, l}] = n
	return n
}

func (t *tree) otherOf(parent int32) int32 {
	p := t.nodes[parent]
	if p.other == 0 {
		p.other = t.addNode(&node{parent: parent, depth: p.depth + 1, isOther: true})
	}
	return p.other
}

func (t *tree) addNode(n *node) int32 {
	t.nodes = append(t.nodes, n)
	t.bytes += int64(unsafe.Sizeof(*n)+2*unsafe.Sizeof(path{})) + int64(len(n.service)+len(n.namespace)+len(n.operation)+len(n.peer)+len(n.system))
	return int32(len(t.nodes) - 1)
}

// add adds a request. It has several roots only if it is a whole trace.
func (t *tree) add(side int, id trace.ID, spans *spanTree, roots []int32, weight float64) {
	duration, skewed := 0.0, false
	t.order = t.order[:0]
	for _, i := range roots {
		t.order = spans.place(i, t.order)
		spans.criticalPath(i)
		root := &spans.list[i]
		root.node = t.child(top, root.label)
		duration += float64(root.end)
	}
	for _, i := range t.order {
		s := &spans.list[i]
		n := t.nodes[s.node]
		for _, c := range s.children {
			child := &spans.list[c]
			if child.node, child.folded = s.node, n.isOther; !n.isOther {
				child.node = t.child(s.node, child.label)
			}
			skewed = skewed || child.begin < s.begin && child.service != s.service
		}
		sum := &n.sums[side]
		sum.critical += weight * float64(s.critical)
		t.addCritical(s.node, weight*float64(s.critical))
		switch {
		case s.folded:
		case n.isOther:
			sum.addCall(id, s, s.end-s.begin, weight)
		default:
			sum.addCall(id, s, spans.ownTime(s), weight)
		}
	}
	for k := len(t.order) - 1; k >= 0; k-- {
		s := &spans.list[t.order[k]]
		s.remote = !s.isStage && (s.kind == ptrace.SpanKindClient || s.kind == ptrace.SpanKindProducer || s.statement != "")
		for _, c := range s.children {
			child := &spans.list[c]
			child.remote = child.remote || child.service != s.service
			s.remote = s.remote || child.remote
		}
		spans.borrowStatements(s)
	}
	all := &t.sides[side]
	all.requests++
	all.weight += weight
	all.duration += weight * duration
	if skewed {
		all.skewed++
	}
	t.patterns.find(t, &inspected{side, all.requests, id, spans, duration, weight})
}

func (m *sums) addCall(id trace.ID, s *span, own int64, weight float64) {
	e := example{id, s.id, s.end - s.begin}
	m.calls += weight
	m.total += weight * float64(e.duration)
	m.own += weight * float64(own)
	m.slowest.keepLonger(e)
	if s.failed {
		m.errors += weight
		m.failed.keepLonger(e)
	}
	m.keepTypical(e)
}

func (e *example) keepLonger(o example) {
	if o.isSet() && (!e.isSet() || o.duration > e.duration) {
		*e = o
	}
}

// keepTypical keeps the example that is nearer to the mean duration so far.
func (m *sums) keepTypical(e example) {
	mean := m.total / m.calls
	if e.isSet() && (!m.typical.isSet() || math.Abs(float64(e.duration)-mean) < math.Abs(float64(m.typical.duration)-mean)) {
		m.typical = e
	}
}
