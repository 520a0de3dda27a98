package duplicates

import (
	"cmp"
	"context"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
)

// Key identifies an immutable set of spans: a part of a block, or a batch of live spans.
type Key struct {
	Block       ulid.ULID
	OutOfWindow bool
	Mark        uint64 // storage.TraceRows.Mark; 0 for a block
}

// Compare orders keys. If two sources contain the same span, the one in the later source is the duplicate.
func (k Key) Compare(o Key) int {
	return cmp.Or(cmp.Compare(min(k.Mark, 1), min(o.Mark, 1)), k.Block.Compare(o.Block), cmp.Compare(k.Mark, o.Mark), cmp.Compare(number(k.OutOfWindow), number(o.OutOfWindow)))
}

func number(b bool) int {
	if b {
		return 1
	}
	return 0
}

type pair struct{ earlier, later Key }

// Index caches the results of comparisons, for all tenants. It is safe for concurrent use.
type Index struct {
	cache    *cache.Cache
	equality cache.Digest // see Under
}

var (
	cachedPairs     = cache.Kind[*Copies]{Name: "duplicates", Size: func(c *Copies) int64 { return int64(c.bytes()) }}
	cachedHashes    = cache.Kind[*Hashes]{Name: "trace_hashes", Size: func(h *Hashes) int64 { return int64(h.bytes()) }}
	cachedFragments = cache.Kind[traceCopies]{Name: "live_duplicates", Size: traceCopies.bytes}
)

// cacheKey needs no tenant, because the IDs of blocks and the marks of live batches are unique.
func cacheKey[T comparable](inputs T) cache.Key { return cache.Key{Inputs: cache.DigestOf(inputs)} }

// NewIndex returns an Index that stores its entries in c.
func NewIndex(c *cache.Cache) *Index { return &Index{cache: c} }

// Under returns an Index for comparisons that have another idea of which spans are equal, as when attributes
// are redacted. equality identifies that idea. The zero digest stands for trace.Identity.
func (x *Index) Under(equality cache.Digest) *Index { return &Index{x.cache, equality} }

// OfShard returns an Index for comparisons that cover only the traces of a shard.
func (x *Index) OfShard(s storage.Shard) *Index {
	if s.All() {
		return x
	}
	return x.Under(cache.With(x.equality, s))
}

// resultKey is the cacheKey of the result of a comparison.
func resultKey[T comparable](x *Index, inputs T) cache.Key {
	return cache.Key{Query: x.equality, Inputs: cache.DigestOf(inputs)}
}

// Get returns the spans of later that are also in earlier. ok is false on a cache miss.
func (x *Index) Get(earlier, later Key) (c *Copies, ok bool) {
	return cachedPairs.Get(x.cache, resultKey(x, pair{earlier, later}))
}

// Put stores what Get returns.
func (x *Index) Put(earlier, later Key, c *Copies) {
	cachedPairs.Put(x.cache, resultKey(x, pair{earlier, later}), c)
}

// Hashes returns the hashes of the trace IDs of a source. It calls read if they are not cached.
func (x *Index) Hashes(ctx context.Context, k Key, read func(context.Context) ([]uint64, error)) (*Hashes, error) {
	if h, ok := cachedHashes.Get(x.cache, cacheKey(k)); ok {
		return h, nil
	}
	list, err := read(ctx)
	if err != nil {
		return nil, err
	}
	h := NewHashes(list)
	cachedHashes.Put(x.cache, cacheKey(k), h)
	return h, nil
}
