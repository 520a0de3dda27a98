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

// IndexBytes returns the size of the index object.
func (b *Block) IndexBytes() uint64 {
	o, _ := b.meta.Object(object.Index)
	return o.Size
}

// Header returns the header of the index object. The Block keeps its own reference, because insertion into
// the cache is asynchronous.
func (b *Block) Header(ctx context.Context) (*index.Header, error) {
	if h := b.indexHeader.Load(); h != nil {
		return h, nil
	}
	h, err := cache.Load(ctx, b.Cache, b.Key(cache.Header, 0, 0), func() (*index.Header, int64, error) {
		b.prefetchFront(ctx)
		data, err := b.Read(ctx, object.Index, 0, min(b.IndexBytes(), index.HeaderMax))
		if err != nil {
			return nil, 0, err
		}
		h, err := index.ParseHeader(data)
		return h, index.HeaderMax, err
	})
	if err == nil {
		b.indexHeader.Store(h)
	}
	return h, err
}

// Sections reads and decompresses sections. Nearby sections share a request, and a query sends all requests at
// once. The result may alias the bytes that were read.
func (b *Block) Sections(ctx context.Context, want index.SectionSet) (*index.RawSections, error) {
	h, err := b.Header(ctx)
	if err != nil {
		return nil, err
	}
	reads := b.sectionReads(h, want)
	b.prefetchPlanned(ctx, h, reads)
	raw := new(index.RawSections)
	var read ByteRange
	for i := range h.Sections {
		s := &h.Sections[i]
		if !want.Has(s.ID) || s.ID > index.LastSection {
			continue
		}
		if s.Length == 0 {
			if raw[s.ID], err = s.Unpack(nil, s.Offset); err != nil {
				return nil, err
			}
			continue
		}
		if !read.Has(s.Offset, s.Offset+s.Length) {
			read.Off = reads[0].From
			if read.Data, err = b.Read(ctx, object.Index, reads[0].From, reads[0].To-reads[0].From); err != nil {
				return nil, err
			}
			reads = reads[1:]
		}
		err := WithSlot(ctx, func() (err error) {
			raw[s.ID], err = s.Unpack(read.Data, read.Off)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return raw, nil
}

// sectionReads returns the ranges in which sections are read.
func (b *Block) sectionReads(h *index.Header, want index.SectionSet) []Span {
	var list []Span
	for i := range h.Sections {
		if s := &h.Sections[i]; want.Has(s.ID) && s.ID <= index.LastSection && s.Length > 0 {
			list = append(list, Span{From: s.Offset, To: s.Offset + s.Length})
		}
	}
	return joinSpans(list, b.gap)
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
