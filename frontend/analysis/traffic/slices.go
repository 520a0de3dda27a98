package traffic

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// sliceBytes is the target size of one answer, and usualPointBytes that of a busy point with a fine
	// histogram.
	sliceBytes, usualPointBytes = 32 << 20, 3 << 10
	// maxGrowth limits how much longer a slice is than the previous one, whose steps may have been quiet.
	maxGrowth = 8
)

// EachSlice answers a request in slices of whole steps, newest first, so that the fine histograms of many
// series are never in memory together. series is a guess at the number of series, and sets the length of
// the first slice. If a slice exceeds a limit of the query, EachSlice tries a shorter one.
func EachSlice(ctx context.Context, source rollups.Source, id tenant.ID, r *rollups.Request, series int, yield func(*rollups.Answer)) error {
	steps, growth := sliceBytes/usualPointBytes/max(series, 1), maxGrowth
	for to := r.To; to > r.From; {
		steps = min(max(steps, 1), int(uint32(to-r.From)/r.Step))
		slice := *r
		slice.From, slice.To = to-rollups.Minute(uint32(steps)*r.Step), to
		a, err := source.Rollups(ctx, id, &slice)
		if refused := new(traceql.RequestError); steps > 1 && errors.As(err, &refused) && refused.Field == "query" {
			steps, growth = steps/4, 1
			continue
		}
		if err != nil {
			return err
		}
		to, steps = slice.From, min(steps*growth, int(int64(steps)*sliceBytes/(a.Bytes()+1)))
		yield(a)
	}
	return nil
}
