package traceindex

import (
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/clewtrace/clew/storage/backend"
)

// runs sorts more keys than fit into memory. It writes them to a temporary object in sorted runs. Each run has a
// piece for each range of hashes, and the pieces of one range fit into memory together. So every trace ID is
// read once, and every key is written and read once more.
type runs struct {
	store  backend.Store
	object string
	w      backend.Writer
	size   int64
	pieces [][]piece // by range of hashes
}

// piece is a part of the temporary object, with 8 bytes for each key.
type piece struct {
	offset, length int64
	crc            uint32
}

// rangeOf returns the range of hashes that a key is in. All keys of a trace are in the same one.
func (r *runs) rangeOf(k key) int { return int(uint64(k) >> 32 * uint64(len(r.pieces)) >> 32) }

// add writes a run. It reorders keys.
func (r *runs) add(ctx context.Context, keys []key) (err error) {
	if r.w == nil {
		if r.w, err = r.store.Create(ctx, r.object); err != nil {
			return err
		}
	}
	slices.Sort(keys)
	var b []byte
	for len(keys) > 0 {
		n := r.rangeOf(keys[0])
		for b = b[:0]; len(keys) > 0 && r.rangeOf(keys[0]) == n; keys = keys[1:] {
			b = binary.LittleEndian.AppendUint64(b, uint64(keys[0]))
		}
		if _, err := r.w.Write(b); err != nil {
			return err
		}
		r.pieces[n] = append(r.pieces[n], piece{r.size, int64(len(b)), crc32.Checksum(b, castagnoli)})
		r.size += int64(len(b))
	}
	return nil
}

// each calls yield with all keys, sorted and distinct, in as few calls as memory allows. last is the final run.
func (r *runs) each(ctx context.Context, last []key, yield func([]key) error) error {
	if r.w == nil {
		slices.Sort(last)
		return yield(slices.Compact(last))
	}
	if err := r.add(ctx, last); err != nil {
		return err
	}
	if err := r.w.Commit(); err != nil {
		return err
	}
	keys := last
	for _, pieces := range r.pieces {
		keys = keys[:0]
		for _, p := range pieces {
			b, err := r.store.ReadRange(ctx, r.object, p.offset, p.length)
			if err != nil {
				return err
			}
			if crc32.Checksum(b, castagnoli) != p.crc {
				return fmt.Errorf("%s: %w", r.object, errCorrupt)
			}
			for ; len(b) >= 8; b = b[8:] {
				keys = append(keys, key(binary.LittleEndian.Uint64(b)))
			}
		}
		slices.Sort(keys)
		if err := yield(slices.Compact(keys)); err != nil {
			return err
		}
	}
	return nil
}

// close deletes the temporary object. If that fails, DeleteOrphans does it.
func (r *runs) close(ctx context.Context) {
	if r.w != nil {
		r.w.Abort()
		_ = r.store.Delete(ctx, r.object)
	}
}
