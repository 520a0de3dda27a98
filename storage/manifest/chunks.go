package manifest

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/oklog/ulid/v2"
	"golang.org/x/sync/errgroup"
)

const (
	// maxChunk bounds a chunk in bytes.
	maxChunk = 8 << 20
	// maxRewrites limits how many chunks one commit rewrites.
	maxRewrites = 8
	// readsAtOnce limits concurrent reads of chunks.
	readsAtOnce = 8
)

// limits control when items move into chunks and when chunks are deleted.
type limits struct {
	// chunkItems is the maximum number of items in a chunk. A spill also rewrites chunks that are less
	// than half full, or of whose items more than a quarter are dropped.
	chunkItems int
	// rootBytes is the size above which a root spills all its items into chunks. The root must stay small
	// because every version rewrites it.
	rootBytes int
	// orphanAge is the minimum age at which Sweep deletes an unreferenced chunk.
	orphanAge time.Duration
}

var defaultLimits = limits{chunkItems: 4000, rootBytes: 64 << 10, orphanAge: 6 * time.Hour}

// open decodes a root and reads its chunks, reusing those that old has already loaded.
func (l *tenantManifest) open(ctx context.Context, name string, b []byte, old *State) (*root, error) {
	r, err := decodeRoot(b)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if r.tenant != l.id {
		return nil, fmt.Errorf("%s belongs to tenant %s: the objects were moved", name, r.tenant)
	}
	have := map[ulid.ULID]*items{}
	for _, c := range old.chunks {
		have[c.Name] = c.items
	}
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(readsAtOnce)
	for i := range r.state.chunks {
		c := &r.state.chunks[i]
		if c.items = have[c.Name]; c.items == nil {
			g.Go(func() error { return l.readChunk(ctx, c) })
		}
	}
	r.state.rootBytes = len(b)
	return r, g.Wait()
}

func (l *tenantManifest) readChunk(ctx context.Context, c *Chunk) error {
	b, _, err := l.store.Read(ctx, l.key(c.Name.String()), "")
	if err != nil {
		return err
	}
	_, crc, message, err := unseal(b, chunkMagic)
	if err == nil && crc != c.CRC {
		err = corruptf("the chunk's checksum differs from the one in the root")
	}
	if err == nil {
		c.items, err = decodeItems(message)
	}
	if err == nil && c.items.len() != c.Items {
		err = corruptf("%d items instead of %d", c.items.len(), c.Items)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.Name, err)
	}
	return nil
}

// spill moves the root's own items into new chunks, together with the remaining items of chunks that are
// worth rewriting.
func (l *tenantManifest) spill(ctx context.Context, r *root) error {
	pool, old := new(items), r.state.chunks
	pool.add(r.rest)
	r.rest, r.state.chunks = new(items), nil
	n := 0
	for _, c := range old {
		if n < maxRewrites && (c.Items-c.Dropped < l.limits.chunkItems/2 || c.Dropped > c.Items/4) {
			pool.add(c.items.without(c.dropped))
			n++
		} else {
			r.state.chunks = append(r.state.chunks, c)
		}
	}
	if err := l.writeChunks(ctx, pool, &r.state.chunks); err != nil {
		return err
	}
	// Chunks are merged fastest in the order of their block IDs.
	slices.SortStableFunc(r.state.chunks, func(a, b Chunk) int { return bytes.Compare(a.First[:], b.First[:]) })
	return nil
}

func (l *tenantManifest) writeChunks(ctx context.Context, p *items, out *[]Chunk) error {
	var b []byte
	if p.len() <= l.limits.chunkItems {
		b = p.encode(make([]byte, headerBytes))
	}
	if p.len() > l.limits.chunkItems || len(b) > maxChunk && p.len() > 1 {
		if err := l.writeChunks(ctx, p.cut(p.len()/2), out); err != nil {
			return err
		}
		return l.writeChunks(ctx, p, out)
	}
	c := describe(p)
	c.CRC = seal(b, chunkMagic, written)
	*out = append(*out, c)
	return l.store.Put(ctx, l.key(c.Name.String()), b)
}
