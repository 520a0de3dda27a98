package inspect

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/parquet"
	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/block/vector"
)

// ColumnReport is one column of data.parquet.
type ColumnReport struct {
	Name  string `json:"name"`
	Type  string `json:"type"`
	Bytes uint64 `json:"bytes"`
	// RawBytes is the size of the pages before compression.
	RawBytes uint64 `json:"raw_bytes"`
	Values   uint64 `json:"values"`
	Nulls    uint64 `json:"nulls"`
	// Distinct is exact up to ExactDistinct, and accurate to a few percent above that.
	Distinct uint64 `json:"distinct"`
	// Encodings of data pages: dictionary, delta, plain.
	Encodings []string `json:"encodings"`
	// Each row group has its own dictionary. These fields are sums over all row groups.
	DictionaryBytes  uint64 `json:"dictionary_bytes"`
	DictionaryValues uint64 `json:"dictionary_values"`

	distinct distinct
}

// data reads data.parquet and reports columns, attributes and row groups.
func (r *Report) data(ctx context.Context, b *read.Block, x *index.Index) error {
	fixed, err := x.Fixed()
	if err != nil {
		return b.IndexError(err)
	}
	r.Columns = make([]ColumnReport, len(x.Columns))
	for i := range x.Columns {
		r.Columns[i].Name, r.Columns[i].Type = x.Columns[i].Name, x.Columns[i].Physical.String()
	}
	costs := newAttrCosts(x)
	data, _ := r.Meta.Object(object.Data)
	f, err := footerOf(ctx, b)
	if err != nil {
		return fmt.Errorf("open block %s: %s: %w", b.Meta().Block, object.Data, err)
	}
	r.FooterBytes = data.Size - f.Start
	costs.filtered = slices.ContainsFunc(r.Sections, func(s SectionReport) bool { return s.Name == index.SectionValues.String() })
	for _, g := range f.Groups {
		for _, c := range g.ForSQL {
			r.SQLBytes += c.Size
			costs.sql[c.Column] += c.Size
		}
	}
	r.AnnexBytes = f.Start - min(f.Start, uint64(len(parquet.Magic))+r.SQLBytes)
	for g := range x.RowGroups {
		rg := &x.RowGroups[g]
		r.RowGroups = append(r.RowGroups, RowGroupReport{Rows: rg.Rows, Pages: len(rg.Pages), Bytes: rg.Bytes, Errors: rg.Errors, Wild: rg.Wild})
		r.AnnexBytes -= min(r.AnnexBytes, rg.Bytes)
		if err := ctx.Err(); err != nil {
			return err
		}
		gr := b.Group(x, g, 0)
		if err := gr.ReadAll(ctx); err != nil {
			return err
		}
		for i := range x.Columns {
			v, err := gr.Vector(ctx, i)
			if err == nil {
				err = r.Columns[i].add(ctx, gr, i, &rg.Chunks[i], v)
			}
			if err != nil {
				return err
			}
		}
		if err := costs.group(ctx, gr, &fixed); err != nil {
			return err
		}
	}
	for i := range r.Columns {
		r.Columns[i].Distinct = r.Columns[i].distinct.count(r.Columns[i].Values)
	}
	r.Attributes = costs.finish(r.Columns, &fixed)
	slices.SortStableFunc(r.Columns, func(a, b ColumnReport) int { return cmp.Compare(b.Bytes, a.Bytes) })
	return nil
}

// add counts column i of one row group, whose values are v.
func (c *ColumnReport) add(ctx context.Context, r *load.RowGroupReader, i int, chunk *index.Chunk, v *vector.Vector) error {
	c.Values += uint64(v.N)
	c.Nulls += uint64(v.Rows - v.N)
	c.DictionaryBytes += uint64(chunk.Dict.Size)
	c.DictionaryValues += uint64(chunk.DictValues)
	for k, p := range append(slices.Clone(chunk.Pages), chunk.Dict) {
		if p.Size == 0 {
			continue
		}
		raw, err := r.Bytes(ctx, i, p)
		if err != nil {
			return r.ColumnError(i, err)
		}
		h, n, err := page.ParseHeader(raw)
		if err != nil {
			return r.ColumnError(i, err)
		}
		c.Bytes += uint64(p.Size)
		c.RawBytes += uint64(n + h.Uncompressed)
		if name := encodingName(h.Encoding); k < len(chunk.Pages) && !slices.Contains(c.Encodings, name) {
			c.Encodings = append(c.Encodings, name)
		}
	}
	values := &v.Plain
	if v.Dict != nil {
		values = v.Dict
	}
	for k := range values.N {
		c.distinct.add(values.Hash(k))
	}
	return nil
}

func encodingName(e int32) string {
	switch e {
	case page.EncodingPlainDictionary, page.EncodingRLEDictionary:
		return "dictionary"
	case page.EncodingDelta:
		return "delta"
	}
	return "plain"
}
