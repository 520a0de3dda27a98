package breakdown

import (
	"context"
	"errors"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
)

// searchPage runs one search, passes its answer to use, and returns the cursor of the next page. If the
// answer does not fit into memory, it lowers req.Limit and tries again.
func (j *job) searchPage(ctx context.Context, req *traceql.SearchRequest, use func(*traceql.SearchAnswer) error) (next *traceql.Key, err error) {
	if j.MaxResults > 0 {
		req.Limit = min(req.Limit, j.MaxResults)
	}
	for ; ; req.Limit /= 4 {
		step, done := memory.Step(ctx)
		own := *req // the searcher may change it
		found, err := j.searcher.SearchTraceQL(step, j.tenant, &own)
		if req.Limit >= 4 && (errors.As(err, new(*traceql.MemoryError)) || errors.As(err, new(*memory.FullError))) {
			done()
			continue
		}
		if err == nil && found.Truncated != "" {
			// The search has only the newest traces, which are not a uniform sample.
			err = &traceql.RequestError{Field: "start", Reason: found.Truncated}
		}
		if err == nil {
			j.completeness = storage.MergeCompleteness(&j.completeness, &found.Completeness.Completeness)
			next, err = found.Next, use(found)
		}
		done()
		return next, err
	}
}
