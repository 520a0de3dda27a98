package remote

import (
	"context"
	"fmt"

	"google.golang.org/grpc/metadata"

	"github.com/clewtrace/clew/storage"
)

// shardKey is the metadata of the method Batches that asks only for the traces of a shard.
const shardKey = "clew-shard"

// BatchesOfShard is Batches for a query that needs only the traces of a shard. The batches may have others too.
func (s *source) BatchesOfShard(ctx context.Context, shard storage.Shard) ([]storage.Batch, error) {
	return s.Batches(metadata.AppendToOutgoingContext(ctx, shardKey, fmt.Sprintf("%d/%d", shard.N, shard.Of)))
}

// requestedShard returns the shard that a call asks for, or that of all traces.
func requestedShard(ctx context.Context) (shard storage.Shard) {
	for _, value := range metadata.ValueFromIncomingContext(ctx, shardKey) {
		if _, err := fmt.Sscanf(value, "%d/%d", &shard.N, &shard.Of); err != nil || shard.N >= shard.Of {
			return storage.Shard{}
		}
	}
	return shard
}
