package traceindex

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	// pageKeys is the number of keys in a page, which takes about 24 kB.
	pageKeys = 4 << 10
	// sortedAtOnce is how many 8-byte keys are sorted in memory at once. See runs for more.
	sortedAtOnce = 4 << 20
	// maxShared limits the size of the root, which holds the keys of traces that are in several parts.
	maxShared = 4 << 20
)

// ErrTooLarge reports that the blocks are too many, or share too many traces, to be indexed.
var ErrTooLarge = errors.New("too many traces")

// Stats describes the contents of an index.
type Stats struct {
	Blocks int
	Traces int // a trace counts once for each block that has it
	Shared int // traces in several blocks, counted in the same way
}

// Build indexes the traces of the blocks and replaces the tenant's previous index. The blocks should be
// opened without a cache. Damaged or missing blocks are left out. Only one process at a time should build
// a tenant's index; otherwise the last writer wins.
func Build(ctx context.Context, store backend.Store, id tenant.ID, blocks []*block.Block) (Stats, error) {
	return build(ctx, store, id, blocks, sortedAtOnce)
}

func build(ctx context.Context, store backend.Store, id tenant.ID, blocks []*block.Block, atOnce int) (m Stats, err error) {
	r := &root{data: ulid.Make()}
	traces := 0
	for _, b := range blocks {
		r.blocks = append(r.blocks, b.Meta().Block)
		traces += int(b.Meta().Traces)
	}
	if len(blocks) > maxBlocks {
		return m, fmt.Errorf("%w: %d in %d blocks", ErrTooLarge, traces, len(blocks))
	}
	last, err := readRoot(ctx, store, id)
	if err != nil {
		return m, err
	}
	r.before = last.data
	w, err := store.Create(ctx, Prefix(id)+r.data.String())
	if err != nil {
		return m, err
	}
	defer w.Abort()
	sorted := &runs{store: store, object: Prefix(id) + ulid.Make().String(), pieces: make([][]piece, traces/atOnce+1)}
	defer sorted.close(ctx)
	keys := make([]key, 0, min(traces, atOnce)*9/8+16)
	for n, b := range blocks {
		if len(keys) > 0 && len(keys)+int(b.Meta().Traces) > atOnce {
			if err := sorted.add(ctx, keys); err != nil {
				return m, err
			}
			keys = keys[:0]
		}
		own := len(keys)
		if keys, err = appendTraces(ctx, keys, b, n); errors.Is(err, block.ErrCorrupt) || errors.Is(err, backend.ErrNotFound) {
			keys, r.blocks[n] = keys[:own], ulid.ULID{} // no block has this ID
		} else if err != nil {
			return m, err
		}
	}
	err = sorted.each(ctx, keys, func(keys []key) error {
		m.Traces += len(keys)
		if err := r.write(w, keys); err != nil {
			return err
		}
		if m.Shared = len(r.shared); m.Shared > maxShared {
			return fmt.Errorf("%w that lie in several blocks", ErrTooLarge)
		}
		return nil
	})
	if err != nil {
		return m, err
	}
	for _, b := range r.blocks {
		if b != (ulid.ULID{}) {
			m.Blocks++
		}
	}
	if err := w.Commit(); err != nil {
		return m, err
	}
	if err := store.Put(ctx, Prefix(id)+rootObject, r.encode()); err != nil {
		return m, err
	}
	// Readers of the previous root may still need its data object, so delete only the one before that.
	return m, store.Delete(ctx, last.objects(id, last.before)...)
}

// readRoot returns the stored root, or an empty root if it is missing or cannot be decoded.
func readRoot(ctx context.Context, store backend.Store, id tenant.ID) (*root, error) {
	b, _, err := store.Read(ctx, Prefix(id)+rootObject, "")
	if errors.Is(err, backend.ErrNotFound) {
		return new(root), nil
	} else if err != nil {
		return nil, err
	}
	r, err := decodeRoot(b)
	if err != nil {
		return new(root), nil // the root is replaced, and DeleteOrphans removes its data
	}
	return r, nil
}

// objects returns the keys of data objects. It skips zero IDs.
func (*root) objects(id tenant.ID, data ...ulid.ULID) (keys []string) {
	for _, d := range data {
		if d != (ulid.ULID{}) {
			keys = append(keys, Prefix(id)+d.String())
		}
	}
	return keys
}

// Delete deletes the index of a tenant that has no blocks.
func Delete(ctx context.Context, store backend.Store, id tenant.ID) error {
	r, err := readRoot(ctx, store, id)
	if err != nil || r.data == (ulid.ULID{}) {
		return err
	}
	return store.Delete(ctx, append(r.objects(id, r.data, r.before), Prefix(id)+rootObject)...)
}

// DeleteOrphans deletes data objects that a crash left behind: those that were written before the given
// time and that the root does not refer to. keep reports which keys under Prefix other indexes are using.
func DeleteOrphans(ctx context.Context, store backend.Store, id tenant.ID, before time.Time, keep func(key string) bool) error {
	r, err := readRoot(ctx, store, id)
	if err != nil {
		return err
	}
	named := append(r.objects(id, r.data, r.before), Prefix(id)+rootObject)
	var left []string
	err = store.List(ctx, Prefix(id), func(o backend.Object) error {
		if o.Modified.Before(before) && !keep(o.Key) && !slices.Contains(named, o.Key) {
			left = append(left, o.Key)
		}
		return nil
	})
	if err != nil || len(left) == 0 {
		return err
	}
	return store.Delete(ctx, left...)
}

// appendTraces appends keys for the traces of block number n.
func appendTraces(ctx context.Context, keys []key, b *block.Block, n int) ([]key, error) {
	for kind, outOfWindow := range []bool{false, true} {
		p, some := b.Part(outOfWindow)
		if !some {
			continue
		}
		ids, _, err := p.TraceIDs(ctx)
		if err != nil {
			return keys, err
		}
		for i := range ids {
			keys = append(keys, keyOf(Hash(&ids[i]), 2*n+kind))
		}
	}
	return keys, ctx.Err()
}

// write appends sorted keys, which must be greater than all earlier keys. All keys of a trace must be
// passed in one call.
func (r *root) write(w backend.Writer, keys []key) error {
	for i, k := range keys {
		if i > 0 && keys[i-1].trace() == k.trace() || i+1 < len(keys) && keys[i+1].trace() == k.trace() {
			r.shared = append(r.shared, k)
		}
	}
	for some := range slices.Chunk(keys, pageKeys) {
		b := appendKeys(make([]byte, 0, 7*len(some)), some[0], some[1:])
		r.pages = append(r.pages, page{first: some[0], length: uint32(len(b)), crc: crc32.Checksum(b, castagnoli)})
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	return nil
}
