package statements

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"strings"

	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
)

// level selects the spans whose IDs end with so many zero bits, which is one in 2^level. Span IDs are random
// and independent of the trace IDs that samplers decide by. Each level is a subset of the one before, so a
// sample can be halved while it is being read.
type level uint8

// maxLevel is reached only if span IDs are not random.
const maxLevel level = 40

func levelFor(spans float64, most int) (l level) {
	for l < maxLevel && spans/l.oneIn() > float64(most) {
		l++
	}
	return l
}

func (l level) oneIn() float64 { return math.Exp2(float64(l)) }

// reported returns oneIn, or 0 if nothing is left out.
func (l level) reported() float64 {
	if l == 0 {
		return 0
	}
	return l.oneIn()
}

func (l level) has(id trace.SpanID) bool {
	return bits.TrailingZeros64(binary.BigEndian.Uint64(id[:])) >= int(l)
}

// condition returns the TraceQL condition that a field with a span ID is in the sample.
func (l level) condition(field string) string {
	if l == 0 {
		return field + ` != ""`
	}
	zeros := int(l / 4)
	return fmt.Sprintf(`%s =~ ".{%d}%s%s"`, field, 15-zeros, [...]string{".", "[02468ace]", "[048c]", "[08]"}[l%4], strings.Repeat("0", zeros))
}

// sample selects the calls to read. A uniform sample would miss the rare slow statements that make up much
// of the total time, so the slowest calls and the failed ones are all read. Each other call in the sample
// counts for oneIn calls.
type sample struct {
	level
	slow   uint64 // the duration from which all calls are read; 0 if there is none
	failed bool   // all failed calls are read
}

const (
	// searchedSpans is how many spans of all services a search for calls looks at in a long period. The time of a
	// request then no longer grows with its time range.
	searchedSpans = 6_000_000
	// Such a search misses some of the slowest calls. That is worth it only if the period has longPeriod times as many
	// spans, and if it saves a factor of minRowGroupSaving.
	longPeriod, minRowGroupSaving = 8, 4
)

// planSample chooses a sample from the rollups of the node's edges. It also sets f.rowGroups.
func (f *finder) planSample() (s sample) {
	var calls, errors float64
	var durations rollups.Histogram
	for i := range f.Edges {
		if e := &f.Edges[i]; e.Server == f.Node || e.Client == f.Node {
			p := e.Total()
			stored, failed := p.Stored()
			calls, errors = calls+stored, errors+failed
			durations.Add(&p.Durations)
		}
	}
	most, spans := float64(f.MaxSpans), f.Spans
	if !f.Before.isEmpty() {
		now := f.elapsed(f.Current)
		spans *= now / (now + f.elapsed(f.Before))
	}
	// The row groups that are read must still hold enough calls to fill the sample.
	length := spans / float64(cmp.Or(f.searchedSpans, searchedSpans))
	if oneIn := min(length, calls/most); length >= longPeriod && oneIn >= minRowGroupSaving {
		f.rowGroups.filter, f.rowGroups.oneIn = &traceql.TraceFilter{MaxHash: math.MaxUint64, MaxSpans: int64(spans / oneIn)}, oneIn
		calls, errors = calls/oneIn, errors/oneIn
	}
	if calls <= most {
		return s
	}
	// The margin keeps a common duration, such as a timeout, from being on both sides of the threshold.
	return sample{levelFor(calls, f.MaxSpans*5/8), uint64(durations.Quantile(1-most/4/calls)*1.03e9) + 1, errors <= most/8}
}

func (s sample) isCertain(c *call) bool {
	return s.slow > 0 && c.duration >= s.slow || s.failed && c.failed
}

func (s sample) has(c *call) bool { return s.isCertain(c) || s.level.has(c.span) }

// weight returns how many calls a call of the sample stands for.
func (s sample) weight(c *call) float64 {
	if s.isCertain(c) {
		return c.weight
	}
	return c.weight * s.oneIn()
}

// narrow adds the sample to a condition.
func (s sample) narrow(where string) string {
	if s.level == 0 {
		return where
	}
	terms := []string{s.condition("span:id")}
	if s.slow > 0 {
		terms = append(terms, fmt.Sprintf("duration >= %dns", s.slow))
	}
	if s.failed {
		terms = append(terms, "status = error")
	}
	return where + " && (" + strings.Join(terms, " || ") + ")"
}

// shrink returns a subset of the sample, given the calls that it has selected so far.
func (s sample) shrink(calls []call) sample {
	certain := 0
	for i := range calls {
		if s.isCertain(&calls[i]) {
			certain++
		}
	}
	if certain > len(calls)/2 {
		return sample{level: s.level}
	}
	s.level++
	return s
}
