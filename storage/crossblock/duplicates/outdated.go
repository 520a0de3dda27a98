package duplicates

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// Releases up to 0.6.0 wrote a row for each differing copy of a span, and took no parent from a link. Such rows are
// outdated: like a copy that differs from one in another source, they do not count as they are stored.

// OutdatedFields are the fields that AddOutdated reads of every batch.
var OutdatedFields = comparedThen

// AddOutdated adds the outdated rows of a batch to the differing copies, each as both of its own pair. first is the
// index that the batch's first trace has in its source.
func (c *Copies) AddOutdated(ctx context.Context, b storage.Batch, first uint32) error {
	t, err := storage.TraceIDsOf(ctx, b)
	if err != nil {
		return err
	}
	alike, err := rowsWithIDAndStartOfAnother(storage.WithFields(ctx, OutdatedFields), b, t)
	if err != nil {
		return err
	}
	linked, err := rowsWithParentInLink(ctx, b, t)
	if err != nil || len(alike)+len(linked) == 0 {
		return err
	}
	identifier, ok := b.(storage.Identifier)
	if !ok {
		return fmt.Errorf("a batch of type %T cannot identify the copies of spans", b)
	}
	rows := slices.Compact(slices.Sorted(slices.Values(append(alike, linked...))))
	hashes, err := identifier.Identities(ctx, trace.SameSpan, rows)
	if err != nil {
		return err
	}
	keys, copies := make([]trace.SpanKey, len(rows)), map[trace.SpanKey]int{}
	for k := range hashes {
		keys[k], _ = trace.KeyAndDuration(hashes[k])
		copies[keys[k]]++
	}
	for k, row := range rows {
		if _, isLinked := slices.BinarySearch(linked, row); keys[k] != 0 && (isLinked || copies[keys[k]] > 1) {
			next, _ := slices.BinarySearch(t.First, row+1)
			own := Copy{first + uint32(next-1), row - t.First[next-1]}
			c.differing = append(c.differing, Differing{t.IDs[next-1], keys[k], own, own})
		}
	}
	return nil
}

func rowsWithIDAndStartOfAnother(ctx context.Context, b storage.Batch, t *storage.TraceRows) (rows []uint32, err error) {
	column, err := b.Column(ctx, storage.Field{Of: storage.OfStart})
	if err != nil {
		return nil, err
	}
	ids, err := b.Column(ctx, storage.Field{Of: storage.OfSpanID})
	if err != nil {
		return nil, err
	}
	type row struct {
		start  int64
		id     uint64
		number uint32
	}
	compare := func(a, b row) int { return cmp.Or(cmp.Compare(a.id, b.id), cmp.Compare(a.start, b.start)) }
	starts, own := column.Ints(), []row(nil)
	for at := range t.IDs {
		own = own[:0]
		for r := t.First[at]; r < t.First[at+1]; r++ {
			var id trace.SpanID
			copy(id[:], storage.ValueAt(ids, int(r)).Text)
			own = append(own, row{starts[r], binary.LittleEndian.Uint64(id[:]), r})
		}
		slices.SortFunc(own, compare)
		for i := 1; i < len(own); i++ {
			if compare(own[i-1], own[i]) == 0 {
				rows = append(rows, own[i-1].number, own[i].number)
			}
		}
	}
	return rows, ctx.Err()
}

// rowsWithParentInLink returns, in ascending order, the rows without a parent ID for which trace.LinkedParent may find one.
func rowsWithParentInLink(ctx context.Context, b storage.Batch, t *storage.TraceRows) (rows []uint32, err error) {
	keys, err := b.Keys(ctx, storage.OfLink)
	if err != nil || !slices.Contains(keys, trace.RefTypeKey) {
		return nil, err
	}
	fields := []storage.Field{{Of: storage.OfParentID}, {Of: storage.OfLink, Key: trace.RefTypeKey}, {Of: storage.OfLinkTrace}}
	ctx = storage.WithFields(ctx, fields)
	columns := make([]storage.Column, len(fields))
	for i, f := range fields {
		if columns[i], err = b.Column(ctx, f); err != nil {
			return nil, err
		}
	}
	parents, types, targets := columns[0], columns[1], columns[2]
	for at, id := range t.IDs {
		for row := int(t.First[at]); row < int(t.First[at+1]); row++ {
			if parents.Number(row) >= 0 {
				continue
			}
			linked := storage.ValueAt(targets, row).List
			for k, v := range storage.ValueAt(types, row).List {
				if v.Text == trace.ChildOf && k < len(linked) && linked[k].Text == string(id[:]) {
					rows = append(rows, uint32(row))
					break
				}
			}
		}
	}
	return rows, nil
}
