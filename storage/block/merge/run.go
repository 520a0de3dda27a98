package merge

import (
	"cmp"
	"context"
	"slices"

	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/storage/block/index"
	"github.com/clewtrace/clew/storage/block/object"
	"github.com/clewtrace/clew/storage/block/read"
)

// merger holds the state of one merge. It visits the traces of all inputs in block order. A trace from one
// input is copied column by column, and a trace from several inputs is joined. It holds one page of each
// input, one row group of the output and the tables in memory.
type merger struct {
	blocks []*read.Block
	next   func() (ulid.ULID, object.Output, error)
	opts   Options
	out    Merged

	tables      *mergedTables
	pages       *pagePool
	inputs      []*inputBlock
	outOfWindow []traceKey // traces that are out of window in some input, ascending
	deferred    [][]rowRun // by input: rows of those traces that the input stores as normal
	fetcher     *groupFetcher
	output      *outputWriter
	join        traceJoiner
	current     []*cursor    // cursors positioned at the current trace
	sampled     int          // number of traces that were eligible as samples
	idle        []*inputPage // unpinned decoded pages with rows still to write, oldest first
	held        int          // bytes of idle
}

func (m *merger) run(ctx context.Context) error {
	m.fetcher = newMergeFetcher(ctx, m.opts.Scratch)
	defer m.close()
	m.tables = newMergeTables()
	for _, b := range m.blocks {
		in, err := m.openInput(ctx, b)
		if err != nil {
			return err
		}
		m.inputs = append(m.inputs, in)
	}
	removed, err := m.sumRemoved(ctx)
	if err != nil {
		return err
	}
	if err := m.forgetRedacted(ctx); err != nil {
		return err
	}
	m.tables.withoutColumns(m.opts.WithoutColumns)
	if err := m.tables.finish(&m.opts.Promotion); err != nil {
		return err
	}
	for _, in := range m.inputs {
		in.place(m.tables)
	}
	m.pages, m.deferred = newMergePages(m.tables), make([][]rowRun, len(m.inputs))
	if m.pages.redactor = newRedactor(m.opts.Redactions, m.tables); m.pages.redactor == nil {
		m.tables.resourceNumber, m.tables.scopeNumber = nil, nil // few merges add to these tables
	}
	m.output = newMergeOutput(m, removed)
	m.join.m = m
	if err := m.findOutOfWindow(ctx); err != nil {
		return err
	}
	for _, outOfWindow := range []bool{false, true} {
		h, err := m.cursors(ctx, outOfWindow)
		if err != nil {
			return err
		}
		if err := m.traces(ctx, h, outOfWindow); err != nil {
			return err
		}
	}
	if err := m.output.finish(ctx); err != nil {
		return err
	}
	m.out.UnusedKeys = m.output.unusedKeys()
	return m.output.finishRemoved(ctx)
}

// close stops the fetches and closes the temporary files.
func (m *merger) close() {
	m.fetcher.stop()
	for _, in := range m.inputs {
		for _, g := range in.groups {
			g.close()
		}
	}
}

// findOutOfWindow reads the IDs of the out-of-window traces of all inputs.
func (m *merger) findOutOfWindow(ctx context.Context) error {
	for _, b := range m.blocks {
		if b.Meta().Wild.Traces == 0 {
			continue
		}
		raw, err := b.Sections(ctx, 1<<index.SectionTraceIDs)
		if err != nil {
			return b.IndexError(err)
		}
		ids := raw[index.SectionTraceIDs]
		if uint64(len(ids)) != 16*b.Meta().Traces {
			return b.IndexError(object.Corruptf("%d bytes of trace IDs: %s says %d traces", len(ids), object.Meta, b.Meta().Traces))
		}
		for ids = ids[16*b.Meta().Normal.Traces:]; len(ids) > 0; ids = ids[16:] {
			m.outOfWindow = append(m.outOfWindow, keyOf(ids))
		}
	}
	slices.SortFunc(m.outOfWindow, func(a, b traceKey) int { return cmp.Or(cmp.Compare(a.hi, b.hi), cmp.Compare(a.lo, b.lo)) })
	m.outOfWindow = slices.Compact(m.outOfWindow)
	return nil
}

// cursors opens the inputs for one pass.
func (m *merger) cursors(ctx context.Context, outOfWindow bool) (h cursors, err error) {
	var all []*cursor
	for i, in := range m.inputs {
		normal := 0
		for normal < len(in.groups) && !in.groups[normal].rg.Wild {
			normal++
		}
		list := []*cursor{{m: m, input: i, groups: in.groups[:normal]}}
		if outOfWindow {
			list = []*cursor{{m: m, input: i, deferred: m.deferred[i]}, {m: m, input: i, groups: in.groups[normal:]}}
		}
		for _, c := range list {
			if len(c.groups) > 0 {
				m.fetcher.fetch(c.groups[0])
			}
		}
		all = append(all, list...)
	}
	for _, c := range all {
		if err := c.open(ctx); err != nil {
			return nil, err
		}
		if c.page != nil {
			h = append(h, c)
			h.up()
		}
	}
	return h, nil
}

// traces merges the traces of one pass.
func (m *merger) traces(ctx context.Context, h cursors, outOfWindow bool) error {
	late := m.outOfWindow
	for n := 0; len(h) > 0; n++ {
		if n%64 == 0 && ctx.Err() != nil {
			return ctx.Err()
		}
		key := h[0].key
		m.current = m.current[:0]
		for len(h) > 0 && h[0].key == key {
			c := h[0]
			m.current = append(m.current, c)
			h[0] = h[len(h)-1]
			h = h[:len(h)-1]
			h.down(0)
		}
		slices.SortFunc(m.current, func(a, b *cursor) int { return cmp.Compare(a.input, b.input) })
		for !outOfWindow && len(late) > 0 && late[0].less(key) {
			late = late[1:]
		}
		id := key.id()
		var err error
		switch {
		case !outOfWindow && len(late) > 0 && late[0] == key:
			err = m.deferTrace(ctx)
		case m.opts.Hidden != nil && m.opts.Hidden(&id):
			err = m.skipHidden(ctx)
		case len(m.current) == 1 && !m.pages.redactor.mayChange(m.current[0]) && !m.inputs[m.current[0].input].isAssembledEarlier():
			err = m.copyTrace(ctx, outOfWindow)
		default:
			err = m.joinTrace(ctx, outOfWindow)
		}
		if err != nil {
			return err
		}
		for _, c := range m.current {
			if c.page != nil {
				h = append(h, c)
				h.up()
			}
		}
	}
	return nil
}

// each calls yield for all rows of the current trace.
func (m *merger) each(ctx context.Context, yield func(c *cursor, r rowRun) error) error {
	for _, c := range m.current {
		for more := true; more; {
			var r rowRun
			var err error
			if r, more, err = c.run(ctx); err == nil {
				err = yield(c, r)
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}
