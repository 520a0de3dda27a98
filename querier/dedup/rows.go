package dedup

import (
	"context"

	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
)

// Rows returns, for each batch of an opened source, the rows that are duplicates, or nil if it has
// none. list is what was found in that source. Rows is safe for concurrent use.
func (f *Finder) Rows(ctx context.Context, o *snapshot.Opened, list []Found) ([]storage.Bitmap, error) {
	out := make([]storage.Bitmap, len(o.Batches))
	for _, d := range list {
		places, err := f.placesOf(ctx, o, d.Part)
		if err != nil {
			return nil, err
		}
		for t := range d.Each {
			if n, at, ok := places.find(t.Place); ok {
				if out[n] == nil {
					out[n] = storage.NewBitmap(o.Batches[n].Rows())
				}
				first := places.traces[n].First
				mark(out[n], first[at], first[at+1], t.Spans)
			}
		}
	}
	return out, nil
}

// inOwnRowGroups returns those of some traces that this shard scans in the later of their two parts. It returns none
// if that part fails.
func (f *Finder) inOwnRowGroups(ctx context.Context, later *snapshot.Part, shared []duplicates.Shared) (own []duplicates.Shared, err error) {
	if f.s.RowGroupsOf(later.Source).All() {
		return shared, nil
	}
	err = f.s.ReadOne(ctx, later.Source, func(ctx context.Context, _ storage.Source) error {
		o, err := f.s.Open(ctx, later.Source)
		if err != nil {
			return err
		}
		from, to := f.s.OwnBatches(later.Source, len(o.Batches))
		places, err := f.placesOf(ctx, &snapshot.Opened{Batches: o.Batches[from:to]}, later)
		for k := 0; k < len(shared) && err == nil; k++ {
			if _, _, ok := places.find(shared[k].Later); ok {
				own = append(own, shared[k])
			}
		}
		return err
	})
	return own, err
}

// mark sets some spans of the trace in the rows [from, to). If spans is nil it sets all.
func mark(rows storage.Bitmap, from, to uint32, spans []uint32) {
	if spans == nil {
		rows.SetRange(int(from), int(to))
	}
	for _, n := range spans {
		rows.Set(int(from + n))
	}
}

// places finds the traces of a part in the batches that the query has of its source.
type places struct {
	traces []*storage.TraceRows // by batch; nil if the batch does not belong to the part
	first  []int                // by batch: the place of its first trace in the part
	last   int                  // the batch of the previous hit
}

func (f *Finder) placesOf(ctx context.Context, o *snapshot.Opened, part *snapshot.Part) (p places, err error) {
	p = places{traces: make([]*storage.TraceRows, len(o.Batches)), first: make([]int, len(o.Batches))}
	for n, b := range o.Batches {
		if part.Live() && n != part.Batch {
			continue
		}
		if p.traces[n], err = storage.TraceIDsOf(ctx, b); err != nil {
			return p, err
		}
		if !part.Live() {
			p.first[n] = int(p.traces[n].Ordinal)
		}
		if part.OutOfWindow { // the normal traces of the block come first
			p.first[n] -= int(f.s.Sources[part.Source].Handle.(*block.Part).Block().Meta().Normal.Traces)
		}
	}
	return p, nil
}

// find returns the batch that has the trace at a place, and the trace's index there. ok is false
// if the trace is in another shard. It is fastest for ascending places.
func (p *places) find(place uint32) (batch, at int, ok bool) {
	for k := range p.traces {
		n := (p.last + k) % len(p.traces)
		if t := p.traces[n]; t != nil {
			if at = int(place) - p.first[n]; at >= 0 && at < len(t.IDs) {
				p.last = n
				return n, at, true
			}
		}
	}
	return 0, 0, false
}
