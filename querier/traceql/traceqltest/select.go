package traceqltest

import (
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/trace"
)

// Selected reports which spans of a trace a pipeline selects, together with the given numbers of levels of
// their ancestors and descendants. A negative number means all levels. The result is indexed like
// trace.Trace.Spans.
func (d *Data) Selected(id trace.ID, p *traceql.Pipeline, ancestors, descendants int) []bool {
	t := d.traces[slices.IndexFunc(d.traces, func(t *tree) bool { return t.summary.ID == id })]
	stages := slices.DeleteFunc(slices.Clone(p.Stages), func(s traceql.Stage) bool { _, ok := s.(*traceql.OrderBy); return ok })
	out := make([]bool, len(t.spans))
	for _, chosen := range union(run(stages, []spanset{{spans: t.spans}})) {
		for _, s := range t.spans {
			up, down := levels(chosen, s), levels(s, chosen)
			if up >= 0 && (ancestors < 0 || up <= ancestors) || down >= 0 && (descendants < 0 || down <= descendants) {
				out[s.place] = true
			}
		}
	}
	return out
}

// levels returns how many levels to is above from, or -1 if it is neither from nor an ancestor of from.
func levels(from, to *span) int {
	for n := 0; from != nil; n++ {
		if from == to {
			return n
		}
		from = from.parent
	}
	return -1
}
