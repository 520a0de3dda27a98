package merge

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/trace"
)

// spanRow holds the fixed-size fields of one row of a page. The merge needs all fields of a trace's rows
// together, and in columnar form each field would be a separate memory access.
type spanRow struct {
	start, duration   uint64
	id, parent        trace.SpanID
	parentInOtherPage bool // parent is not set: it is the ID of the row delta rows earlier, in another page
	op                uint32
	resource, scope   uint32 // numbers in mergedTables
	shape             uint32 // number in the input
	subtree, delta    uint32
	flags             uint32
	status            int32
}

// pageTrace is the rows of one trace in a page. They start at the end of the previous trace.
type pageTrace struct {
	key traceKey
	end int
}

// The numeric columns that a spanRow is built from.
const (
	mergeStart = iota
	mergeDuration
	mergeResource
	mergeKind
	mergeStatus
	mergeScope
	mergeShape
	mergeSubtree
	mergeParentDelta
	mergeFlags
	mergeNumbers
)

// load decodes the rows and traces of a page, unless they are already decoded.
func (m *pagePool) load(ctx context.Context, p *inputPage) error {
	if p.rows != nil {
		return nil
	}
	m.hold(p)
	f, in := &m.t.fixed, p.g.in
	for i, c := range [mergeNumbers]int{f.Start, f.Duration, f.Resource, f.Kind, f.Status, f.Scope, f.Shape, f.Subtree, f.ParentDelta, f.Flags} {
		v, err := m.decode(ctx, p, c, in.column[c])
		if err != nil {
			return err
		}
		m.numbers[i] = v.AppendNumbers(m.numbers[i][:0], 0, p.n)
		m.release(c, v)
	}
	var cols [4]*pageColumn
	for i, c := range [...]int{f.Name, f.SpanID, f.ParentSpanID, f.TraceID} {
		var err error
		if cols[i], err = m.decode(ctx, p, c, in.column[c]); err != nil {
			return err
		}
		defer m.release(c, cols[i])
	}
	m.names = m.ops.names.append(m.names[:0], cols[0], 0, p.n)
	rows := slices.Grow(m.spare(), p.n)[:p.n]
	n := &m.numbers
	for i := range rows {
		r := &rows[i]
		res, scope, shape, delta := n[mergeResource][i], n[mergeScope][i], n[mergeShape][i], n[mergeParentDelta][i]
		if res >= uint64(len(in.resources)) || scope >= uint64(len(in.scopes)) || shape >= uint64(len(in.moved)) || delta > uint64(index.NoRow) {
			return p.g.columnError(in.fixed.Resource, object.Corruptf("page %d: row %d: resource %d, scope %d, shape %d, parent %d rows before: not there",
				p.number, i, res, scope, shape, delta))
		}
		*r = spanRow{start: n[mergeStart][i], duration: n[mergeDuration][i], id: trace.SpanID(cols[1].Bytes(i)), resource: in.resources[res],
			scope: in.scopes[scope], shape: uint32(shape), subtree: uint32(n[mergeSubtree][i]), delta: uint32(delta),
			flags: uint32(n[mergeFlags][i]), status: int32(n[mergeStatus][i])}
		r.op = m.ops.number(operation{m.t.service[r.resource], m.names[i], int32(n[mergeKind][i])})
		if own, ok := cols[2].at(i); ok {
			r.parent = trace.SpanID(cols[2].Bytes(own))
		} else if int(delta) > i {
			r.parentInOtherPage = true
		} else if delta > 0 {
			r.parent = rows[i-int(delta)].id
		}
	}
	p.traces = p.traces[:0]
	for i := range rows {
		k := keyOf(cols[3].Bytes(i))
		last := len(p.traces) - 1
		if last < 0 || p.traces[last].key != k {
			p.traces = append(p.traces, pageTrace{key: k})
			if last >= 0 && k.less(p.traces[last].key) {
				return p.unsortedError(last+1, p.traces[last].key)
			}
			last++
		}
		p.traces[last].end = i + 1
	}
	if m.redactor != nil {
		if err := m.redactor.rows(ctx, p, rows); err != nil {
			return err
		}
	}
	if p.rows = rows; in.isAssembledEarlier() {
		return m.linkParents(ctx, p)
	}
	return nil
}

// spare returns a recycled slice for rows, or nil.
func (m *pagePool) spare() []spanRow {
	if n := len(m.rows); n > 0 {
		rows := m.rows[n-1]
		m.rows = m.rows[:n-1]
		return rows[:0]
	}
	return nil
}
