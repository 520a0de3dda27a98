package offline

import (
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
)

// Block says how to read a block's data.parquet. Its bitmaps are sets of the file's rows.
type Block struct {
	*manifest.Entry
	// Columns are the columns of the file in order, without the JSON columns at its end.
	Columns []block.Column
	// Counted excludes duplicates, Copies and deleted traces. It may include rows outside the time range.
	Counted storage.Bitmap
	// Copies has the rows for which a merged span counts, without redacted attributes. The other copies of their spans
	// may be in any block.
	Copies map[int]Span
	// Redacted has the rows that must not show an attribute, but may still hold it.
	Redacted map[redaction.Attribute]storage.Bitmap
}

// Blocks calls yield for each block that may have spans in a time range, in the order of their IDs.
func (r *Reader) Blocks(ctx context.Context, within storage.TimeRange, yield func(*Block) error) error {
	return r.run(ctx, func(ctx context.Context, s *view.Set) error {
		sources := s.InRange(within)
		s.Begin(view.Spans, slices.Clone(sources))
		slices.Sort(sources) // the two parts of a block are then neighbours
		var open *Block
		for round := range slices.Chunk(sources, concurrency) {
			s.FreeMemory(ctx)
			parts := make([]*Block, len(round))
			err := checked(s, s.Prepare(ctx, round))
			if err == nil {
				err = checked(s, s.Read(ctx, round, func(ctx context.Context, k int, _ storage.Source) (err error) {
					parts[k], err = r.describe(ctx, s, round[k])
					return err
				}))
			}
			if err != nil {
				return err
			}
			for _, part := range parts {
				if open != nil && open.Entry == part.Entry {
					open.add(part)
					continue
				}
				if open != nil {
					if err := yield(open); err != nil {
						return err
					}
				}
				open = part
			}
		}
		if open == nil {
			return nil
		}
		return yield(open)
	})
}

// describe returns a Block with the rows of one part. It is safe for concurrent use.
func (r *Reader) describe(ctx context.Context, s *view.Set, source int32) (*Block, error) {
	batches, err := s.View(source).Batches(ctx)
	if err != nil {
		return nil, err
	}
	p, err := r.openPart(ctx, s, source)
	if err != nil {
		return nil, err
	}
	rows := int(p.entry.Rows())
	b := &Block{Entry: p.entry, Columns: p.index.Columns, Counted: storage.NewBitmap(rows), Redacted: map[redaction.Attribute]storage.Bitmap{}}
	for n := range batches {
		counted, err := batches[n].Rows(ctx)
		if err != nil {
			return nil, err
		}
		setFrom(b.Counted, p.first[n], counted)
		for _, rule := range p.redactions {
			redacted, err := rule.RowsOf(ctx, p.Batches[n])
			if err != nil {
				return nil, err
			}
			if b.Redacted[rule.Attribute] == nil {
				b.Redacted[rule.Attribute] = storage.NewBitmap(rows)
			}
			setFrom(b.Redacted[rule.Attribute], p.first[n], redacted)
		}
	}
	b.Copies, err = p.copies(ctx, s.View(source))
	return b, err
}

// copies returns Block.Copies for the part. The query is charged for them.
func (p *part) copies(ctx context.Context, v view.View) (map[int]Span, error) {
	out := map[int]Span{}
	rows, err := v.CopyRows(ctx)
	for n := 0; n < len(rows) && err == nil; n++ {
		if rows[n].Any() {
			err = p.addCopies(ctx, n, rows[n], out)
		}
	}
	return out, err
}

func (p *part) addCopies(ctx context.Context, n int, rows storage.Bitmap, to map[int]Span) error {
	t, err := storage.TraceIDsOf(ctx, p.Batches[n])
	if err != nil {
		return err
	}
	var traces []uint32
	for at := range t.IDs {
		if rows.CountRange(int(t.First[at]), int(t.First[at+1])) > 0 {
			traces = append(traces, uint32(at))
		}
	}
	ctx, done := memory.Step(ctx)
	defer done()
	return p.eachTrace(ctx, n, traces, func(at uint32, spans []Span) error {
		size := 0
		for i, s := range spans {
			if row := int(t.First[at]) + i; rows.Has(row) {
				to[p.first[n]+row] = Span{Resource: slices.Clone(s.Resource), Scope: slices.Clone(s.Scope), Raw: slices.Clone(s.Raw)}
				size += len(s.Resource) + len(s.Scope) + len(s.Raw)
			}
		}
		return memory.Of(ctx).Query().Charge(int64(size))
	})
}

// add adds the rows of the block's other part.
func (b *Block) add(part *Block) {
	setFrom(b.Counted, 0, part.Counted)
	maps.Copy(b.Copies, part.Copies)
	for attribute, rows := range part.Redacted {
		setFrom(rows, 0, b.Redacted[attribute])
		b.Redacted[attribute] = rows
	}
}

// setFrom adds rows that are numbered from first.
func setFrom(to storage.Bitmap, first int, rows storage.Bitmap) {
	word, shift := first/64, first%64
	for w, bits := range rows {
		if low := bits << shift; low != 0 {
			to[word+w] |= low
		}
		if high := bits >> (64 - shift); high != 0 {
			to[word+w+1] |= high
		}
	}
}

// openPart opens a source. It must be called within Set.Read.
func (r *Reader) openPart(ctx context.Context, s *view.Set, source int32) (p *part, err error) {
	src := &s.Sources[source]
	p = &part{source: src.Handle.(*block.Part), entry: src.Entry}
	if p.Opened, err = s.Open(ctx, source); err != nil {
		return nil, err
	}
	if p.index, err = p.source.Block().Index(ctx); err != nil {
		return nil, err
	}
	row := 0
	if src.OutOfWindow {
		row = int(src.Entry.Normal.Rows)
	}
	for _, b := range p.Batches {
		p.first, row = append(p.first, row), row+b.Rows()
	}
	pending, err := deletion.Redactions(r.store, s.Cache, r.Tenant, r.Manifest.Tombstones, src.Entry.AppliedTombstones)
	if err != nil {
		return nil, err
	}
	for _, rule := range pending {
		if affected, err := (redaction.List{rule}).Affects(ctx, p.source); err != nil {
			return nil, err
		} else if affected {
			p.redactions = append(p.redactions, rule)
		}
	}
	return p, nil
}
