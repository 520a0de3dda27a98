package exemplars

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

// ReadIfInMemory reads exemplars at once if their batch is not part of a block, so that they do not keep
// the batch in memory.
func ReadIfInMemory(r *scan.Scan, found []*Span) error {
	// A block reports no bytes to read if its span IDs are cached, but names and services may not be.
	if _, inFile := r.Batch.(storage.Paged); inFile || r.Batch.Bytes(storage.Field{Of: storage.OfSpanID}) > 0 {
		return nil
	}
	return r.WhileReading(func() error { return Read(r.Ctx, found) })
}

// byBatch returns the exemplars grouped by batch.
func byBatch(list []*Span) []*Span {
	places := map[*Batch]int{}
	var of [][]*Span
	for _, e := range list {
		n, ok := places[e.Batch]
		if !ok {
			n = len(of)
			places[e.Batch], of = n, append(of, nil)
		}
		of[n] = append(of[n], e)
	}
	return slices.Concat(of...)
}

// Read reads the IDs and labels of the spans, and resolves ties. A span that cannot be read keeps its
// Batch and is not an error, because the counts are still right and there are other exemplars.
func Read(ctx context.Context, list []*Span) error {
	list = byBatch(list)
	if err := readSpans(ctx, list); err != nil {
		return err
	}
	var ties []*Span
	for _, e := range list {
		ties = append(ties, e.Ties...)
	}
	if err := readSpans(ctx, byBatch(ties)); err != nil {
		return err
	}
	for _, e := range list {
		for _, o := range e.Ties {
			if o.Batch == nil && (e.Batch != nil || compareSpans(o, e) < 0) {
				e.Batch, e.ID, e.Labels, e.Point = nil, o.ID, o.Labels, o.Point
			}
		}
		e.Ties = nil
	}
	return nil
}

// compareSpans orders exemplars that have been read by ID, service and name.
func compareSpans(a, b *Span) int {
	return cmp.Or(bytes.Compare(a.ID[:], b.ID[:]), strings.Compare(a.Labels[0].Value.S, b.Labels[0].Value.S), strings.Compare(a.Labels[1].Value.S, b.Labels[1].Value.S))
}

func readSpans(ctx context.Context, list []*Span) error {
	var from *Batch
	var fields [3]fieldTexts // one for each of exemplarReads
	check := storage.NewCancelCheck(ctx)
	prefetch, done := prefetcher{list: list}, func() {}
	defer func() { done() }()
	for _, e := range list {
		if err := check.Step(1); err != nil {
			return err
		}
		if e.Batch == nil {
			continue
		}
		if e.Batch != from {
			prefetch.next(ctx)
			done()
			from, done = e.Batch, storage.UsePrefetched(e.Batch.Batch)
			for i, f := range exemplarReads {
				fields[i] = fieldTexts{batch: from.Batch, field: f}
			}
		}
		shown := e.Row
		for _, row := range e.EqualRows {
			for i := range fields {
				if order := strings.Compare(fields[i].at(ctx, int(row)), fields[i].at(ctx, shown)); order != 0 {
					if order < 0 {
						shown = int(row)
					}
					break
				}
			}
		}
		id, service, name := fields[0].at(ctx, shown), fields[1].at(ctx, shown), fields[2].at(ctx, shown)
		if cmp.Or(fields[0].err, fields[1].err, fields[2].err) != nil {
			if ctx.Err() != nil {
				return ctx.Err()
			}
			continue
		}
		e.Row = shown
		copy(e.ID[:], id)
		e.Labels = []traceql.Attribute{
			{Name: "resource.service.name", Value: datum.Clone(traceql.Value{Type: traceql.String, S: service})},
			{Name: "name", Value: datum.Clone(traceql.Value{Type: traceql.String, S: name})},
		}
		if e.OnRead != nil {
			e.OnRead(e)
		}
		if e.Field != nil {
			e.readField(ctx)
		}
		e.Batch, e.EqualRows = nil, nil
	}
	return nil
}

// readField adds the span's value of e.Field to its labels.
func (e *Span) readField(ctx context.Context) {
	r, err := scan.Begin(ctx, e.Batch.Batch)
	if err != nil {
		return
	}
	defer r.End()
	name := e.Field.String()
	if read, err := r.Reader(*e.Field); err == nil && !slices.ContainsFunc(e.Labels, func(a traceql.Attribute) bool { return a.Name == name }) {
		e.Labels = append(e.Labels, traceql.Attribute{Name: name, Value: datum.Clone(datum.Expressible(read(e.Row)))})
	}
}

// prefetchBatches is how many batches are prefetched ahead of the one being read.
const prefetchBatches = 32

// exemplarReads are the fields that exemplars show.
var exemplarReads = []storage.Field{{Of: storage.OfSpanID}, {Of: storage.OfService}, {Of: storage.OfName}}

// prefetcher prefetches the columns for a list of exemplars that is grouped by batch.
type prefetcher struct {
	list    []*Span // not yet prefetched
	last    *Batch
	pending int // batches prefetched but not yet read, apart from the next one
}

// next must be called before each batch is read.
func (a *prefetcher) next(ctx context.Context) {
	for a.pending--; a.pending < prefetchBatches && len(a.list) > 0; a.list = a.list[1:] {
		from := a.list[0].Batch
		if from == nil || from == a.last {
			continue
		}
		a.last = from
		a.pending++
		Prefetch(ctx, from.Batch, exemplarReads, a.rowsIn(from))
	}
}

// rowsIn returns the rows of the next exemplars, which are in a batch, in ascending order.
func (a *prefetcher) rowsIn(b *Batch) (rows []int) {
	for i := 0; i < len(a.list) && a.list[i].Batch == b; i++ {
		rows = append(rows, a.list[i].Row)
		for _, row := range a.list[i].EqualRows {
			rows = append(rows, int(row))
		}
	}
	slices.Sort(rows)
	return rows
}

// PagePrefetcher is a storage.Paged that can request the pages of some ascending rows from remote storage. PrefetchPages
// returns false if the whole columns are the better choice.
type PagePrefetcher interface {
	PrefetchPages(ctx context.Context, fields []storage.Field, rows []int) bool
}

// Prefetch requests fields for some ascending rows of a batch, without waiting. Exemplars have the smallest trace IDs, so
// they mostly lie in the first page.
func Prefetch(ctx context.Context, b storage.Batch, fields []storage.Field, rows []int) {
	if p, ok := b.(PagePrefetcher); ok && p.PrefetchPages(ctx, fields, rows) {
		return
	}
	if p, ok := b.(storage.Prefetcher); ok {
		p.Prefetch(ctx, fields, false, func() bool { return true })
	}
}

// fieldTexts reads one field for a few rows of a batch. It reads single pages where that is cheaper.
type fieldTexts struct {
	batch storage.Batch
	field storage.Field
	pages []textPage // already read; a whole column counts as one page
	err   error      // the first read error
}

type textPage struct {
	column   storage.Column
	from, to int
}

// at returns the string or bytes of a row. It returns "" after an error.
func (f *fieldTexts) at(ctx context.Context, row int) string {
	for _, p := range f.pages {
		if p.from <= row && row < p.to {
			return textAt(p.column, row-p.from)
		}
	}
	if f.err != nil {
		return ""
	}
	p := textPage{to: math.MaxInt}
	if b, ok := f.batch.(storage.Paged); ok && b.ByPage(ctx, f.field) {
		p.column, p.from, p.to, f.err = b.Page(ctx, f.field, row)
	} else {
		p.column, f.err = f.batch.Column(ctx, f.field)
	}
	if f.err != nil {
		return ""
	}
	f.pages = append(f.pages, p)
	return textAt(p.column, row-p.from)
}

func textAt(c storage.Column, row int) string {
	if n := c.Number(row); n >= 0 {
		return c.Value(n).Text
	}
	return ""
}
