package dispatch

import (
	"context"

	"github.com/clewtrace/clew/cluster/querygrpc"
	"github.com/clewtrace/clew/engine/errorcount"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/tenant"
)

// CountErrors implements errorcount.Source. The request is not sharded, because the querier caches the errors
// of each block.
func (d *Dispatcher) CountErrors(ctx context.Context, id tenant.ID, req *errorcount.Request) (*errorcount.Answer, error) {
	return runJob(ctx, d, id, affinityKey(id, storage.Shard{}), func(ctx context.Context, q querygrpc.Querier, _ bool) (*errorcount.Answer, error) {
		return errorcount.Ask(ctx, q, id, req)
	})
}
