package traffic

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// readsAtOnce limits the queries of Together, each of which takes its own memory.
const readsAtOnce = 3

// Together returns what Rollups would for some requests in turn. The first read for a request without services depends on
// nothing that the reader learns, so it sends those concurrently.
func (r *Reader) Together(ctx context.Context, id tenant.ID, requests []*rollups.Request) ([]*rollups.Answer, error) {
	answers := make([]*rollups.Answer, len(requests))
	g, reading := errgroup.WithContext(ctx)
	g.SetLimit(readsAtOnce)
	for i, req := range requests {
		if len(req.Services) == 0 {
			g.Go(func() (err error) {
				answers[i], err = r.send(reading, id, storedRequest(*req))
				return err
			})
		}
	}
	err := g.Wait()
	for i := 0; i < len(requests) && err == nil; i++ {
		answers[i], err = r.answer(ctx, id, requests[i], answers[i])
	}
	return answers, err
}
