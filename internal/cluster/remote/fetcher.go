package remote

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/clewtrace/clew/internal/cluster/remote/remotepb"
	"github.com/clewtrace/clew/internal/cluster/rpc"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/column"
)

// fetcher fetches the columns and the tree of a batch or an excerpt. Fetched data is charged to the query
// step that fetched it, and is dropped when that step ends. It cannot be kept longer, because a query
// holds its batches until it ends, and the live spans of a whole cluster do not fit in one querier.
type fetcher struct {
	*remoteSession
	at   *remotepb.BatchAt
	rows int

	tree atomic.Pointer[storage.Tree]

	reading chan struct{} // holds a token while columns are fetched
	columns sync.Map      // storage.Field to storage.Column

	// See lacks.
	fetchedAlone int
	spanKeys     atomic.Pointer[[]string]
}

func newFetcher(o *remoteSession, at *remotepb.BatchAt, rows int) *fetcher {
	return &fetcher{remoteSession: o, at: at, rows: rows, reading: make(chan struct{}, 1)}
}

// Rows implements storage.Batch.
func (b *fetcher) Rows() int { return b.rows }

// Tree implements storage.Batch.
func (b *fetcher) Tree(ctx context.Context) (*storage.Tree, error) {
	if t := b.tree.Load(); t != nil {
		return t, nil
	}
	r, err := b.rpc.Tree(ctx, b.at)
	if err != nil {
		return nil, rpc.Reason(err)
	}
	t, err := toTree(r, b.rows)
	if err != nil {
		return nil, err
	}
	if err := memory.Of(ctx).Charge(8 * int64(b.rows)); err != nil {
		return nil, err
	}
	b.tree.Store(t)
	memory.Of(ctx).AtEnd(func() { b.tree.Store(nil) })
	return t, nil
}

// toTree decodes the parent-child structure of a batch, and checks that all references stay within the
// batch.
func toTree(r *remotepb.TreeResponse, rows int) (t *storage.Tree, err error) {
	t = &storage.Tree{}
	if t.Parent, err = get32(r.GetParents()); err != nil {
		return nil, err
	}
	if t.Subtree, err = get32(r.GetSubtrees()); err != nil {
		return nil, err
	}
	if len(t.Parent) != rows || len(t.Subtree) != rows {
		return nil, badMessage("%d parents and %d subtrees for %d rows", len(t.Parent), len(t.Subtree), rows)
	}
	for row := range rows {
		if uint64(t.Parent[row]) > uint64(row) || t.Subtree[row] == 0 || uint64(t.Subtree[row]) > uint64(rows-row) {
			return nil, badMessage("row %d of %d: its parent is %d before, its subtree has %d", row, rows, t.Parent[row], t.Subtree[row])
		}
	}
	return t, nil
}

// Column implements storage.Batch. It fetches the other columns that storage.WithFields names in the same
// request.
func (b *fetcher) Column(ctx context.Context, f storage.Field) (storage.Column, error) {
	if c := b.kept(f); c != nil {
		return c, nil
	}
	select {
	case b.reading <- struct{}{}:
		defer func() { <-b.reading }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	if c := b.kept(f); c != nil {
		return c, nil
	}
	fields := []storage.Field{f}
	var asked storage.Seen[storage.Field]
	for _, o := range storage.FieldsOf(ctx) {
		if o != f && b.kept(o) == nil && !asked.Again(o) {
			fields = append(fields, o)
		}
	}
	if len(fields) > 1 {
		return b.fetch(ctx, fields)
	}
	switch absent, err := b.lacks(ctx, f); {
	case err != nil:
		return nil, err
	case absent:
		return column.NewSparse(b.rows), nil
	}
	return b.fetch(ctx, fields)
}

// fetch fetches and returns the column of the first field. It caches that column, and any of the others
// that arrive complete with it.
func (b *fetcher) fetch(ctx context.Context, fields []storage.Field) (first storage.Column, err error) {
	var begun columnChunk // the rows received so far of an incomplete column
	for first == nil {
		r, err := b.rpc.Columns(ctx, &remotepb.ColumnsRequest{At: b.at, Fields: fromFields(fields), From: uint32(len(begun.numbers)), OmitNulls: true, MapValues: true})
		if err != nil {
			return nil, rpc.Reason(err)
		}
		if n := len(r.GetColumns()); n == 0 || n > len(fields) {
			return nil, badMessage("%d columns for %d fields", n, len(fields))
		}
		for i, m := range r.Columns {
			c, rest, err := toColumn(m, begun, b.rows)
			if err != nil {
				return nil, err
			}
			if err := memory.Of(ctx).Charge(columnBytes(m)); err != nil {
				return nil, err
			}
			if begun = rest; c == nil {
				break
			}
			b.columns.Store(fields[i], c)
			memory.Of(ctx).AtEnd(func() { b.columns.Delete(fields[i]) })
			if i == 0 {
				first = c
			}
		}
	}
	return first, nil
}

// kept returns a cached column, or nil.
func (b *fetcher) kept(f storage.Field) storage.Column {
	v, _ := b.columns.Load(f)
	c, _ := v.(storage.Column)
	return c
}
