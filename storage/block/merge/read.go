package merge

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/load"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/block/write"
)

// inputGroup is a row group of an input. It keeps the bytes that were read for as long as any of its pages
// is open.
type inputGroup struct {
	in   *inputBlock
	n    int
	rg   *index.RowGroup
	open int // number of open pages
	// spans holds reads that cover several small columns. windows holds reads within one large column.
	spans   []load.ByteRange
	windows []load.ByteRange // by column
	dicts   []*pageDictionary
	remote  *remoteGroup // if the input is not local
}

// pageDictionary is the dictionary of a column of a row group.
type pageDictionary struct {
	*vector.Values
	large bool // some values are large
	// codes maps each code of this dictionary to 1 + the value's code in the table of, or to 0 if unknown.
	codes []uint32
	of    *textTable
}

// Each page needs a little of every column, so a row group is read in many small pieces: up to readWindow
// bytes of a large column, or up to readAcross bytes of adjacent small columns.
const (
	readWindow = 4 << 10
	readAcross = 256 << 10
)

// bytes returns the bytes of a page of a column.
func (g *inputGroup) bytes(ctx context.Context, col int, p page.Place) ([]byte, error) {
	if g.windows == nil {
		g.windows = make([]load.ByteRange, len(g.rg.Chunks))
	}
	if data := g.windows[col].Page(p); data != nil {
		g.windows[col].Done(p)
		return data, nil
	}
	for i := range g.spans {
		if data := g.spans[i].Page(p); data != nil {
			return data, nil
		}
	}
	c := &g.rg.Chunks[col]
	from, to := c.Extent()
	window := to-from > readWindow
	if window {
		from, to = p.Offset, p.Offset+uint64(p.Size)
		for _, next := range c.Pages {
			if next.Offset == to && to+uint64(next.Size)-from <= readWindow {
				to += uint64(next.Size)
			}
		}
	} else {
		for _, next := range g.rg.Chunks[col+1:] {
			first, end := next.Extent()
			if first == end {
				continue
			}
			if first != to || end-first > readWindow || end-from > readAcross {
				break
			}
			to = end
		}
	}
	data, err := g.read(ctx, from, to)
	if err != nil {
		return nil, err
	}
	f := load.ByteRange{Off: from, Data: data}
	if data = f.Page(p); data == nil {
		return nil, object.Corruptf("page at %d lies outside its column", p.Offset)
	}
	if window {
		g.windows[col] = f
		g.windows[col].Done(p)
	} else {
		g.spans = append(g.spans, f)
	}
	return data, nil
}

// dict returns the dictionary of a column, nil if it has none.
func (g *inputGroup) dict(ctx context.Context, col int) (*pageDictionary, error) {
	c := &g.rg.Chunks[col]
	if c.Dict.Size == 0 {
		return nil, nil
	}
	if g.dicts == nil {
		g.dicts = make([]*pageDictionary, len(g.rg.Chunks))
	}
	if d := g.dicts[col]; d != nil {
		return d, nil
	}
	raw, err := g.bytes(ctx, col, c.Dict)
	if err != nil {
		return nil, err
	}
	v, err := vector.DecodeDictionary(raw, c.Dict, g.in.x.Columns[col].Physical, int(c.DictValues))
	if err != nil {
		return nil, fmt.Errorf("dictionary: %w", err)
	}
	d := &pageDictionary{Values: v}
	if v.Physical == page.ByteArray {
		for i := range v.N {
			d.large = d.large || len(v.Bytes(i)) >= write.LargeValue
		}
	}
	g.dicts[col] = d
	return d, nil
}

// columnError wraps err with the input's block ID, the row group and the column.
func (g *inputGroup) columnError(col int, err error) error {
	return fmt.Errorf("open block %s: %s: row group %d, column %s: %w", g.in.b.Meta().Block, object.Data, g.n, g.in.x.Columns[col].Name, err)
}

// close drops the bytes that were read. They are read again if needed.
func (g *inputGroup) close() {
	g.spans, g.windows, g.dicts = nil, nil, nil
	if g.remote != nil {
		g.remote.close()
		g.remote = nil
	}
}
