package engine

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/engine/minutes"
	"github.com/clewtrace/clew/storage"
)

// Edges take some twenty columns, so they are counted where the spans are. Operations take six, which cost
// less than their series.
//
// The querier takes away from these counts what it finds to be fragments of larger traces. So both must count
// alike: a release with other rules for edges has to give the request another name.
const whatEdges = "edges"

// EdgesFar has the edges of a batch counted in the process that has it, and adds them to a table. If done is
// false it has added nothing, and the caller counts.
func EdgesFar(ctx context.Context, b storage.Batch, to *minutes.Table) (done bool, err error) {
	r, done, err := pushDown(ctx, b, func() *pushdownRequest { return &pushdownRequest{What: whatEdges} })
	if !done || err != nil {
		return done, err
	}
	if err := to.AddSeries(r.Edges); err != nil {
		return true, fmt.Errorf("answer of another process: %w", err)
	}
	return true, nil
}

// edgesHere is the other side of EdgesFar.
func edgesHere(ctx context.Context, b storage.Batch) (*pushdownResponse, error) {
	t := minutes.NewTable(minutes.Finest)
	if err := minutes.CountEdges(ctx, b, func(int) *minutes.Table { return t }); err != nil {
		return nil, err
	}
	return &pushdownResponse{Edges: t.Series()}, nil
}
