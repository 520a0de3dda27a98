package incidents

import (
	"cmp"
	"context"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/incidents/findings"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// findWithinRange is findings.Find with requests that keep to the range limit of a tenant's metrics queries.
func (k *Keeper) findWithinRange(ctx context.Context, source spans.Counter, id tenant.ID, r findings.Request) (*findings.Answer, error) {
	most := cmp.Or(k.o.Limits(id).Query.MaxMetricsRange, k.o.MaxMetricsRange)
	return findings.Find(ctx, inPieces{source, uint32(most / time.Minute)}, id, r)
}

// inPieces cuts the requests that read the attributes of spans into pieces of at most some minutes, unless that is 0.
// The detection limits how many spans they read in all.
type inPieces struct {
	spans.Counter
	minutes uint32
}

func (s inPieces) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if len(r.Attributes) == 0 || s.minutes < r.Step || uint32(r.To-r.From) <= s.minutes {
		return s.Counter.Rollups(ctx, id, r)
	}
	all, places, length := &rollups.Answer{}, map[rollups.Key]int{}, rollups.Minute(s.minutes/r.Step*r.Step)
	for from := r.From; from < r.To; from += length {
		piece := *r
		piece.From, piece.To = from, min(from+length, r.To)
		a, err := s.Counter.Rollups(ctx, id, &piece)
		if err != nil {
			return nil, err
		}
		all.Completeness = storage.MergeCompleteness(&all.Completeness, &a.Completeness)
		for _, series := range a.Series {
			at, known := places[series.Key]
			if !known {
				at = len(all.Series)
				places[series.Key], all.Series = at, append(all.Series, rollups.Series{Key: series.Key})
			}
			all.Series[at].Points = append(all.Series[at].Points, series.Points...)
		}
	}
	return all, nil
}
