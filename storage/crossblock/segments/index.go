// Package segments stores the trace index of a tenant that is too large for package traceindex, which
// rebuilds its index as a whole and keeps all split traces in memory.
//
// The index is a list of immutable segments. Each covers some blocks, and has two tables:
//
//	keys   for each trace of these blocks, the parts that have it
//	pairs  for each part, the traces that it shares with these blocks
//
// A round adds one segment for the new blocks (round.go). It consists of tasks that any compactor can run in
// bounded memory (tasks.go). storage/FORMAT.md describes the format.
//
// It does not replace package traceindex, whose comment has the figures. Nor can it go, because its tenants would have no
// index. Without one, a first search that joins split traces sends 9 times the requests and takes 4 times the CPU at
// only 200 blocks, since it reads the IDs of every block. See BenchmarkTwoTraceIndexes in package querier.
package segments

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

const (
	rootObject = "segments.root"
	magic      = "CLEWSEGS"
	// version is not negotiated, because a process that cannot read the index works without it.
	version     = 1
	headerBytes = 16 // magic, version u32, CRC u32 of what follows
	blockBytes  = 20 // ID, number u32
)

// MinTraces is the number of traces up to which a tenant has no use for the index, so that nobody needs to
// look for it. Only tests change it.
var MinTraces uint64 = 4 << 20

// Possible reports whether a tenant with some blocks may have an index.
func Possible(blocks []*manifest.Entry) bool {
	traces := uint64(0)
	for _, e := range blocks {
		if traces += e.Traces(); traces > MinTraces {
			return true
		}
	}
	return false
}

// Index is one version of a tenant's index. It is immutable, and safe for concurrent use.
type Index struct {
	root
	folder
	tag      backend.Tag
	blocks   []numbered // sorted by ID; those of the running round too
	byNumber func() map[uint32]ulid.ULID
	contents func() string
}

// root is the part of the root object that is stored as JSON.
type root struct {
	Segments   []segment `json:"segments"`             // oldest first
	Next       uint32    `json:"next"`                 // the number of the next block
	Unreadable []uint32  `json:"unreadable,omitempty"` // sorted; blocks that are listed, but not covered
	Round      *round    `json:"round,omitempty"`
	Began      time.Time `json:"began,omitzero"`    // of the last round
	Replaced   time.Time `json:"replaced,omitzero"` // when objects became unused; zero once they are deleted
	// Purged is a version of the manifest. No segment has traces of blocks that were removed up to it.
	Purged uint64 `json:"purged,omitempty"`
}

// segment covers the blocks with the numbers [First, End).
type segment struct {
	First  uint32 `json:"first"`
	End    uint32 `json:"end"`
	Traces uint64 `json:"traces"` // in Keys, including those of blocks that are gone
	Keys   table  `json:"keys"`
	Pairs  table  `json:"pairs"`
}

// numbered is a block and its number. The number of a part is twice that, plus one for out-of-window traces.
type numbered struct {
	id     ulid.ULID
	number uint32
}

func newIndex(f folder, r root, blocks []numbered) *Index {
	x := &Index{root: r, folder: f, blocks: blocks}
	x.byNumber = sync.OnceValue(func() map[uint32]ulid.ULID {
		ids := make(map[uint32]ulid.ULID, len(blocks))
		for _, b := range blocks {
			ids[b.number] = b.id
		}
		return ids
	})
	x.contents = sync.OnceValue(func() (text string) {
		for i := range r.Segments {
			text += r.Segments[i].Keys.Name + " "
		}
		covered := 0 // while the segments stay the same, blocks can only leave
		for _, b := range blocks {
			if x.covers(b.number) {
				covered++
			}
		}
		return text + strconv.Itoa(covered)
	})
	return x
}

// Contents is equal for two versions of the index only if Find and SharedBy give the same results. It does not
// change with each step of a round, so it serves as a cache key.
func (x *Index) Contents() string { return x.contents() }

// Traces returns the number of traces in all segments.
func (x *Index) Traces() (n uint64) {
	for i := range x.Segments {
		n += x.Segments[i].Traces
	}
	return n
}

// New returns an empty index. Advance stores it.
func New(store backend.Store, id tenant.ID) *Index {
	return newIndex(folder{store, traceindex.Prefix(id)}, root{}, nil)
}

// ErrUnusable reports a root that is corrupt, or of a later version.
var ErrUnusable = errors.New("the root of the trace index is unusable")

// Read returns a tenant's index, or nil if it has none. It returns known, which may be nil, if that is still
// the newest.
func Read(ctx context.Context, store backend.Store, id tenant.ID, known *Index) (*Index, error) {
	f, tag := folder{store, traceindex.Prefix(id)}, backend.Tag("")
	if known != nil {
		tag = known.tag
	}
	b, tag, err := store.Read(ctx, f.prefix+rootObject, tag)
	switch {
	case errors.Is(err, backend.ErrNotModified):
		return known, nil
	case errors.Is(err, backend.ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, err
	}
	block.Count(ctx, len(b))
	x, err := decode(f, b)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w", ErrUnusable, f.prefix+rootObject, err)
	}
	x.tag = tag
	return x, nil
}

func (x *Index) encode() []byte {
	b := binary.LittleEndian.AppendUint32([]byte(magic), version)
	b = binary.LittleEndian.AppendUint32(append(b, 0, 0, 0, 0), uint32(len(x.blocks)))
	for _, n := range x.blocks {
		b = binary.LittleEndian.AppendUint32(append(b, n.id[:]...), n.number)
	}
	text, _ := json.Marshal(&x.root) // it has only numbers, strings and times of this era
	b = append(b, text...)
	binary.LittleEndian.PutUint32(b[12:], crc32.Checksum(b[headerBytes:], castagnoli))
	return b
}

func decode(f folder, b []byte) (*Index, error) {
	if len(b) < headerBytes+4 || string(b[:len(magic)]) != magic {
		return nil, errCorrupt
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v != version {
		return nil, fmt.Errorf("it has version %d, and this release reads %d", v, version)
	}
	n, rest := int64(binary.LittleEndian.Uint32(b[headerBytes:])), b[headerBytes+4:]
	if crc32.Checksum(b[headerBytes:], castagnoli) != binary.LittleEndian.Uint32(b[12:]) || n*blockBytes > int64(len(rest)) {
		return nil, errCorrupt
	}
	blocks := make([]numbered, n)
	for i := range blocks {
		blocks[i], rest = numbered{ulid.ULID(rest[:16]), binary.LittleEndian.Uint32(rest[16:])}, rest[blockBytes:]
	}
	var r root
	if err := json.Unmarshal(rest, &r); err != nil {
		return nil, errCorrupt
	}
	if slices.ContainsFunc(r.tables(), func(t *table) bool { return t.Pages < 1 || len(t.Sizes) == 0 }) || r.Round != nil && !r.Round.valid(len(r.Segments)) {
		return nil, errCorrupt
	}
	return newIndex(f, r, blocks), nil
}

// tables returns all tables that the root names.
func (r *root) tables() (list []*table) {
	for i := range r.Segments {
		list = append(list, &r.Segments[i].Keys, &r.Segments[i].Pairs)
	}
	if d := r.Round; d != nil {
		for i := range d.Runs {
			list = append(list, &d.Runs[i].Keys)
		}
		for i := range d.Found {
			list = append(list, &d.Found[i])
		}
		list = append(list, &d.Segment.Keys, &d.Segment.Pairs)
	}
	return list
}

// Bytes returns about how much memory the index takes.
func (x *Index) Bytes() int64 {
	if x == nil {
		return 0
	}
	return 4096 + 64*int64(len(x.blocks))
}

func (x *Index) numberOf(id ulid.ULID) (number uint32, listed bool) {
	i, listed := slices.BinarySearchFunc(x.blocks, id, func(b numbered, id ulid.ULID) int { return b.id.Compare(id) })
	if listed {
		number = x.blocks[i].number
	}
	return number, listed
}

func (x *Index) covers(number uint32) bool {
	_, unreadable := slices.BinarySearch(x.Unreadable, number)
	return !unreadable && (x.Round == nil || number < x.Round.Segment.First)
}

// Covers reports whether the index has the traces of a block.
func (x *Index) Covers(id ulid.ULID) bool {
	n, listed := x.numberOf(id)
	return listed && x.covers(n)
}

// Tried reports whether a finished round has covered a block, or has failed to read it.
func (x *Index) Tried(id ulid.ULID) bool {
	n, listed := x.numberOf(id)
	return listed && (x.Round == nil || n < x.Round.Segment.First)
}

// align calls yield for each block of a manifest that has traces, with its place in x.blocks or nil.
func (x *Index) align(blocks []*manifest.Entry, yield func(*manifest.Entry, *numbered)) {
	rest := x.blocks
	for _, e := range blocks {
		for len(rest) > 0 && rest[0].id != e.ID && rest[0].id.Compare(e.ID) < 0 {
			rest = rest[1:]
		}
		switch {
		case e.Traces() == 0:
		case len(rest) > 0 && rest[0].id == e.ID:
			yield(e, &rest[0])
			rest = rest[1:]
		default:
			yield(e, nil)
		}
	}
}

// Lacking returns the blocks of a manifest whose traces the index does not have.
func (x *Index) Lacking(blocks []*manifest.Entry) (list []*manifest.Entry) {
	x.align(blocks, func(e *manifest.Entry, b *numbered) {
		if b == nil || !x.covers(b.number) {
			list = append(list, e)
		}
	})
	return list
}

// Delete deletes a tenant's index.
func Delete(ctx context.Context, store backend.Store, id tenant.ID) error {
	x := New(store, id)
	if err := x.deleteUnused(ctx); err != nil {
		return err
	}
	return store.Delete(ctx, x.prefix+rootObject)
}

// deleteUnused deletes the objects of all rounds, except those of the segments.
func (x *Index) deleteUnused(ctx context.Context) error {
	used := map[string]bool{}
	for _, t := range x.tables() {
		for n := range t.Sizes {
			used[t.object(n)] = true
		}
	}
	var unused []string
	err := x.store.List(ctx, x.prefix, func(o backend.Object) error {
		if name := o.Key[len(x.prefix):]; len(name) > ulid.EncodedSize && name[ulid.EncodedSize] == '.' && !used[name] {
			unused = append(unused, o.Key)
		}
		return nil
	})
	if err != nil || len(unused) == 0 {
		return err
	}
	return x.store.Delete(ctx, unused...)
}
