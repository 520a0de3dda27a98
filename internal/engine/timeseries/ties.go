package timeseries

import (
	"cmp"
	"math"
	"strings"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
)

// tieLabel is a label in the form in which Tempo compares it to break ties. Tempo compares labels as they
// appear in answers, where durations, statuses and kinds are strings.
type tieLabel struct {
	text, name string
	kind       int    // 0 to 4: none, integer, float, string, boolean
	bits       uint64 // the value, unless it is a string
}

func tieLabelOf(l *traceql.Attribute) tieLabel {
	out := tieLabel{name: l.Name, kind: 3}
	switch v := &l.Value; v.Type {
	case traceql.Int:
		out.kind, out.bits = 1, uint64(v.N)
	case traceql.Float:
		out.kind, out.bits = 2, math.Float64bits(v.F)
	case traceql.Bool:
		out.kind, out.bits = 4, uint64(v.N)
	case traceql.Array:
		out.kind = 0
	case traceql.String:
		out.text = v.S
	case traceql.Duration:
		out.text = time.Duration(v.N).String()
	default:
		out.text = v.String()
	}
	return out
}

// compareForTies returns the order in which topk() prefers series whose values are equal. Label by label, it orders
// by string and name, ascending, and then by type and number, descending.
func compareForTies(a, b []traceql.Attribute) int {
	for i := range min(len(a), len(b)) {
		x := tieLabelOf(&a[i])
		y := tieLabelOf(&b[i])
		if c := strings.Compare(x.text, y.text); c != 0 {
			return c
		}
		if c := cmp.Or(strings.Compare(x.name, y.name), cmp.Compare(y.kind, x.kind), cmp.Compare(y.bits, x.bits)); c != 0 {
			return c
		}
	}
	return cmp.Or(cmp.Compare(len(a), len(b)), CompareLabels(a, b))
}
