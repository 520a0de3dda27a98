package breakdown

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"time"
	"unsafe"

	"github.com/cespare/xxhash/v2"

	"github.com/clewtrace/clew/frontend/analysis/statements"
	"github.com/clewtrace/clew/internal/shorten"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/trace"
)

// The kinds of patterns.
const (
	// Loop is the same query or remote call, many times in a row.
	Loop = "loop"
	// Retry is a call that is repeated after it has failed.
	Retry = "retry"
	// Sequential is a series of different remote calls that do not overlap.
	Sequential = "sequential"
	// Gap is time between the children of a span that none of them covers.
	Gap = "gap"
)

const (
	// minLoop is the number of repetitions that make a loop.
	minLoop = 5
	// noticeable is the share of a request that a gap must take, or that overlapping calls must save.
	noticeable = 0.1
	// minSequential is the share of its caller that a call must take to count as sequential.
	minSequential = 0.05
	// minGap keeps the overhead of instrumentation in very short requests from counting as a gap.
	minGap = int64(time.Millisecond)
)

// patternKey identifies a pattern. node is the repeated call for Loop and Retry, and otherwise the caller.
type patternKey struct {
	kind string
	node int32
	// detail is the shape of a loop's statement, or the node that follows a gap.
	detail uint64
}

// patternSums are the weighted sums of a pattern on one side.
type patternSums struct {
	requests, calls, time float64
	lastRequest           int
	// example has the most time. Its duration is that time.
	example example
}

type pattern struct {
	patternKey
	sums [sides]patternSums
	// statement and calls are from the occurrence with the most time, which is longest.
	statement string
	calls     []int32
	longest   int64
	// summary names the statement of a loop whose spans do not have it themselves.
	summary string
}

// inspected is the request in which patterns are being found.
type inspected struct {
	side, number     int
	id               trace.ID
	spans            *spanTree
	duration, weight float64
}

// sibling is a remote call, with what makes two of them the same call.
type sibling struct {
	*span
	shape uint64
	// order is its position by start time. repeated is set if it is part of a loop or a retry.
	order    int
	repeated bool
}

// patternFinder collects the patterns of all requests.
type patternFinder struct {
	found  map[patternKey]*pattern
	shapes shapeCache
	// The rest is the state of find.
	*inspected
	tree     *tree
	siblings []sibling
	backoffs map[*span]bool // the retries, whose preceding gaps are already explained
}

// find looks for patterns among the children of each span in t.order.
func (f *patternFinder) find(t *tree, r *inspected) {
	if f.found == nil {
		f.found, f.shapes, f.backoffs = map[patternKey]*pattern{}, shapeCache{}, map[*span]bool{}
	}
	f.tree, f.inspected = t, r
	clear(f.backoffs)
	for _, i := range t.order {
		s := &r.spans.list[i]
		if len(s.children) == 0 || t.nodes[s.node].isOther {
			continue
		}
		if len(s.children) > 1 {
			f.findRepetitions(s)
			f.findSequences(s)
		}
		f.findGaps(s)
	}
}

// record counts an occurrence. It returns the pattern if this is its longest occurrence so far.
func (f *patternFinder) record(key patternKey, at *span, calls int, time int64) *pattern {
	p := f.found[key]
	if p == nil {
		if len(f.found) >= f.tree.maxNodes {
			return nil
		}
		p = &pattern{patternKey: key, longest: -1}
		f.found[key] = p
		f.tree.bytes += int64(2*unsafe.Sizeof(*p)) + 2*maxText
	}
	sum := &p.sums[f.side]
	if sum.lastRequest != f.number {
		sum.lastRequest = f.number
		sum.requests += f.weight
	}
	sum.calls += f.weight * float64(calls)
	sum.time += f.weight * float64(time)
	sum.example.keepLonger(example{f.id, at.id, time})
	if time <= p.longest {
		return nil
	}
	p.longest = time
	return p
}

// findRepetitions finds loops and retries. It leaves the calls of the span in f.siblings, by start time.
func (f *patternFinder) findRepetitions(parent *span) {
	f.siblings = f.siblings[:0]
	for _, i := range parent.children {
		if c := &f.spans.list[i]; !f.tree.nodes[c.node].isOther {
			f.siblings = append(f.siblings, sibling{span: c, order: len(f.siblings)})
		}
	}
	for ofPath := range groupsOf(f.siblings, func(c sibling) uint64 { return uint64(c.node) }) {
		f.setShapes(ofPath)
		for calls := range groupsOf(ofPath, func(c sibling) uint64 { return c.shape }) {
			f.findLoop(calls, f.findRetries(calls))
		}
	}
	slices.SortFunc(f.siblings, func(a, b sibling) int { return cmp.Compare(a.order, b.order) })
}

// groupsOf sorts calls, and yields those that have the same key, by start time.
func groupsOf(calls []sibling, key func(sibling) uint64) iter.Seq[[]sibling] {
	slices.SortFunc(calls, func(a, b sibling) int { return cmp.Or(cmp.Compare(key(a), key(b)), cmp.Compare(a.order, b.order)) })
	return func(yield func([]sibling) bool) {
		for rest := calls; len(rest) > 0; {
			n := 1
			for n < len(rest) && key(rest[n]) == key(rest[0]) {
				n++
			}
			if !yield(rest[:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}

// findRetries records the retries among calls of one kind, and returns their number. In a loop, the call
// after a failed one may just be the next iteration. So a call is a retry only if it says so, if it has the
// same statement as the failed one, or if no earlier call has succeeded.
func (f *patternFinder) findRetries(calls []sibling) (retries int) {
	allFailed := true
	for i := 1; i < len(calls); i++ {
		last, c := &calls[i-1], &calls[i]
		allFailed = allFailed && last.failed
		if last.endsBefore(c.begin) && (c.resent || last.failed && (allFailed || c.statement != "" && c.statement == last.statement)) {
			f.record(patternKey{Retry, c.node, 0}, last.span, 1, c.begin-last.begin)
			last.repeated, c.repeated, f.backoffs[c.span] = true, true, true
			retries++
		}
	}
	return retries
}

// findLoop records a loop if enough calls of one kind ran one after the other.
func (f *patternFinder) findLoop(calls []sibling, retries int) {
	if len(calls)-retries < minLoop {
		return
	}
	var last *span
	n, time := 0, int64(0)
	free := int64(-maxTime) // when the last call has ended at the earliest
	slices.SortStableFunc(calls, func(a, b sibling) int { return cmp.Or(cmp.Compare(a.begin, b.begin), cmp.Compare(a.end, b.end)) })
	for _, c := range calls {
		switch {
		case !c.remote:
			continue
		case free <= c.latestBegin():
			free = max(free, c.begin) + c.end - c.begin
		case last.endsBefore(c.begin):
			free = c.end
		default:
			continue
		}
		last, n, time = c.span, n+1, min(time+c.end-c.begin, maxTime)
	}
	// A pool of workers also makes some calls one after the other, but most of its calls overlap.
	if n-retries < minLoop || 4*n < 3*len(calls) {
		return
	}
	for i := range calls {
		calls[i].repeated = true
	}
	if p := f.record(patternKey{Loop, last.node, calls[0].shape}, calls[0].span, n, time); p != nil {
		p.statement = shorten.Bytes(last.statement, maxText)
		p.summary = ""
		if last.borrows {
			p.summary = shorten.Bytes(summaryOf(last.statement, last.collection), maxText)
		}
	}
}

// latestBegin returns when a span may really have begun.
func (s *span) latestBegin() int64 { return s.begin + int64(derived.StartTolerance(s.start)) }

// maxNamedCalls limits the calls that a Sequential pattern lists.
const maxNamedCalls = 8

// findSequences records the remote calls of a span if they ran one after the other, and running them all at
// once would save a noticeable time. The statements of a transaction cannot.
func (f *patternFinder) findSequences(parent *span) {
	calls := slices.DeleteFunc(f.siblings, func(c sibling) bool {
		return !c.remote || float64(c.end-c.begin) < minSequential*float64(parent.end-parent.begin)
	})
	var latest *span   // the call that ends last so far
	alone := calls[:0] // never ahead of the loop
	for i, c := range calls {
		isAlone := (latest == nil || latest.endsBefore(c.begin)) && (i+1 == len(calls) || c.endsBefore(calls[i+1].begin))
		if isAlone && !c.repeated && c.begin >= parent.begin && c.endsBefore(parent.end) {
			alone = append(alone, c)
		}
		if latest == nil || c.end > latest.end {
			latest = c.span
		}
	}
	if f.noticeableSaving(alone) == 0 { // which is cheaper to tell
		return
	}
	alone = slices.DeleteFunc(alone, func(c sibling) bool { return f.spans.inTransaction(c.span) })
	saved := f.noticeableSaving(alone)
	if saved == 0 {
		return
	}
	if p := f.record(patternKey{Sequential, parent.node, 0}, parent, len(alone), saved); p != nil {
		p.calls = p.calls[:0]
		for _, c := range alone[:min(len(alone), maxNamedCalls)] {
			p.calls = append(p.calls, c.node)
		}
	}
}

// noticeableSaving returns the time that running some calls at once would save, or 0 if that is too little.
func (f *patternFinder) noticeableSaving(calls []sibling) int64 {
	var sum, longest int64
	for _, c := range calls {
		sum, longest = sum+c.end-c.begin, max(longest, c.end-c.begin)
	}
	if float64(sum-longest) < noticeable*f.duration {
		return 0
	}
	return sum - longest
}

// findGaps records the noticeable intervals of a span that none of its children covers.
func (f *patternFinder) findGaps(parent *span) {
	f.spans.idle(parent, func(length int64, next int32) {
		// If no child lies within the span, they are asynchronous or their clock is skewed.
		if length < minGap || float64(length) < noticeable*f.duration || length == parent.end-parent.begin {
			return
		}
		key := patternKey{Gap, parent.node, 0}
		if next >= 0 {
			if f.backoffs[&f.spans.list[next]] {
				return
			}
			key.detail = uint64(f.spans.list[next].node)
		}
		f.record(key, parent, 0, length)
	})
}

// shapeCache holds the shapes of statements that had to be normalised, by the hashes of their texts.
type shapeCache map[uint64]uint64

const maxCachedShapes = 4096

// of returns the shape of a statement. Double quotes enclose names or values, and a comment can have any
// text, so those statements are normalised first, which is slower.
func (c shapeCache) of(statement string) uint64 {
	if !strings.Contains(statement, `"`) && !strings.Contains(statement, "/*") {
		return shapeOf(statement)
	}
	key := xxhash.Sum64String(statement)
	shape, ok := c[key]
	if !ok {
		if len(c) == maxCachedShapes {
			clear(c)
		}
		shape = shapeOf(statements.Normalise(statement))
		c[key] = shape
	}
	return shape
}

// shapeOf hashes a statement without its quoted strings and without the words that contain digits, so that
// the iterations of a loop get one hash.
func shapeOf(statement string) uint64 {
	const prime = 1099511628211 // of FNV-1a
	var hash, beforeWord uint64
	quoted, hasDigit := false, false
	for i := range len(statement) {
		switch c := statement[i]; {
		case c == '\'':
			quoted = !quoted
		case quoted:
		case c >= '0' && c <= '9':
			hash, hasDigit = beforeWord, true
		case c|0x20 >= 'a' && c|0x20 <= 'z' || c == '-' || c >= 0x80:
			if !hasDigit {
				hash = (hash ^ uint64(c)) * prime
			}
		default:
			beforeWord, hasDigit = hash, false
		}
	}
	return hash
}
