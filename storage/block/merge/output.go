package merge

import (
	"cmp"
	"context"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/indexer"
	"github.com/clewtrace/clew/storage/block/write"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/preorder"
)

// outputWriter writes the outputs of a merge, one at a time. It receives the rows of each trace in order
// and writes a row group whenever one is full.
type outputWriter struct {
	m    *merger
	opts write.Options
	w    *write.Writer // nil before the first row of an output
	l    *indexer.Layout

	group       indexer.RowGroup
	number      int // of the row group over all outputs, from 1
	runs        []rowRun
	pages       []*inputPage // of runs
	bytes       int          // bytes of variable-length values in the row group
	page        int          // the same for the current page
	from        int          // first row of the page
	trace       trace.ID
	outOfWindow bool
	first       int           // position of the current trace
	ancestors   []cutAncestor // if the trace began in an earlier row group: its last row there and that row's ancestors
	duplicates  int           // duplicates dropped from the output

	maxShapes int             // the output ends at this many shapes
	usedKeys  map[string]bool // of the finished outputs

	shapes *textTable
	key    []byte              // of a shape in shapes
	texts  []*textTable        // by promoted column
	attrs  []gatheredAttribute // by promoted attribute
	cols   []*pageColumn       // one column of pages
}

// maxMergeShapes ends an output before its shape table gets too large, because every reader holds the
// whole table in memory.
const maxMergeShapes = 1 << 16

func newMergeOutput(m *merger, removed *rollups.Built) *outputWriter {
	o := &outputWriter{m: m, texts: make([]*textTable, len(m.tables.cols)), maxShapes: cmp.Or(m.opts.maxShapes, maxMergeShapes)}
	base := write.Options{Tenant: m.opts.Tenant, ClusterID: m.opts.ClusterID, Created: m.opts.Created, Level: m.opts.Level,
		Lineage: m.opts.Lineage, Rules: m.opts.Rules, Removed: removed, Promotion: m.opts.Promotion,
		Thinning: m.opts.Thinning, Origin: m.opts.Origin,
		RowGroupRows: m.opts.rowGroupRows, PageRows: m.opts.pageRows, ShardTraces: m.opts.shardTraces}
	o.opts = base.WithDefaults()
	o.attrs = make([]gatheredAttribute, len(m.tables.cols)-m.tables.first)
	var rows uint64
	for _, b := range m.blocks {
		rows += b.Meta().Rows
	}
	o.group.Rows = make([]columns.Row, 0, min(rows, uint64(o.opts.RowGroupRows+o.opts.RowGroupRows/8)))
	o.group.Before = o.before
	return o
}

// start begins an output.
func (o *outputWriter) start() error {
	id, out, err := o.m.next()
	if err != nil {
		return err
	}
	o.opts.ID = id
	t := o.m.tables
	o.l = &indexer.Layout{Columns: t.cols, FirstAttribute: t.first, Services: t.services, Resources: unused(len(t.resources)),
		Scopes: unused(len(t.scopes))}
	for _, in := range o.m.inputs {
		clear(in.shapes.out)
	}
	for _, s := range t.services {
		o.l.ServiceBytes = append(o.l.ServiceBytes, []byte(s))
	}
	o.l.MaxDict = len(t.services)
	o.shapes, o.first, o.duplicates = newTextTable(), 0, 0
	w, err := write.NewWriter(out, &o.opts, o.l)
	if err != nil {
		return err
	}
	o.w = w
	o.open(0)
	return nil
}

func unused(n int) []uint32 {
	out := make([]uint32, n)
	for i := range out {
		out[i] = index.NoRow
	}
	return out
}

// open begins a row group.
func (o *outputWriter) open(first int) {
	g := &o.group
	g.Reset()
	g.Parents, g.Subtree = g.Parents[:0], g.Subtree[:0]
	g.First, g.OutOfWindow = first, o.outOfWindow
	o.runs, o.bytes, o.page, o.from = o.runs[:0], 0, 0, 0
	o.number++
}

// begin begins a trace.
func (o *outputWriter) begin(ctx context.Context, id trace.ID, outOfWindow bool) error {
	if o.w != nil && outOfWindow != o.outOfWindow && len(o.group.Rows) > 0 {
		if err := o.flush(ctx); err != nil {
			return err
		}
	}
	o.trace, o.outOfWindow = id, outOfWindow
	if o.w == nil {
		if err := o.start(); err != nil {
			return err
		}
	}
	o.group.OutOfWindow = outOfWindow
	o.first = o.group.First + len(o.group.Rows)
	o.group.Traces = append(o.group.Traces, indexer.TracePart{ID: id})
	return nil
}

// full reports whether the row group is so large that the current trace must be split here.
func (o *outputWriter) full() bool {
	return len(o.group.Rows) >= 2*o.opts.RowGroupRows || o.bytes >= 2*o.opts.RowGroupBytes
}

// add adds rows of the current trace. For a joined trace, tree is not nil and at is the position of the
// first row in the tree's order.
func (o *outputWriter) add(ctx context.Context, r rowRun, tree *preorder.Tree, at int) error {
	p, g := r.page, &o.group
	o.m.pin(p)
	defer o.m.unpin(p)
	if err := o.m.pages.load(ctx, p); err != nil {
		return err
	}
	if p.valueBytes == nil {
		if err := o.m.pages.measureValues(ctx, p); err != nil {
			return err
		}
	}
	for r.n > 0 {
		if o.full() {
			g.Traces[len(g.Traces)-1].Cut = true
			above := o.ancestorsOfCut()
			if err := o.flush(ctx); err != nil {
				return err
			}
			o.ancestors = above
			g.Traces = append(g.Traces, indexer.TracePart{ID: o.trace})
		}
		n, rows := 0, len(g.Rows)
		for ; n < r.n && (n == 0 || rows+n < 2*o.opts.RowGroupRows && o.bytes < 2*o.opts.RowGroupBytes); n++ {
			w := p.rowBytes(r.from + n)
			o.bytes, o.page = o.bytes+w, o.page+w
			if rows+n+1-o.from >= o.opts.PageRows || o.page >= o.opts.PageBytes {
				o.from, o.page = rows+n+1, 0
				g.Pages = append(g.Pages, o.from)
			}
		}
		part := rowRun{p, r.from, n}
		if err := o.fill(part, tree, at); err != nil {
			return err
		}
		if p.group != o.number {
			p.group, p.place = o.number, len(o.pages)
			o.m.pin(p)
			o.pages = append(o.pages, p)
		}
		o.m.use(p, n)
		o.addRun(part)
		g.Traces[len(g.Traces)-1].Rows += n
		r.from, r.n, at = r.from+n, r.n-n, at+n
	}
	return nil
}

// addRun joins adjacent runs, because each run costs time in every column.
func (o *outputWriter) addRun(r rowRun) {
	last := len(o.runs) - 1
	if last >= 0 && o.runs[last].page == r.page && o.runs[last].from+o.runs[last].n == r.from {
		o.runs[last].n += r.n
	} else {
		o.runs = append(o.runs, r)
	}
}

// end ends the current trace. It also ends the row group and the output if they are full.
func (o *outputWriter) end(ctx context.Context) error {
	if len(o.group.Rows) >= o.opts.RowGroupRows || o.bytes >= o.opts.RowGroupBytes {
		if err := o.flush(ctx); err != nil {
			return err
		}
	}
	most := o.m.opts.MaxRows
	if most > 0 && uint64(o.group.First+len(o.group.Rows)) >= most || len(o.l.Tables.Shapes) >= o.maxShapes {
		return o.finish(ctx)
	}
	return nil
}

// flush writes the row group.
func (o *outputWriter) flush(ctx context.Context) error {
	g := &o.group
	if o.from < len(g.Rows) {
		g.Pages = append(g.Pages, len(g.Rows))
	}
	if err := o.blobs(ctx); err != nil {
		return err
	}
	o.m.pages.ops.layout(o.l)
	g.Attribute = func(i int) (*indexer.AttrValues, error) { return o.attribute(ctx, i) }
	if err := o.w.Add(ctx, g); err != nil {
		return err
	}
	for _, p := range o.pages {
		o.m.unpin(p)
	}
	o.pages = o.pages[:0]
	o.open(g.First + len(g.Rows))
	return nil
}

// finish ends the output, if there is one.
func (o *outputWriter) finish(ctx context.Context) error {
	if o.w == nil {
		return nil
	}
	if len(o.group.Rows) > 0 {
		if err := o.flush(ctx); err != nil {
			return err
		}
	}
	o.noteUsedKeys()
	meta, err := o.w.Finish(ctx, o.duplicates)
	if err != nil {
		return err
	}
	o.w, o.opts.Removed = nil, nil // only the first output has the rollups of removed rows
	out := &o.m.out
	out.Blocks = append(out.Blocks, meta)
	out.Spans, out.Traces = out.Spans+meta.Rows, out.Traces+meta.Traces
	return nil
}

// abandon abandons the unfinished output.
func (o *outputWriter) abandon() error {
	if o == nil || o.w == nil {
		return nil
	}
	return o.w.Close()
}
