package traceqltest

import (
	"fmt"
	"math"

	"github.com/clewtrace/clew/querier/traceql"
)

// progressPoints merges the partial answers of a streaming metrics query as Grafana does: it keeps every
// series, and the latest value of each point.
type progressPoints map[string]map[int64]float64

func (t progressPoints) add(a *traceql.MetricsAnswer) {
	for i := range a.Series {
		s := &a.Series[i]
		labels := fmt.Sprintf("%#v", s.Labels)
		if t[labels] == nil {
			t[labels] = map[int64]float64{}
		}
		for _, p := range s.Points {
			t[labels][p.Time] = p.Value
		}
	}
}

// wrong describes a series or point of the partial answers that the final answer lacks or contradicts. It
// returns "" if there is none.
func (t progressPoints) wrong(last *traceql.MetricsAnswer) string {
	whole := progressPoints{}
	whole.add(last)
	for labels, points := range t {
		if whole[labels] == nil {
			return "the final answer lacks a series of a partial answer: " + labels
		}
		for time, v := range points {
			if is, ok := whole[labels][time]; !ok || math.Float64bits(is) != math.Float64bits(v) {
				return fmt.Sprintf("a partial answer had %v at %d, and the final answer has %v (present: %v): %s", v, time, is, ok, labels)
			}
		}
	}
	return ""
}
