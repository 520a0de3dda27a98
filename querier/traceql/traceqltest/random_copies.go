package traceqltest

import (
	"math/rand/v2"
	"slices"
	"time"
)

// WithCopies returns a set in which some spans are sent again with other contents and ends. The copies are in any
// push, or in one of their own.
func WithCopies(rng *rand.Rand, set Set) Set {
	out := append(slices.Clone(set), nil)
	for _, s := range slices.Concat(set...) {
		for range pick(rng, 0, 0, 0, 0, 0, 1, 1, 2) {
			to := rng.IntN(len(out))
			out[to] = append(slices.Clip(out[to]), s.randomCopy(rng))
		}
	}
	return slices.DeleteFunc(out, func(push []*Span) bool { return len(push) == 0 })
}

func (s *Span) randomCopy(rng *rand.Rand) *Span {
	c := *s
	c.End = pick(rng, s.End, s.End, 0, s.Start+uint64(rng.IntN(7))*uint64(time.Millisecond))
	c.Name, c.Attributes = pick(rng, s.Name, "", "get", "put"), randomAttributes(rng, 4)
	if oneIn(rng, 2) {
		c.Status, c.Message, c.TraceState = rng.IntN(3), "", pick(rng, traceStates...)
	}
	if oneIn(rng, 2) {
		c.Events, c.Links = []Item{{Name: "e1", Attributes: randomAttributes(rng, 3)}}, nil
	}
	if oneIn(rng, 3) { // through another collector
		c.Resource = append(slices.Clone(s.Resource), Attribute{"c", randomValue(rng)})
	}
	return &c
}

// sameSpan is what the copies of a span agree in, apart from their service.
type sameSpan struct {
	trace [16]byte
	id    [8]byte
	start uint64
	kind  int
}

// keepApart moves the starts of spans that would be copies of others.
func keepApart(all []*Span) {
	seen := map[sameSpan]bool{}
	for _, s := range all {
		for seen[sameSpan{s.Trace, s.ID, s.Start, s.Kind}] {
			s.Start++
		}
		seen[sameSpan{s.Trace, s.ID, s.Start, s.Kind}] = true
	}
}
