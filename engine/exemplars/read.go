package exemplars

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/engine/datum"
	"github.com/clewtrace/clew/engine/scan"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
)

func ReadIfInMemory(r *scan.Scan, found []*Span) error {
	// A block has no bytes to read where its IDs are in the cache, but names and services may not be.
	if _, inFile := r.Batch.(storage.Paged); inFile || r.Batch.Bytes(storage.Field{Of: storage.OfSpanID}) > 0 {
		return nil
	}
	return r.WhileReading(func() error { return Read(r.Ctx, found) })
}

// byOrigin puts exemplars of the same batch next to each other.
func byOrigin(list []*Span) []*Span {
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

// Read reads the spans. Those of the same batch should come one after the
// other. Those that cannot be read stay as they are: there are others, and what was
// counted is right.
func Read(ctx context.Context, list []*Span) error {
	list = byOrigin(list)
	if err := readSpans(ctx, list); err != nil {
		return err
	}
	var ties []*Span
	for _, e := range list {
		ties = append(ties, e.Ties...)
	}
	if err := readSpans(ctx, byOrigin(ties)); err != nil {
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

// compareSpans orders exemplars that were read by ID, service and name.
func compareSpans(a, b *Span) int {
	return cmp.Or(bytes.Compare(a.ID[:], b.ID[:]), strings.Compare(a.Labels[0].Value.S, b.Labels[0].Value.S), strings.Compare(a.Labels[1].Value.S, b.Labels[1].Value.S))
}

func readSpans(ctx context.Context, list []*Span) error {
	var from *Batch
	var fields [3]fieldTexts // exemplarReads
	check := storage.NewCancelCheck(ctx)
	ahead := exemplarsAhead{list: list}
	for _, e := range list {
		if err := check.Step(1); err != nil {
			return err
		}
		if e.Batch == nil {
			continue
		}
		if e.Batch != from {
			ahead.next(ctx)
			from = e.Batch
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

// readField reads what the span has in the field that it is shown for.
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

// batchesAhead is how many batches with exemplars are asked for before they are read.
const batchesAhead = 32

// exemplarReads are the fields that exemplars show.
var exemplarReads = []storage.Field{{Of: storage.OfSpanID}, {Of: storage.OfService}, {Of: storage.OfName}}

// exemplarsAhead asks for what a list of exemplars takes some batches before it is read.
type exemplarsAhead struct {
	list  []*Span // not asked for
	last  *Batch
	asked int // batches that are not read yet, beside the next one
}

// next is called before each batch is read.
func (a *exemplarsAhead) next(ctx context.Context) {
	for a.asked--; a.asked < batchesAhead && len(a.list) > 0; a.list = a.list[1:] {
		from := a.list[0].Batch
		if from == nil || from == a.last {
			continue
		}
		a.last = from
		a.asked++
		if b, ok := from.Batch.(storage.Prefetcher); ok {
			b.Prefetch(ctx, exemplarReads, false, func() bool { return true })
		}
	}
}

// fieldTexts reads a field of few rows of a batch: by page where that is cheaper.
type fieldTexts struct {
	batch storage.Batch
	field storage.Field
	pages []textPage // that were read; a whole column is one
	err   error      // of the first read that failed
}

type textPage struct {
	column   storage.Column
	from, to int
}

// at returns the text or the bytes that a row has; after an error nothing.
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
