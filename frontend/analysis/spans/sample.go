package spans

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"strings"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

// ByHash returns the sample that has a share of all traces: those with the smallest traceql.SampleHash. The hash
// depends on neither the time nor the content of a trace, so the sample is uniform, and the same each time.
//
// If among is above 0, a search of a long time range looks at only about so many spans, in a random sample of the
// row groups. See traceql.TraceFilter.MaxSpans.
func ByHash(share float64, among int64) *traceql.TraceFilter {
	f := &traceql.TraceFilter{MaxHash: math.MaxUint64, MaxSpans: among}
	if share < 1 {
		f.MaxHash = uint64(share * (1 << 64))
	}
	return f
}

// ShareOf returns the probability that a trace has at most a hash.
func ShareOf(maxHash uint64) float64 { return (float64(maxHash) + 1) / (1 << 64) }

// ByID returns the sample that has the listed traces. It sorts ids, which must not be empty.
func ByID(ids []trace.ID) *traceql.TraceFilter {
	slices.SortFunc(ids, func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
	return &traceql.TraceFilter{IDs: ids, MaxHash: math.MaxUint64}
}

// Level selects the spans whose IDs end with so many zero bits, which is one in 2^Level. Span IDs are random
// and independent of the trace IDs that samplers decide by. Each level is a subset of the one before, so a
// sample can be halved while it is being read.
type Level uint8

// MaxLevel is reached only if span IDs are not random.
const MaxLevel Level = 40

// LevelFor returns the lowest level that leaves at most so many of some spans.
func LevelFor(spans float64, most int) (l Level) {
	for l < MaxLevel && spans/l.OneIn() > float64(most) {
		l++
	}
	return l
}

// OneIn returns how many spans each one of the sample stands for.
func (l Level) OneIn() float64 { return math.Exp2(float64(l)) }

// Reported returns OneIn, or 0 if nothing is left out.
func (l Level) Reported() float64 {
	if l == 0 {
		return 0
	}
	return l.OneIn()
}

// Has reports whether a span is in the sample.
func (l Level) Has(id trace.SpanID) bool {
	return bits.TrailingZeros64(binary.BigEndian.Uint64(id[:])) >= int(l)
}

// Condition returns the TraceQL condition that a field with a span ID is in the sample.
func (l Level) Condition(field string) string {
	if l == 0 {
		return field + ` != ""`
	}
	zeros := int(l / 4)
	return fmt.Sprintf(`%s =~ ".{%d}%s%s"`, field, 15-zeros, [...]string{".", "[02468ace]", "[048c]", "[08]"}[l%4], strings.Repeat("0", zeros))
}
