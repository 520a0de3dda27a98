package snapshot

import (
	"cmp"
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

// Opened is a source that is read by column.
type Opened struct {
	// Batches are those with traces of the query's shard. They are as stored: nothing is hidden.
	Batches []storage.Batch

	byOrdinal map[uint32]Place // traces of batches whose ordinals have gaps
	ranges    []ordinalRange   // the other batches, sorted
}

// Open returns the batches of source i, which has a handle. They stay the same throughout the
// query, even if the source grows. It is safe for concurrent use.
func (s *Snapshot) Open(ctx context.Context, i int32) (*Opened, error) {
	if o := s.Opened(i); o != nil {
		return o, nil
	}
	src := s.Sources[i].Handle
	scanner, ok := src.(storage.Scanner)
	if !ok {
		return nil, storage.ErrNoColumns
	}
	ExpectOf(ctx, src, func(e storage.Estimator) int64 {
		batches, _ := e.TableBytes(ctx)
		return batches
	})
	batches, err := batchesOf(ctx, scanner, s.shardToOpen(i))
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.opened[i] == nil {
		s.opened[i] = &Opened{Batches: batches}
		if b, ok := src.(*block.Part); ok {
			s.held.setOpen(b, s.opened[i])
		}
	}
	return s.opened[i], nil
}

// OpenAsStep is Open, and shows as a step in explain if it has to read.
func (s *Snapshot) OpenAsStep(ctx context.Context, i int32) (o *Opened, err error) {
	if o = s.Opened(i); o != nil {
		return o, nil
	}
	err = s.Step(ctx, "read index", s.Sources[i].Name(), func(ctx context.Context, _ *traceql.PlanStep) error {
		o, err = s.Open(ctx, i)
		return err
	})
	return o, err
}

// Opened returns what Open has returned for source i, or nil. It is safe for concurrent use.
func (s *Snapshot) Opened(i int32) *Opened {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.opened[i]
}

// shardScanner is a source in another process that can leave out the traces of other shards.
type shardScanner interface {
	BatchesOfShard(context.Context, storage.Shard) ([]storage.Batch, error)
}

// batchesOf returns the batches that have traces of a shard. Blocks are sorted by trace ID, so
// this leaves out most batches of a large block.
func batchesOf(ctx context.Context, src storage.Scanner, shard storage.Shard) (some []storage.Batch, err error) {
	if shard.All() {
		return src.Batches(ctx)
	}
	var all []storage.Batch
	if remote, ok := src.(shardScanner); ok {
		all, err = remote.BatchesOfShard(ctx, shard)
	} else {
		all, err = src.Batches(ctx)
	}
	if err != nil {
		return nil, err
	}
	for _, b := range all {
		t, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return nil, err
		}
		if slices.ContainsFunc(t.IDs, func(id trace.ID) bool { return shard.Has(&id) }) {
			some = append(some, b)
		}
	}
	return some, nil
}

// Place is where a source has a trace: the number of the batch, and the trace's index in it.
type Place struct {
	Batch int
	At    uint32
}

// ordinalRange is a batch whose traces have consecutive ordinals.
type ordinalRange struct {
	first, traces uint32
	batch         int
}

// Find returns the place of the trace with an ordinal. It is not safe for concurrent use.
func (o *Opened) Find(ctx context.Context, ordinal uint32) (p Place, found bool, err error) {
	if o.byOrdinal == nil {
		if err := o.indexOrdinals(ctx); err != nil {
			return p, false, err
		}
	}
	if p, found = o.byOrdinal[ordinal]; found {
		return p, true, nil
	}
	i, found := slices.BinarySearchFunc(o.ranges, ordinal, func(r ordinalRange, o uint32) int { return cmp.Compare(r.first, o) })
	if !found {
		i--
	}
	if i < 0 || ordinal-o.ranges[i].first >= o.ranges[i].traces {
		return p, false, nil
	}
	return Place{o.ranges[i].batch, ordinal - o.ranges[i].first}, true, nil
}

func (o *Opened) indexOrdinals(ctx context.Context) error {
	places, ranges := map[uint32]Place{}, []ordinalRange(nil)
	for n, b := range o.Batches {
		t, err := storage.TraceIDsOf(ctx, b)
		if err != nil {
			return err
		}
		if t.Ordinals == nil {
			ranges = append(ranges, ordinalRange{t.Ordinal, uint32(len(t.IDs)), n})
		}
		for at, ordinal := range t.Ordinals {
			places[ordinal] = Place{n, uint32(at)}
		}
	}
	slices.SortFunc(ranges, func(a, b ordinalRange) int { return cmp.Compare(a.first, b.first) })
	o.byOrdinal, o.ranges = places, ranges
	return nil
}

// ByBatch returns, for each batch, the sorted indexes of the traces with the given ordinals.
// It is not safe for concurrent use.
func (o *Opened) ByBatch(ctx context.Context, ordinals []uint32) ([][]uint32, error) {
	out := make([][]uint32, len(o.Batches))
	for _, ordinal := range ordinals {
		p, found, err := o.Find(ctx, ordinal)
		if err != nil {
			return nil, err
		}
		if found {
			out[p.Batch] = append(out[p.Batch], p.At)
		}
	}
	for _, list := range out {
		slices.Sort(list)
	}
	return out, nil
}
