package load

import (
	"context"
	"fmt"
	"strings"

	"github.com/clewtrace/clew/storage/block/cache"
	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// The index is read in parts. Each part is read when a query first needs it and has its own cache entry.
// Searching for spans needs neither the IDs nor the times of traces, and checking whether a trace exists
// needs only the IDs.

// SearchSections is the set of sections needed to search for spans.
var SearchSections = index.Sections(index.SectionTables, index.SectionShapes, index.SectionRowGroups, index.SectionPages, index.SectionNames, index.SectionCuts)

// IndexError wraps err with the block ID and the name of the index object.
func (b *Block) IndexError(err error) error {
	return fmt.Errorf("open block %s: %s: %w", b.ID, object.Index, err)
}

// Header returns the header of the index object. The Block keeps its own reference, because insertion into
// the cache is asynchronous.
func (b *Block) Header(ctx context.Context) (*index.Header, error) {
	if h := b.indexHeader.Load(); h != nil {
		return h, nil
	}
	h, err := cache.Load(ctx, b.Cache, b.Key(cache.Header, 0, 0), func() (*index.Header, int64, error) {
		o, _ := b.meta.Object(object.Index)
		data, err := b.Read(ctx, object.Index, 0, min(o.Size, index.HeaderMax))
		if err != nil {
			return nil, 0, err
		}
		h, err := index.ParseHeader(data)
		return h, index.HeaderMax, err
	})
	if err == nil {
		b.indexHeader.Store(h)
		b.prefetched.expect(object.Index, wantedOf(scannedSections(h)))
	}
	return h, err
}

// Sections reads and decompresses sections. Nearby sections share a request. The result may alias the
// bytes that were read.
func (b *Block) Sections(ctx context.Context, want index.SectionSet) (*index.RawSections, error) {
	h, err := b.Header(ctx)
	if err != nil {
		return nil, err
	}
	raw := new(index.RawSections)
	for i := 0; i < len(h.Sections); {
		if !want.Has(h.Sections[i].ID) {
			i++
			continue
		}
		from, to, next, wanted := h.Sections[i].Offset, h.Sections[i].Offset+h.Sections[i].Length, i+1, int64(h.Sections[i].Length)
		for k := i + 1; k < len(h.Sections) && h.Sections[k].Offset <= to+b.gap; k++ {
			if want.Has(h.Sections[k].ID) {
				to, next, wanted = h.Sections[k].Offset+h.Sections[k].Length, k+1, wanted+int64(h.Sections[k].Length)
			}
		}
		var data []byte
		if to > from {
			if data, err = b.readFor(ctx, object.Index, from, to-from, wanted); err != nil {
				return nil, err
			}
		}
		for ; i < next; i++ {
			s := &h.Sections[i]
			if !want.Has(s.ID) || s.ID > index.LastSection {
				continue
			}
			err := WithSlot(ctx, func() (err error) {
				raw[s.ID], err = s.Unpack(data, from)
				return err
			})
			if err != nil {
				return nil, err
			}
		}
	}
	return raw, nil
}

// Index returns what searches need of the index, without the trace table.
func (b *Block) Index(ctx context.Context) (*index.Index, error) {
	x, err := cache.Load(ctx, b.Cache, b.Key(cache.Index, 0, 0), func() (*index.Index, int64, error) {
		raw, err := b.Sections(ctx, SearchSections)
		if err != nil {
			return nil, 0, err
		}
		var x *index.Index
		err = WithSlot(ctx, func() (err error) {
			x, err = raw.Decode(SearchSections)
			return err
		})
		if err != nil {
			return nil, 0, err
		}
		if uint64(x.Rows) != b.meta.Rows {
			return nil, 0, object.Corruptf("%d rows: %s says %d", x.Rows, object.Meta, b.meta.Rows)
		}
		return x, x.Cost() + int64(len(raw[index.SectionRowGroups])), nil
	})
	if err != nil {
		return nil, b.IndexError(err)
	}
	return x, nil
}

// IDs returns the trace IDs of the block in the order of the trace table.
func (b *Block) IDs(ctx context.Context) ([]trace.ID, error) {
	ids, err := cache.Load(ctx, b.Cache, b.Key(cache.TraceIDs, 0, 0), func() ([]trace.ID, int64, error) {
		raw, err := b.Sections(ctx, 1<<index.SectionTraceIDs)
		if err != nil {
			return nil, 0, err
		}
		data := raw[index.SectionTraceIDs]
		if uint64(len(data)) != 16*b.meta.Traces {
			return nil, 0, object.Corruptf("%d bytes of trace IDs: %s says %d traces", len(data), object.Meta, b.meta.Traces)
		}
		return index.AsIDs(data), int64(len(data)), nil
	})
	if err != nil {
		return nil, b.IndexError(err)
	}
	return ids, nil
}

// OperationStats returns the operations of the block. Each rollup is reduced to its last minute, without
// counts.
func (b *Block) OperationStats(ctx context.Context) ([]index.OperationStats, error) {
	ops, err := cache.Load(ctx, b.Cache, b.Key(cache.Operations, 0, 0), func() ([]index.OperationStats, int64, error) {
		raw, err := b.Sections(ctx, 1<<index.SectionOperations)
		if err != nil {
			return nil, 0, err
		}
		ops, err := index.LastMinutes(raw[index.SectionOperations])
		size := int64(len(ops)) * 160
		for i := range ops { // the names must not keep the section in memory
			ops[i].Service, ops[i].Name = strings.Clone(ops[i].Service), strings.Clone(ops[i].Name)
			size += int64(len(ops[i].Service) + len(ops[i].Name))
		}
		return ops, size, err
	})
	if err != nil {
		return nil, b.IndexError(err)
	}
	return ops, nil
}

// LacksHeader reports whether Header would have to read.
func (b *Block) LacksHeader() bool {
	return b.indexHeader.Load() == nil && !b.Cached(cache.Header, 0, 0)
}

// DecodeSections reads and decodes some sections, without the cache. It also returns their size.
func (b *Block) DecodeSections(ctx context.Context, want index.SectionSet) (x *index.Index, bytes int64, err error) {
	raw, err := b.Sections(ctx, want)
	if err != nil {
		return nil, 0, err
	}
	for _, section := range raw {
		bytes += int64(cap(section))
	}
	err = WithSlot(ctx, func() error {
		x, err = raw.Decode(want)
		return err
	})
	return x, bytes, err
}

// SectionOf returns the location of a section, or nil if the index lacks it.
func SectionOf(h *index.Header, id index.Section) *index.SectionPlace {
	for i := range h.Sections {
		if h.Sections[i].ID == id {
			return &h.Sections[i]
		}
	}
	return nil
}
