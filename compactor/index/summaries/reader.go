package summaries

import (
	"context"
	"time"

	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
)

// reader has the memory for one run of the querier's code at a time. Runs in a row share it, because setting it up
// takes longer than a visit that builds nothing. The zero value is ready for use.
type reader struct {
	cache  *block.Cache
	budget *memory.Budget
}

// run offers a sink the current objects of the local kinds, or of the others. more is true if the time ran out.
func (r *reader) run(ctx context.Context, t *job.Tenant, local bool, sink corrections.Sink, most time.Duration) (more bool, err error) {
	if r.cache == nil {
		r.cache, r.budget, err = job.ReadingMemory()
		if err != nil {
			return false, err
		}
	}
	ctx, cancel := context.WithTimeout(derived.NewContext(ctx, t.Rules(t.ID)), most)
	defer cancel()
	if local {
		return false, t.Summarize(ctx, t.Blocklist(r.cache), r.budget, t.ID, sink)
	}
	return t.Correct(ctx, t.Blocklist(r.cache), r.budget, t.ID, sink)
}

func (r *reader) close() {
	if r.cache != nil {
		r.cache.Close()
	}
}
