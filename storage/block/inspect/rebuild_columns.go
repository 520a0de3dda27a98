package inspect

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/parquet"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/trace"
)

// rowGroup reads a row group and adds it to the index.
func (r *rebuilder) rowGroup(ctx context.Context, f *parquet.RowGroup) error {
	x, g := &r.index.Index, len(r.index.Index.RowGroups)
	if len(f.Chunks) != len(x.Columns) || f.Rows <= 0 || f.Rows > int64(r.rows) {
		return object.Corruptf("%d columns of %d rows: want %d columns", len(f.Chunks), f.Rows, len(x.Columns))
	}
	rg := index.RowGroup{Rows: uint32(f.Rows), Offset: f.Chunks[0].Offset, Chunks: make([]index.Chunk, len(f.Chunks))}
	if g > 0 {
		last := &x.RowGroups[g-1]
		rg.FirstRow = last.FirstRow + last.Rows
	}
	rg.Wild = uint64(rg.FirstRow) >= r.normal
	r.pages = nil
	end := rg.Offset
	for _, c := range f.Chunks {
		if c.Offset != end || c.Size > page.MaxBytes {
			return object.Corruptf("a column of %d bytes at %d", c.Size, c.Offset)
		}
		end += c.Size
	}
	rg.Bytes = end - rg.Offset
	_, next := r.footer.IndexExtent(g)
	if next < end {
		return object.Corruptf("%d bytes at %d: the next one begins at %d", rg.Bytes, rg.Offset, next)
	}
	data, err := r.b.Read(ctx, object.Data, rg.Offset, next-rg.Offset)
	if err != nil {
		return err
	}
	data, groupIndex := data[:rg.Bytes], data[rg.Bytes:]
	for i, c := range f.Chunks {
		if err := r.chunk(&rg, i, c.Offset, data[c.Offset-rg.Offset:][:c.Size]); err != nil {
			return fmt.Errorf("column %s: %w", x.Columns[i].Name, err)
		}
	}
	if err := r.spans(&rg); err != nil {
		return err
	}
	if err := r.checkWeights(ctx, g); err != nil {
		return err
	}
	last := &r.group.Traces[len(r.group.Traces)-1]
	if last.Cut, err = r.continues(ctx, g+1, &rg, &last.ID); err != nil {
		return err
	}
	says, err := r.index.Add(ctx, &rg, &r.group)
	if err != nil {
		return err
	}
	if r.index.RowGroupIndexSize(len(groupIndex)); r.format > 1 {
		if stored, err := index.UnpackRowGroupIndex(groupIndex); err != nil || !bytes.Equal(stored, says) {
			r.mismatches = append(r.mismatches, fmt.Errorf("row group %d: %w", g, cmp.Or(err, object.Corruptf("its row-group index does not match its data"))))
		}
	}
	return nil
}

// checkWeights notes a mismatch if the column weight of row group g is not what the trace states say.
func (r *rebuilder) checkWeights(ctx context.Context, g int) error {
	if r.fixed.Weight < 0 {
		return nil
	}
	rows, want, err := r.group.Weights(ctx)
	if err != nil {
		return err
	}
	v := &r.cols[r.fixed.Weight]
	if v.N != len(rows) || !slices.EqualFunc(rows, want, func(row uint32, bits uint64) bool { return v.NumberOf(int(row)) == bits }) {
		r.mismatches = append(r.mismatches, fmt.Errorf("row group %d: %w", g, object.Corruptf("its weights do not match its trace states")))
	}
	return nil
}

// continues reports whether row group next begins with the given trace, which ends row group rg.
func (r *rebuilder) continues(ctx context.Context, next int, rg *index.RowGroup, id *trace.ID) (bool, error) {
	if next == len(r.footer.Groups) || uint64(rg.FirstRow+rg.Rows) == r.normal {
		return false, nil
	}
	chunks := r.footer.Groups[next].Chunks
	if r.fixed.TraceID >= len(chunks) || chunks[r.fixed.TraceID].Size > page.MaxBytes {
		return false, object.Corruptf("the next row group has no trace IDs")
	}
	c := chunks[r.fixed.TraceID]
	data, err := r.b.Read(ctx, object.Data, c.Offset, c.Size)
	if err != nil {
		return false, err
	}
	var ids vector.Vector
	if _, err := decodeChunk(&ids, new(index.Chunk), &r.index.Index.Columns[r.fixed.TraceID], c.Offset, data); err != nil {
		return false, fmt.Errorf("the trace IDs of the next row group: %w", err)
	}
	return ids.Rows > 0 && bytes.Equal(ids.BytesOf(0), id[:]), nil
}

// decodeChunk decodes a chunk into v, and records the locations of its pages in c. data holds the pages,
// which start at offset in the file. It returns the number of rows of each page.
func decodeChunk(v *vector.Vector, c *index.Chunk, info *index.Column, offset uint64, data []byte) (rows []uint32, err error) {
	var dict *vector.Values
	var pages [][]byte
	for len(data) > 0 {
		h, n, err := page.ParseHeader(data)
		if err != nil {
			return nil, object.Corruptf("page at %d: %v", offset, err)
		}
		if h.Compressed > len(data)-n {
			return nil, object.Corruptf("a page of %d bytes: %d are left", h.Compressed, len(data)-n)
		}
		raw := data[:n+h.Compressed]
		p := page.Place{Offset: offset, Size: uint32(len(raw))}
		if h.Kind == page.KindDictionary {
			c.Dict, c.DictValues = p, uint32(h.Values)
			if dict, err = vector.DecodeDictionary(raw, p, info.Physical, h.Values); err != nil {
				return nil, fmt.Errorf("dictionary: %w", err)
			}
		} else {
			c.Pages, pages, rows = append(c.Pages, p), append(pages, raw), append(rows, uint32(h.Values))
		}
		offset, data = offset+uint64(p.Size), data[p.Size:]
	}
	v.Reset(info.Physical, dict)
	for k, raw := range pages {
		if err := v.AppendPage(raw, c.Pages[k], info.Optional, int(rows[k])); err != nil {
			return nil, fmt.Errorf("page %d: %w", k, err)
		}
	}
	v.Seal()
	return rows, nil
}

// chunk decodes column i of a row group into r.cols and fills in its index entry.
func (r *rebuilder) chunk(rg *index.RowGroup, i int, offset uint64, data []byte) error {
	c, info, v := &rg.Chunks[i], &r.index.Index.Columns[i], &r.cols[i]
	rows, err := decodeChunk(v, c, info, offset, data)
	if err != nil {
		return err
	}
	if v.Rows != int(rg.Rows) {
		return object.Corruptf("%d rows: want %d", v.Rows, rg.Rows)
	}
	if c.Nulls = uint32(v.Rows - v.N); v.N == 0 {
		*c = index.Chunk{Nulls: c.Nulls} // the index lists no pages for a chunk of nulls
		return nil
	}
	if r.pages == nil {
		r.pages = rows
	}
	if !slices.Equal(rows, r.pages) {
		return object.Corruptf("pages of %d rows, in the columns before %d", rows, r.pages)
	}
	describe(c, v)
	return nil
}

// describe fills in the bounds and value lists that the index stores for a chunk.
func describe(c *index.Chunk, v *vector.Vector) {
	all := &v.Plain
	if v.Dict != nil {
		all = v.Dict
	}
	switch all.Physical {
	case page.Int32, page.Int64:
		c.Min, c.Max = int64(all.Bits(0)), int64(all.Bits(0))
		for i := range all.N {
			c.Min, c.Max = min(c.Min, int64(all.Bits(i))), max(c.Max, int64(all.Bits(i)))
		}
		if v.Dict != nil && all.N <= index.MaxSmallValues {
			for i := range all.N {
				c.Ints = append(c.Ints, int64(all.Bits(i)))
			}
		}
	case page.ByteArray:
		if v.Dict == nil || all.N > index.MaxSmallValues || len(all.Data)-4*all.N > index.MaxSmallBytes {
			return
		}
		c.Small = index.NewTexts(all.N, all.Bytes)
	}
}
