package loadgen

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strings"
	"unicode/utf8"
)

// Sampling configures consistent probability sampling, as OpenTelemetry specifies it in "TraceState:
// Probability Sampling". A trace is kept if the last 56 bits of its ID are at least a threshold. The kept
// spans equal those of the unsampled traffic, apart from the record of their probability.
type Sampling struct {
	// Share is the probability that a trace is kept, from MinSampleShare to 1. 0 disables sampling.
	Share float64
	// ErrorShare, from Share to 1, replaces Share for traces that have a failed span. 0 means Share. As in
	// a tail sampler, the decision is final: errors after a trace's pause do not change it.
	ErrorShare float64
	// As is how spans record their probability.
	As SampleForm
	// Attribute is the key for AsProbability and AsOneInN.
	Attribute string
}

// SampleForm is a way to record a span's sampling probability.
type SampleForm uint8

// The forms, with their values for a probability of 0.25.
const (
	AsTraceState  SampleForm = iota // ot=th:c
	AsProbability                   // a double attribute, 0.25
	AsOneInN                        // an int attribute, 4
)

// Limits of Sampling. Dropped traces are generated too, so a smaller share would make Next block for many
// seconds.
const (
	MinSampleShare     = 0.001
	MaxSampleAttribute = 256 // bytes
)

// OneInN returns the whole number N that is nearest to 1/share, and whether share is 1/N. It tolerates a
// difference of 0.2 %, so that three digits are enough: 0.333 is one in 3.
func OneInN(share float64) (n int64, ok bool) {
	whole := math.Round(1 / share)
	return int64(whole), math.Abs(whole*share-1) <= 0.002+1e-9
}

func (s *Sampling) validate() error {
	if *s == (Sampling{}) {
		return nil
	}
	errorShare := cmp.Or(s.ErrorShare, s.Share)
	_, whole := OneInN(s.Share)
	_, errorsWhole := OneInN(errorShare)
	switch {
	case !within(s.Share, MinSampleShare, 1):
		return fmt.Errorf("the share of sampled traces must lie in [%v, 1]", MinSampleShare)
	case !within(errorShare, s.Share, 1):
		return fmt.Errorf("the share of sampled traces with errors must lie in [%v, 1]", s.Share)
	case s.As > AsOneInN:
		return errors.New("unknown form of the sampling probability")
	case (s.As == AsTraceState) != (s.Attribute == ""):
		return errors.New("the sampling probability must be recorded either in the trace state or in a named attribute")
	case len(s.Attribute) > MaxSampleAttribute || !utf8.ValidString(s.Attribute):
		return fmt.Errorf("the key of the sampling attribute must be UTF-8 of at most %d bytes", MaxSampleAttribute)
	case s.As == AsOneInN && (!whole || !errorsWhole):
		return errors.New("for one-in-N, the shares of sampled traces must be 1/N for a whole number N")
	}
	return nil
}

// Tally counts sampled traffic in three ways. Errors are spans with the status error.
type Tally struct {
	// Spans and Errors count the spans that were kept.
	Spans, Errors int64
	// WeightedSpans and WeightedErrors add up the weights that those spans record. They estimate the true
	// counts.
	WeightedSpans, WeightedErrors float64
	// TrueSpans and TrueErrors count the spans before sampling.
	TrueSpans, TrueErrors int64
}

// Add adds o to t.
func (t *Tally) Add(o Tally) {
	t.Spans += o.Spans
	t.Errors += o.Errors
	t.WeightedSpans += o.WeightedSpans
	t.WeightedErrors += o.WeightedErrors
	t.TrueSpans += o.TrueSpans
	t.TrueErrors += o.TrueErrors
}

// Sampled returns the counts so far. They are zero without Config.Sampling.
func (g *Generator) Sampled() Tally {
	if g.sampler == nil {
		return Tally{}
	}
	return g.sampler.total
}

// randomnessRange is the number of values that the last 56 bits of a trace ID can have.
const randomnessRange = 1 << 56

// thresholdOf returns the rejection threshold for a probability. Like the Collector's probabilistic sampler
// by default, it rounds to four hexadecimal digits, not counting leading digits f or 0.
func thresholdOf(share float64) uint64 {
	exact := randomnessRange - uint64(math.Round(share*randomnessRange))
	unit := uint64(randomnessRange >> 16)
	for rest := min(share, 1-share); rest < 1.0/16 && unit > 1; rest *= 16 {
		unit >>= 4
	}
	return (exact + unit/2) / unit * unit
}

// A sampleClass is the traces that are sampled with one probability.
type sampleClass struct {
	threshold uint64
	weight    float64 // as a reader derives it from the span
	// The encoded fields that record the probability. One of them is empty.
	traceState, attribute []byte
}

func newSampleClass(s Sampling, share float64) sampleClass {
	c := sampleClass{threshold: thresholdOf(share)}
	switch s.As {
	case AsTraceState:
		digits := strings.TrimRight(fmt.Sprintf("%014x", c.threshold), "0")
		c.traceState = appendText(nil, tagTraceState, "ot=th:"+cmp.Or(digits, "0"))
		c.weight = randomnessRange / float64(randomnessRange-c.threshold)
	case AsProbability:
		c.attribute = appendDouble(nil, tagAttribute, keyPart(s.Attribute), share)
		c.weight = 1 / share
	case AsOneInN:
		n, _ := OneInN(share)
		c.attribute = appendInt(nil, tagAttribute, keyPart(s.Attribute), n)
		c.threshold, c.weight = thresholdOf(1/float64(n)), float64(n)
	}
	return c
}

// sampler holds the spans of the current trace until it is known whether any of them has failed.
type sampler struct {
	normal, failed sampleClass
	total          Tally

	// unsampled batches all spans as if there were no sampling. Batching reads the clock, and with
	// Config.Daily each reading affects later timestamps and durations. They must not depend on sampling.
	unsampled batcher

	before  Stats // before the current trace
	held    []heldSpan
	encoded []byte // the held spans, one after the other
	seen    []Span // parallel to held, with Config.Watch
}

type heldSpan struct {
	op            *operation
	pod           *pod
	due           uint64 // of a late span
	failed        bool
	size          int
	attributesEnd int // offset in the span
}

func newSampler(s Sampling) *sampler {
	return &sampler{
		normal: newSampleClass(s, s.Share), failed: newSampleClass(s, cmp.Or(s.ErrorShare, s.Share)),
		unsampled: batcher{dry: true},
	}
}

// beginSample is called before a trace is generated or resumed.
func (g *Generator) beginSample() {
	if g.sampler != nil {
		g.sampler.before = g.stats
	}
}

// hold keeps a copy of a span, and of g.seen, until endSample.
func (g *Generator) hold(h heldSpan, span []byte) {
	s := g.sampler
	h.size = len(span)
	s.held, s.encoded = append(s.held, h), append(s.encoded, span...)
	if g.cfg.Watch != nil {
		s.seen = append(s.seen, g.seen)
	}
	g.submit(&s.unsampled, h.pod, h.op.scope, nil, h.due, Tally{})
}

// endSample sends or drops the spans since beginSample.
func (g *Generator) endSample() {
	s := g.sampler
	if s == nil {
		return
	}
	if !g.flow.resumed {
		g.flow.kept = s.decide(g.flow.id, g.stats.Errors > s.before.Errors)
	}
	if g.flow.kept != nil {
		g.sendHeld(g.flow.kept)
	} else {
		g.dropHeld()
	}
	s.held, s.encoded, s.seen = s.held[:0], s.encoded[:0], s.seen[:0]
}

// decide returns the class of a trace, or nil if the trace is dropped.
func (s *sampler) decide(id [16]byte, failed bool) *sampleClass {
	c := &s.normal
	if failed {
		c = &s.failed
	}
	if binary.BigEndian.Uint64(id[8:])%randomnessRange < c.threshold {
		return nil
	}
	return c
}

// idsEnd is the offset in an encoded span after the trace ID and the span ID, where the trace state belongs.
const idsEnd = 2 + 16 + 2 + 8

func (g *Generator) sendHeld(c *sampleClass) {
	s := g.sampler
	rest := s.encoded
	for i, h := range s.held {
		b := append(g.span[:0], rest[:idsEnd]...)
		b = append(b, c.traceState...)
		b = append(b, rest[idsEnd:h.attributesEnd]...)
		b = append(b, c.attribute...)
		b = append(b, rest[h.attributesEnd:h.size]...)
		g.span, rest = b, rest[h.size:]

		t := Tally{Spans: 1, WeightedSpans: c.weight, TrueSpans: 1}
		if h.failed {
			t.Errors, t.WeightedErrors, t.TrueErrors = 1, c.weight, 1
		}
		s.total.Add(t)
		if g.cfg.Watch != nil {
			s.seen[i].Weight = c.weight
			g.cfg.Watch(&s.seen[i])
		}
		g.submit(&g.out, h.pod, h.op.scope, b, h.due, t)
	}
}

// dropHeld removes the held spans from all counts but the true ones. No request has been made since
// beginSample, so the earlier Stats lack nothing else.
func (g *Generator) dropHeld() {
	s := g.sampler
	g.stats = s.before
	for _, h := range s.held {
		t := Tally{TrueSpans: 1}
		g.counts[h.op.index]--
		if h.failed {
			t.TrueErrors = 1
			g.errors[h.op.index]--
		}
		s.total.Add(t)
		g.out.nodes[h.pod.node].sampled.Add(t)
	}
}
