package view

import (
	"bytes"
	"cmp"
	"context"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/trace"
)

// The trace table of a merged block has the summary of every trace, and is decoded as a whole. A query over many days
// wants a few summaries from each of many blocks, and gets those faster from the pages that have the traces.

const (
	// pagesOfBatch is the usual number of pages of a column in a row group.
	pagesOfBatch = 6
	// batchesPerPage is for how many row groups the trace table is decoded in the time that one page of outlineFields
	// takes, with a margin because the table may serve later queries too.
	batchesPerPage = 2
)

var outlineFields = []storage.Field{{Of: storage.OfStart}, {Of: storage.OfDuration}, {Of: storage.OfSpanID}, {Of: storage.OfParentID},
	{Of: storage.OfService}, {Of: storage.OfName}, {Of: storage.OfStatus}}

// fewOutlines is storage.Outliner.Outlines without the trace table. It returns nil if the table is the better choice.
func (v View) fewOutlines(ctx context.Context, ordinals []uint32) ([]storage.Outline, error) {
	part, isBlock := v.source().Handle.(*block.Part)
	if !isBlock || !part.Block().TimesAlone() {
		return nil, nil
	}
	few, err := v.inFewPages(ctx, part.Block(), ordinals)
	if err != nil || !few {
		return nil, err
	}
	found := make(map[uint32]storage.Outline, len(ordinals))
	err = v.eachOf(ctx, ordinals, outlineFields, func(_ int, b storage.Batch, traces []uint32) error {
		ctx, done := memory.Step(storage.WithFields(ctx, outlineFields))
		defer done()
		b, traces, err := storage.ExcerptOf(ctx, b, traces, outlineFields)
		if err != nil {
			return err
		}
		return addOutlines(ctx, b, traces, found)
	})
	if err != nil || len(found) < len(ordinals) {
		return nil, err
	}
	out := make([]storage.Outline, len(ordinals))
	for i, ordinal := range ordinals {
		out[i] = found[ordinal]
	}
	return out, nil
}

// inFewPages reports whether reading the pages of some traces costs less than the trace table.
func (v View) inFewPages(ctx context.Context, b *block.Block, ordinals []uint32) (bool, error) {
	o, err := v.set.Open(ctx, v.Source)
	if err != nil {
		return false, err
	}
	byBatch, err := o.ByBatch(ctx, ordinals)
	if err != nil {
		return false, err
	}
	pages := 0
	for _, traces := range byBatch {
		pages += min(len(traces), pagesOfBatch)
	}
	return b.ChoosePages(ctx, pages, len(byBatch)*int(max(v.set.Shard.Of, 1))/batchesPerPage)
}

// spanColumns has the outlineFields of a batch.
type spanColumns map[storage.FieldOf]storage.Column

func (c spanColumns) at(of storage.FieldOf, row int) storage.Value {
	return storage.ValueAt(c[of], row)
}

func (c spanColumns) id(of storage.FieldOf, row int) (id trace.SpanID) {
	copy(id[:], c.at(of, row).Text)
	return id
}

// compare orders spans as storage.Summary does to choose the root.
func (c spanColumns) compare(a, b int) int {
	order := cmp.Compare(c.at(storage.OfStart, a).Num, c.at(storage.OfStart, b).Num)
	for _, of := range []storage.FieldOf{storage.OfSpanID, storage.OfService, storage.OfName} {
		order = cmp.Or(order, strings.Compare(c.at(of, a).Text, c.at(of, b).Text))
	}
	return order
}

// addOutlines adds the outlines of some traces of a batch, by their ordinals.
func addOutlines(ctx context.Context, b storage.Batch, traces []uint32, to map[uint32]storage.Outline) error {
	t, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	c := spanColumns{}
	for _, f := range outlineFields {
		c[f.Of], err = b.Column(ctx, f)
		if err != nil {
			return err
		}
	}
	for _, at := range traces {
		o := c.outline(int(t.First[at]), int(t.First[at+1]))
		o.ID = t.IDs[at]
		to[t.OrdinalOf(at)] = o
	}
	return ctx.Err()
}

// outline describes the rows [from, to), which are those of one trace.
func (c spanColumns) outline(from, to int) storage.Outline {
	o := storage.Outline{Start: math.MaxUint64, Spans: to - from}
	starts, durations := c[storage.OfStart].Ints(), c[storage.OfDuration].Ints()
	services, root := map[string]storage.ServiceCount{}, -1
	for row := from; row < to; row++ {
		o.Start, o.End = min(o.Start, uint64(starts[row])), max(o.End, uint64(starts[row]+durations[row]))
		o.IDs = append(o.IDs, c.id(storage.OfSpanID, row))
		parent := c.id(storage.OfParentID, row)
		if !parent.IsZero() {
			o.Parents = append(o.Parents, parent)
		} else if root < 0 || c.compare(row, root) < 0 {
			root = row
		}
		name := c.at(storage.OfService, row).Text
		count := services[name]
		count.Spans++
		if c.at(storage.OfStatus, row).Num == storage.StatusError {
			count.Errors++
			o.Errors++
		}
		services[name] = count
	}
	for name, count := range services {
		count.Name = strings.Clone(name)
		o.Services = append(o.Services, count)
	}
	slices.SortFunc(o.Services, func(a, b storage.ServiceCount) int { return strings.Compare(a.Name, b.Name) })
	if root >= 0 {
		o.HasRoot, o.RootStart = true, uint64(starts[root])
		o.RootService, o.RootName = strings.Clone(c.at(storage.OfService, root).Text), strings.Clone(c.at(storage.OfName, root).Text)
	}
	o.Parents = notAmong(o.Parents, o.IDs)
	o.Orphans = len(o.Parents)
	return o
}

// notAmong removes from a list the IDs that another one has. It sorts the other.
func notAmong(list, other []trace.SpanID) []trace.SpanID {
	order := func(a, b trace.SpanID) int { return bytes.Compare(a[:], b[:]) }
	slices.SortFunc(other, order)
	return slices.DeleteFunc(list, func(id trace.SpanID) bool {
		_, found := slices.BinarySearchFunc(other, id, order)
		return found
	})
}
