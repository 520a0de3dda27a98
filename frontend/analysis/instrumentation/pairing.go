package instrumentation

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"

	"github.com/clewtrace/clew/storage/trace"
)

const (
	// skew is how far the clocks of a caller and a callee may differ, in nanoseconds.
	skew = int64(5 * time.Millisecond)
	// minPairs is the least evidence for a notice.
	minPairs = 5
	// maxCandidates limits the roots that are tried for one call. The right one is among the first to start.
	maxCandidates = 200
	// testedCalls is how many calls of a route are tested against chance, each at 2·shifts other times.
	testedCalls, shifts = 200, 4
	// nearlyAll is the share of the calls, and of the roots, that must have a partner if timing does not decide.
	nearlyAll = 0.9
)

// side is a CLIENT or SERVER span whose other side may be in another trace.
type side struct {
	trace         trace.ID
	span          trace.SpanID
	service, name string
	instance      string // if its fields were selected
	start, end    int64
	request
	// paired is set for a root that has a call, and rival for a call that gets no notice.
	paired, rival bool
}

func (s *side) duration() int64 { return s.end - s.start }

func (s *side) example() Example { return exampleOf(s.trace, s.span, s.service, s.name) }

// pair is a call with the root that seems to have answered it. gap is how far their starts and their ends are apart.
type pair struct {
	call, root *side
	gap        int64
}

// destination is where a service sends calls.
type destination struct{ caller, peer, host, port string }

func destinationOf(call *side) destination {
	return destination{call.service, call.peer, call.host, call.port}
}

// operation is the name of some roots.
type operation struct{ service, name string }

// pairing holds the roots, sorted by start.
type pairing struct {
	roots []*side
	// unpaired counts the roots without a call.
	unpaired map[operation]int
}

func newPairing(roots []*side) *pairing {
	slices.SortStableFunc(roots, func(a, b *side) int { return cmp.Compare(a.start, b.start) })
	return &pairing{roots, map[operation]int{}}
}

// mayPair reports whether enough calls for a notice have a root that fits.
func mayPair(calls, roots []*side) bool {
	p, fitting := newPairing(roots), 0
	for _, call := range calls {
		if p.closest(call, 0, func(*side) bool { return true }).root != nil {
			fitting++
		}
	}
	return fitting >= minPairs
}

// brokenCalls returns the calls that a root has answered. Any long call contains roots of a busy service by chance, so
// it judges the calls to one destination together, and keeps their pairs only if chance cannot explain them.
func brokenCalls(calls, roots []*side) (broken []pair) {
	p := newPairing(roots)
	type route struct {
		destination
		callee string
	}
	sent, routes := map[destination][]*side{}, map[route][]pair{}
	for _, call := range calls {
		sent[destinationOf(call)] = append(sent[destinationOf(call)], call)
	}
	for _, found := range p.match(calls) {
		r := route{destinationOf(found.call), found.root.service}
		routes[r] = append(routes[r], found)
	}
	for r, pairs := range routes {
		all := sent[r.destination]
		if len(pairs) >= minPairs && (p.isOneToOne(all, pairs) || p.beatsChance(all, r.callee)) {
			broken = append(broken, pairs...)
		}
	}
	return broken
}

// match gives each root to at most one call. Short calls choose first, because they have the least choice. Of nested
// CLIENT spans, the inner one therefore gets the root.
func (p *pairing) match(calls []*side) (pairs []pair) {
	slices.SortStableFunc(calls, func(a, b *side) int { return cmp.Compare(a.duration(), b.duration()) })
	for _, call := range calls {
		found := p.closest(call, 0, func(root *side) bool { return !root.paired })
		if found.root != nil {
			found.root.paired = true
			pairs = append(pairs, found)
		}
	}
	for _, root := range p.roots {
		if !root.paired {
			p.unpaired[operation{root.service, root.name}]++
		}
	}
	return pairs
}

// closest returns the accepted root that fits best into a call, if that is moved by some time. If none fits, the
// pair has no root and the largest gap.
func (p *pairing) closest(call *side, moved int64, accept func(root *side) bool) pair {
	start, end := call.start+moved, call.end+moved
	first := sort.Search(len(p.roots), func(i int) bool { return p.roots[i].start >= start-skew })
	best := pair{call: call, gap: math.MaxInt64}
	for _, root := range p.roots[first:min(first+maxCandidates, len(p.roots))] {
		if root.start > end+skew {
			break
		}
		gap := distance(root.start, start) + distance(root.end, end)
		fits := root.end <= end+skew && gap < best.gap && root.trace != call.trace
		if fits && accept(root) && call.mayBe(root.service, &root.request) {
			best.root, best.gap = root, gap
		}
	}
	return best
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

// isOneToOne reports whether the calls name the callee, and are as many as its roots. That decides for short calls
// in quick succession, whose timing says little.
func (p *pairing) isOneToOne(calls []*side, pairs []pair) bool {
	seen, roots := map[operation]bool{}, len(pairs)
	for _, found := range pairs {
		if !found.call.addresses(found.root.service, &found.root.request) {
			return false
		}
		if o := (operation{found.root.service, found.root.name}); !seen[o] {
			seen[o] = true
			roots += p.unpaired[o]
		}
	}
	return float64(len(pairs)) >= nearlyAll*float64(max(len(calls), roots))
}

// beatsChance reports whether the roots of a service fit into the calls better than into the same calls a little
// earlier or later. If they are unrelated, the true time is the best of the nine in one case of nine. It must be in
// two of three.
func (p *pairing) beatsChance(calls []*side, callee string) bool {
	ofCallee := func(root *side) bool { return root.service == callee }
	var wins, losses int
	stride := (len(calls) + testedCalls - 1) / testedCalls
	for i := 0; i < len(calls); i += stride {
		call := calls[i]
		// The factor keeps the other times out of step with calls that follow each other at once.
		step := int64(1.37 * float64(call.end-call.start+2*skew))
		byChance := int64(math.MaxInt64)
		for k := int64(1); k <= shifts; k++ {
			byChance = min(byChance, p.closest(call, k*step, ofCallee).gap, p.closest(call, -k*step, ofCallee).gap)
		}
		switch {
		case p.closest(call, 0, ofCallee).gap < byChance:
			wins++
		case byChance < math.MaxInt64:
			losses++
		}
	}
	return wins >= minPairs && wins >= 2*losses
}
