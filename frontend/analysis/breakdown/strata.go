package breakdown

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math"
	"slices"
)

const (
	// byTime is the part of the traces that is drawn in proportion to their duration, which makes shares of the time
	// accurate. The rest is drawn in proportion to their requests, which makes counts of calls accurate.
	byTime = 0.7
	// failedBoost is how many times more often a trace with a failed request is drawn.
	failedBoost = 2
	// ofPeriod is the least number of traces that the first round draws from each period of a kind with several.
	ofPeriod = 24
)

// traceKind is what the traces of a stratum have in common, apart from their period.
type traceKind struct {
	// time, weight and spans are logarithms.
	time, weight, spans int
	// failure is 2 if a request has failed, and 1 if only another span has.
	failure int
	// idBits tells apart the usual generators of IDs.
	idBits int
}

// stratum is a set of similar traces. Each is in every draw, with the weight of all of its requests.
type stratum struct {
	// traces are in the order in which they are drawn.
	traces []*listedTrace
	// share is its part of a draw.
	share float64
}

func (t *listedTrace) kind() traceKind {
	weight, time := t.totals()
	k := traceKind{time: math.Ilogb(time), weight: math.Ilogb(weight) / 2, spans: math.Ilogb(float64(t.spans))}
	_, k.idBits = t.leadingBits()
	if slices.ContainsFunc(t.requests, func(r request) bool { return r.failed }) {
		k.failure = 2
	} else if t.hasErrors {
		k.failure = 1
	}
	return k
}

// stratify divides traces by duration, weight, size, failure, width of ID and period, for draws of at least so many.
func stratify(traces []listedTrace, least float64) (strata []stratum) {
	kinds := map[traceKind][]*listedTrace{}
	for _, t := range rank(traces) {
		k := t.kind()
		kinds[k] = append(kinds[k], t)
	}
	allWeight, allTime := totalsOf(traces)
	for _, k := range slices.SortedFunc(maps.Keys(kinds), func(a, b traceKind) int {
		return cmp.Or(cmp.Compare(a.time, b.time), cmp.Compare(a.weight, b.weight), cmp.Compare(a.spans, b.spans),
			cmp.Compare(a.failure, b.failure), cmp.Compare(a.idBits, b.idBits))
	}) {
		list := kinds[k]
		makeUniform(list)
		share := 0.0
		for _, t := range list {
			weight, time := t.totals()
			share += byTime*ratio(time, allTime) + (1-byTime)*weight/allWeight
		}
		if k.failure == 2 {
			share *= failedBoost
		}
		periods := 1 // a power of 2, so that it seldom changes when the time range moves
		for float64(2*periods*ofPeriod) <= min(share*least, float64(len(list))) {
			periods *= 2
		}
		slices.SortFunc(list, func(a, b *listedTrace) int { return cmp.Or(cmp.Compare(a.start, b.start), cmp.Compare(a.hash, b.hash)) })
		for n := range periods {
			part := list[n*len(list)/periods : (n+1)*len(list)/periods]
			slices.SortFunc(part, func(a, b *listedTrace) int { return cmp.Compare(a.rank, b.rank) })
			strata = append(strata, stratum{part, share / float64(periods)})
		}
	}
	return strata
}

// draw returns about so many traces, with weights that make up for the others. A larger draw contains a smaller one.
func draw(strata []stratum, traces float64) (drawn []listedTrace) {
	for _, s := range strata {
		n := int(min(math.Floor(s.share*traces)+1, float64(len(s.traces))))
		var all, own float64
		for i, t := range s.traces {
			weight, _ := t.totals()
			all += weight
			if i < n {
				own += weight
			}
		}
		of := newStratumDraw(n, len(s.traces))
		for _, t := range s.traces[:n] {
			drawn = append(drawn, *t)
			drawn[len(drawn)-1].oneIn *= all / own
			drawn[len(drawn)-1].stratum = of
		}
	}
	return drawn
}

// A run of crowd IDs is not random if it is crowdDensity times as dense as the mean. Random IDs do that less than
// once in a million.
const (
	crowd        = 8
	crowdDensity = 20
)

// rank sets the order in which traces are drawn, and returns pointers to them.
//
// Blocks are sorted by trace ID. The traces in a range of random IDs are therefore a random sample that lies in a few
// adjacent pages of each block, and that stays the same when blocks are merged or the time range moves. IDs that begin
// with a time, a host or a counter lie close together. A range of those would be biased, so a hash orders them.
func rank(listed []listedTrace) []*listedTrace {
	traces := pointersTo(listed)
	for _, t := range traces {
		leading, _ := t.leadingBits()
		// The range begins in the middle, far from counters and Unix times, in case too few of them make a crowd.
		t.rank = leading + 1<<63
	}
	slices.SortFunc(traces, func(a, b *listedTrace) int { return cmp.Compare(a.rank, b.rank) })
	narrow := math.MaxUint64 / crowdDensity / uint64(max(len(traces), 1)) * crowd
	crowdEnd := 0
	for i := range traces {
		if i+crowd <= len(traces) && traces[i+crowd-1].rank-traces[i].rank < narrow {
			crowdEnd = i + crowd
		}
		if i < crowdEnd {
			traces[i].rankByHash()
		}
	}
	makeUniform(traces)
	return traces
}

// leadingBits returns the first bits of the ID that may be random, and its width. Many generators of 64 bits leave
// the sign bit clear.
func (t *listedTrace) leadingBits() (leading uint64, width int) {
	if high := binary.BigEndian.Uint64(t.id[:]); high != 0 {
		return high, 128
	}
	return binary.BigEndian.Uint64(t.id[8:]) << 1, 64
}

// rankByHash skips the leading bits of the hash, which have decided whether the trace is listed.
func (t *listedTrace) rankByHash() { t.rank = t.hash << 32 }

// maxDeviation is the critical value of the Kolmogorov-Smirnov test that random IDs exceed once in 100,000 times.
const maxDeviation = 2.45

// makeUniform ranks traces by hash if their ranks are not uniform. Some generator then uses only a part of all IDs, and
// a range would have too many or too few of its traces.
func makeUniform(traces []*listedTrace) {
	var counts [256]float64
	for _, t := range traces {
		counts[t.rank>>56]++
	}
	all := float64(len(traces))
	var excess, worst float64
	for _, n := range counts {
		excess += n - all/float64(len(counts))
		worst = max(worst, math.Abs(excess))
	}
	if worst > maxDeviation*math.Sqrt(all) {
		for _, t := range traces {
			t.rankByHash()
		}
	}
}
