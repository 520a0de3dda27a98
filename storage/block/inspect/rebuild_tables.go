package inspect

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strconv"

	"github.com/klauspost/compress/zstd"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/parquet"
	"github.com/clewtrace/clew/storage/block/read"
)

// tablesOf recovers the columns and tables from the row-group indexes. In version 1 it reads them from the
// footer of data.parquet or, if they are too large for the footer, from the bloom objects.
func tablesOf(ctx context.Context, b *read.Block, f *parquet.Footer, format int) (*index.Index, error) {
	if format == 1 && f.KeyValues["clew.tables"] != "" && f.KeyValues["clew.shapes"] != "" {
		raw := new(index.RawSections)
		var err error
		if raw[index.SectionTables], err = footerSection(f, "clew.tables"); err != nil {
			return nil, err
		}
		if raw[index.SectionShapes], err = footerSection(f, "clew.shapes"); err != nil {
			return nil, err
		}
		return raw.Decode(index.Sections(index.SectionTables, index.SectionShapes))
	}
	x := new(index.Index)
	if format == 1 {
		return x, bloomTables(ctx, b, x)
	}
	if len(f.Groups) == 0 {
		x.Columns, _ = index.WithAttributes(nil)
	}
	for g := range f.Groups {
		a, err := rowGroupIndexOf(ctx, b, f, g)
		if err == nil {
			err = x.Join(&a.Index)
		}
		if err != nil {
			return nil, fmt.Errorf("row group %d: %w", g, err)
		}
	}
	return x, nil
}

// footerOf reads the footer of data.parquet.
func footerOf(ctx context.Context, b *read.Block) (*parquet.Footer, error) {
	o, _ := b.Meta().Object(object.Data)
	return parquet.ReadFooter(o.Size, func(off, length uint64) ([]byte, error) { return b.Read(ctx, object.Data, off, length) })
}

// rowGroupIndexOf reads the row-group index of a row group.
func rowGroupIndexOf(ctx context.Context, b *read.Block, f *parquet.Footer, g int) (*index.RowGroupIndex, error) {
	from, to := f.IndexExtent(g)
	if to < from {
		return nil, object.Corruptf("no row-group index")
	}
	raw, err := b.Read(ctx, object.Data, from, to-from)
	if err != nil {
		return nil, err
	}
	return index.OpenRowGroupIndex(raw)
}

// bloomTables joins the partial tables that the bloom objects of version 1 contain.
func bloomTables(ctx context.Context, b *read.Block, x *index.Index) error {
	for n := range b.Meta().Blooms {
		front, err := b.Bloom(ctx, n)
		if err != nil {
			return err
		}
		tail, err := b.Tail(ctx, n, front.Header, nil)
		if err != nil {
			return err
		}
		for _, g := range slices.Concat(tail.Normal, tail.OutOfWindow) {
			if err := x.Join(&g.Index.Index); err != nil {
				return b.BloomError(n, err)
			}
		}
	}
	return nil
}

// footerSection decodes and decompresses a section that the footer of version 1 repeats.
func footerSection(f *parquet.Footer, name string) (raw []byte, err error) {
	codec, err := strconv.ParseUint(f.KeyValues[name+".codec"], 10, 16)
	if err != nil {
		return nil, object.Corruptf("%s.codec: %v", name, err)
	}
	stored, err := base64.StdEncoding.DecodeString(f.KeyValues[name])
	if err != nil {
		return nil, object.Corruptf("%s: %v", name, err)
	}
	if codec != index.CodecZstd {
		return stored, nil
	}
	var h zstd.Header
	if err := h.Decode(stored); err != nil {
		return nil, object.Corruptf("%s: %v", name, err)
	}
	size := uint64(256) // the encoder omits the size of smaller frames
	if h.HasFCS {
		size = min(h.FrameContentSize, index.MaxRaw(uint64(len(stored))))
	}
	if raw, err = page.Decoder.DecodeAll(stored, make([]byte, 0, size+page.DecompressSlack)); err != nil {
		return nil, object.Corruptf("%s: %v", name, err)
	}
	return raw, nil
}
