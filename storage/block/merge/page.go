package merge

import (
	"context"
	"fmt"

	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/page"
	"github.com/clewtrace/clew/storage/block/vector"
	"github.com/clewtrace/clew/storage/block/write"
)

// inputPage is one page of an input across all columns, mapped to the columns of the outputs. Columns are
// decoded on demand, and decoded again if they are needed after being dropped.
type inputPage struct {
	g      *inputGroup
	number int  // in the row group
	n      int  // rows
	left   int  // rows that were not yet written or dropped
	pins   int  // pins by cursors and by the current output row group
	idle   bool // in merger.idle
	group  int  // the last output row group that has rows of this page
	place  int  // index of this page among the pages of that row group

	rows   []spanRow // see load
	traces []pageTrace
	cols   []*pageColumn // variable-length columns and promoted attributes
	moved  bool          // the columns of moved attributes were built
	held   bool          // some of the page is decoded
	// isMerged marks a page of merged copies. It is too small to share memory with the others.
	isMerged bool
	// redacted is nil unless the page is loaded and has rows that may lose attributes.
	redacted *redactedPage
	// valueBytes holds, for each row, the cumulative size of the variable-length values up to and
	// including that row.
	valueBytes []uint32
}

// pageColumn is a column of a page.
type pageColumn struct {
	vector.Vector
	codes  *pageDictionary // wraps Vector.Dict
	making bool            // the column is still being built
}

// at returns the number of the value of a row; ok is false for null.
func (v *pageColumn) at(row int) (i int, ok bool) {
	if v.N == 0 {
		return 0, false
	}
	return v.Index(row)
}

// rowBytes returns the size of the variable-length values in a row.
func (p *inputPage) rowBytes(row int) int {
	if row == 0 {
		return int(p.valueBytes[0])
	}
	return int(p.valueBytes[row] - p.valueBytes[row-1])
}

// size estimates the memory of the decoded page in bytes.
func (p *inputPage) size() int {
	n := 160 * p.n
	if len(p.valueBytes) > 0 {
		n += int(p.valueBytes[p.n-1])
	}
	return n
}

// noValues is a column of nulls.
var noValues = new(pageColumn)

// pagePool decodes pages and recycles their memory.
type pagePool struct {
	t     *mergedTables
	ops   *operations
	free  [][]*pageColumn // by column of the outputs
	lists [][]*pageColumn // for inputPage.cols
	rows  [][]spanRow     // for inputPage.rows

	redactor *redactor // nil: nothing is redacted

	body    []byte // scratch of decoding
	numbers [mergeNumbers][]uint64
	names   []uint32
}

func newMergePages(t *mergedTables) *pagePool {
	return &pagePool{t: t, ops: newMergeOps(), free: make([][]*pageColumn, len(t.cols))}
}

// release returns the memory of a column to the pool.
func (m *pagePool) release(c int, v *pageColumn) {
	if v != nil && v != noValues {
		m.free[c] = append(m.free[c], v)
	}
}

// acquire returns an empty column.
func (m *pagePool) acquire(c int, p page.Physical, dict *pageDictionary) *pageColumn {
	var v *pageColumn
	if n := len(m.free[c]); n > 0 {
		v, m.free[c] = m.free[c][n-1], m.free[c][:n-1]
	} else {
		v = new(pageColumn)
	}
	v.codes = dict
	if dict == nil {
		v.Reset(p, nil)
	} else {
		v.Reset(p, dict.Values)
	}
	v.Plain.Data = nil // pages are of very different sizes
	return v
}

// hold marks the page as open, so that its row group keeps the bytes that were read.
func (m *pagePool) hold(p *inputPage) {
	if !p.held {
		p.held = true
		p.g.open++
	}
}

// column returns output column c of a page. c must not be one of the columns that load reads.
func (m *pagePool) column(ctx context.Context, p *inputPage, c int) (*pageColumn, error) {
	if p.cols == nil {
		m.hold(p)
		if n := len(m.lists); n > 0 {
			p.cols, m.lists = m.lists[n-1], m.lists[:n-1]
		} else {
			p.cols = make([]*pageColumn, len(m.t.cols))
		}
	}
	if v := p.cols[c]; v != nil {
		return v, nil
	}
	if c == m.t.fixed.Rest || p.g.in.column[c] < 0 {
		if err := m.move(ctx, p); err != nil {
			return nil, err
		}
		if p.cols[c] != nil {
			return p.cols[c], nil
		}
	}
	v, err := m.decode(ctx, p, c, p.g.in.column[c])
	p.cols[c] = v
	return v, err
}

// decode decodes column col of the input as column c of the outputs.
func (m *pagePool) decode(ctx context.Context, p *inputPage, c, col int) (*pageColumn, error) {
	g := p.g
	if col < 0 || g.rg.Chunks[col].Empty(g.rg) {
		if !m.t.cols[c].Optional {
			return nil, g.columnError(col, object.Corruptf("no values"))
		}
		return noValues, nil
	}
	info, chunk := &g.in.x.Columns[col], &g.rg.Chunks[col]
	if p.number >= len(chunk.Pages) {
		return nil, g.columnError(col, object.Corruptf("page %d: not in the index", p.number))
	}
	dict, err := g.dict(ctx, col)
	if err != nil {
		return nil, g.columnError(col, err)
	}
	raw, err := g.bytes(ctx, col, chunk.Pages[p.number])
	if err != nil {
		return nil, g.columnError(col, fmt.Errorf("page %d: %w", p.number, err))
	}
	v := m.acquire(c, info.Physical, dict)
	v.Scratch = m.body
	err = v.AppendPage(raw, chunk.Pages[p.number], info.Optional, p.n)
	m.body, v.Scratch = v.Scratch, nil
	if err == nil && !info.Optional && v.N != v.Rows {
		err = object.Corruptf("%d values of %d rows", v.N, v.Rows)
	}
	if err != nil {
		return nil, g.columnError(col, fmt.Errorf("page %d: %w", p.number, err))
	}
	v.Seal()
	return m.redact(p, c, col, v)
}

// drop returns the memory of a page to the pool.
func (m *pagePool) drop(p *inputPage) {
	if p.isMerged {
		return
	}
	for c, v := range p.cols {
		m.release(c, v)
	}
	if p.cols != nil {
		clear(p.cols)
		m.lists = append(m.lists, p.cols)
	}
	if p.rows != nil {
		m.rows = append(m.rows, p.rows)
	}
	p.cols, p.rows, p.traces, p.redacted, p.moved = nil, nil, nil, nil, false
	if p.held {
		p.held = false
		if p.g.open--; p.g.open == 0 {
			p.g.close()
		}
	}
}

// measureValues fills valueBytes.
func (m *pagePool) measureValues(ctx context.Context, p *inputPage) error {
	p.valueBytes = append(p.valueBytes[:0], make([]uint32, p.n)...)
	for c := range m.t.cols {
		col := &m.t.cols[c]
		if col.Physical != page.ByteArray || !col.Optional {
			continue
		}
		v, err := m.column(ctx, p, c)
		if err != nil {
			return err
		}
		if v.N == 0 || v.Dict != nil && !v.codes.large || col.Attr && v.Dict == nil && len(v.Plain.Data) < v.N*write.LargeValue/2 {
			continue
		}
		at := 0
		for row := range p.n {
			if v.Present == nil || v.Present.Has(row) {
				p.valueBytes[row] += uint32(len(v.Bytes(at)))
				at++
			}
		}
	}
	sum := uint32(0)
	for i, w := range p.valueBytes {
		sum += w
		p.valueBytes[i] = sum
	}
	return nil
}
