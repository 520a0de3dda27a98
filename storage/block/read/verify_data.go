package read

import (
	"context"
	"fmt"
	"hash/crc32"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/trace"
)

// data verifies data.parquet in one sequential pass.
func (v *verifier) data(ctx context.Context) error {
	o, _ := v.b.Meta().Object(object.Data)
	at, sum := uint64(0), uint32(0)
	next := func(end uint64) ([]byte, error) {
		if end < at || end > o.Size {
			return nil, object.Corruptf("a row group up to byte %d: read %d of %d", end, at, o.Size)
		}
		data, err := v.b.Read(ctx, object.Data, at, end-at)
		at, sum = end, crc32.Update(sum, object.Castagnoli, data)
		return data, err
	}
	f, err := v.x.Fixed()
	for g := 0; err == nil && g < len(v.x.RowGroups); g++ {
		rg := &v.x.RowGroups[g]
		var data []byte
		if _, err = next(rg.Offset); err == nil {
			data, err = next(rg.Offset + rg.Bytes)
		}
		if err == nil {
			if err = v.group(ctx, &f, g, data); err != nil {
				return err // err already names the object
			}
		}
		if err == nil && v.indexes[g] > 0 {
			if data, err = next(at + v.indexes[g]); err == nil {
				_, err = index.OpenRowGroupIndex(data)
			}
			if err != nil {
				err = fmt.Errorf("row group %d: %w", g, err)
			}
		}
	}
	for err == nil && at < o.Size {
		_, err = next(min(o.Size, at+verifyRead))
	}
	if err == nil && o.CRC != 0 && sum != o.CRC {
		err = object.ErrChecksum
	}
	if err != nil {
		return fmt.Errorf("%s: %w", object.Data, err)
	}
	return nil
}

// group checks all pages of a row group, and compares its rows with the trace table.
func (v *verifier) group(ctx context.Context, f *index.FixedColumns, g int, data []byte) error {
	r := v.b.Group(v.x, g, 0)
	r.Hold(r.Group.Offset, data)
	for c := range r.Group.Chunks {
		chunk := &r.Group.Chunks[c]
		pages := chunk.Pages
		if chunk.Dict.Size > 0 {
			pages = append([]page.Place{chunk.Dict}, pages...)
		}
		for _, p := range pages {
			raw, err := r.Bytes(ctx, c, p)
			if err == nil {
				_, _, err = page.Open(raw, p)
			}
			if err != nil {
				return r.ColumnError(c, fmt.Errorf("page at %d: %w", p.Offset, err))
			}
		}
	}
	cols := &v.cols
	for i, c := range [...]int{f.TraceID, f.SpanID, f.Start, f.Duration} {
		dict, err := r.Dict(ctx, c)
		cols[i].Reset(v.x.Columns[c].Physical, dict)
		for n := 0; err == nil && n < len(r.Group.Pages); n++ {
			err = r.AppendPage(ctx, &cols[i], c, n)
		}
		if err == nil && cols[i].N != int(r.Group.Rows) {
			err = r.ColumnError(c, object.Corruptf("%d values of %d rows", cols[i].N, r.Group.Rows))
		}
		if err != nil {
			return err
		}
		cols[i].Seal()
	}
	t := &v.x.Traces
	for i := range int(r.Group.Rows) {
		id := (*trace.ID)(cols[0].Bytes(i))
		if n := v.found.Traces; n < uint64(len(t.IDs)) && uint64(t.FirstRow[n]) == v.found.Spans {
			v.found.Traces++
		}
		if n := v.found.Traces; n == 0 || *id != t.IDs[n-1] {
			return r.ColumnError(f.TraceID, object.Corruptf("row %d: trace %s does not match the index", r.Group.FirstRow+uint32(i), id))
		}
		v.found.Spans++
		v.found.Digest += SpanDigest(id, (*trace.SpanID)(cols[1].Bytes(i)), cols[2].Number(i), cols[3].Number(i))
	}
	return nil
}
