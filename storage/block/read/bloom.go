package read

import (
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage/block/bloom"
	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/meta"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// front returns the header and filter of bloom-n. On a cache miss it reads length bytes of the object and
// returns the bytes after the filter as tail. They are not cached, because the tails of most blocks are
// never needed.
func (b *Block) front(ctx context.Context, n int, length uint64) (f *bloom.Filter, tail []byte, err error) {
	f, err = cache.Load(ctx, b.Cache, b.Key(cache.Bloom, n, 0), func() (*bloom.Filter, int64, error) {
		data, err := b.Read(ctx, object.Bloom(n), 0, length)
		if err != nil {
			return nil, 0, err
		}
		probe := b.Meta().Blooms[n].Probe
		f := &bloom.Filter{Bytes: data}
		if length > probe {
			f.Bytes, tail = slices.Clone(data[:probe]), data[probe:]
		}
		if f.Header, err = bloom.ParseHeader(f.Bytes); err == nil {
			err = f.Header.Check(f.Bytes)
		}
		return f, int64(probe) + 128, err
	})
	if err != nil {
		return nil, nil, b.BloomError(n, err)
	}
	return f, tail, nil
}

// Bloom returns the filter of bloom-n without reading the tail.
func (b *Block) Bloom(ctx context.Context, n int) (*bloom.Filter, error) {
	f, _, err := b.front(ctx, n, b.Meta().Blooms[n].Probe)
	return f, err
}

// Tail returns the tail of bloom-n. stored holds the encoded tail if the caller has already read it, and
// is nil otherwise.
func (b *Block) Tail(ctx context.Context, n int, h *bloom.Header, stored []byte) (*bloom.Tail, error) {
	t, err := cache.Load(ctx, b.Cache, b.Key(cache.Shard, n, 0), func() (*bloom.Tail, int64, error) {
		if stored == nil {
			var err error
			if stored, err = b.Read(ctx, object.Bloom(n), h.Probe(), h.TailLength); err != nil {
				return nil, 0, err
			}
		}
		t, err := h.DecodeTail(stored, b.Meta().Blooms[n].Wild)
		if err != nil {
			return nil, 0, err
		}
		return t, t.Cost(), nil
	})
	if err != nil {
		return nil, b.BloomError(n, err)
	}
	return t, nil
}

// BloomError wraps err with the block ID and the name of bloom-n.
func (b *Block) BloomError(n int, err error) error {
	return fmt.Errorf("open block %s: %s: %w", b.ID, object.Bloom(n), err)
}

// shard is what a lookup has read of bloom-n.
type shard struct {
	meta   *meta.Bloom
	filter *bloom.Filter
	tail   *bloom.Tail
}

// shardOf reads bloom-n for the lookup of a trace. It returns nil if the filter rules out a trace of a wanted
// kind. For a remote block it reads the whole object, so that only one more request is needed
// for the rows. The exception is an oversized object, which version 1 can have.
func (b *Block) shardOf(ctx context.Context, n int, id *trace.ID, want meta.Kinds) (*shard, error) {
	m := &b.Meta().Blooms[n]
	length := m.Size
	if b.Local() || m.Size > bloom.MaxBytes {
		length = m.Probe
	}
	f, stored, err := b.front(ctx, n, length)
	if err != nil || f.Holds(m, id, allTraces)&want == 0 {
		return nil, err
	}
	t, err := b.Tail(ctx, n, f.Header, stored)
	if err != nil {
		return nil, err
	}
	return &shard{m, f, t}, nil
}

// groups returns the row groups that may contain a trace. It returns none if the trace is not of a wanted
// kind, or if s is nil.
func (s *shard) groups(id *trace.ID, want meta.Kinds) []bloom.RowGroupPlace {
	if s == nil {
		return nil
	}
	may := s.filter.Holds(s.meta, id, allTraces)
	if may&want == 0 {
		return nil
	}
	outOfWindow := s.tail.IsOutOfWindow(id, may)
	if outOfWindow && want&meta.OutOfWindowTraces == 0 || !outOfWindow && want&meta.NormalTraces == 0 {
		return nil
	}
	return s.tail.Groups(id, outOfWindow)
}
