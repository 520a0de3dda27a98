package tempoapi

import (
	"fmt"

	"github.com/clewtrace/clew/querier/traceql"
)

// sentSeries holds the series that were streamed in partial results. Clients such as Grafana keep them, so
// the final result must include them even if the series limit would drop them.
type sentSeries map[string]*traceql.Series

func (t sentSeries) add(series []traceql.Series) {
	for i := range series {
		t[labelsOf(&series[i])] = &series[i]
	}
}

// missing returns the streamed series that are not in from, in any order. Their points are correct, but
// may be incomplete.
func (t sentSeries) missing(from []traceql.Series) (out []traceql.Series) {
	if len(t) == 0 {
		return nil
	}
	there := make(map[string]bool, len(from))
	for i := range from {
		there[labelsOf(&from[i])] = true
	}
	for labels, s := range t {
		if !there[labels] {
			out = append(out, *s)
		}
	}
	return out
}

func labelsOf(s *traceql.Series) string { return fmt.Sprintf("%#v", s.Labels) }
