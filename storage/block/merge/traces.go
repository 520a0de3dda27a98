package merge

import (
	"cmp"
	"context"

	"github.com/clewtrace/clew/storage/block/read"
	"github.com/clewtrace/clew/storage/trace"
)

// maxIdle is the approximate memory budget for decoded pages that are not pinned by a cursor or by the
// current output row group.
const maxIdle = 32 << 20

// copyTrace copies a trace that only one input has.
func (m *merger) copyTrace(ctx context.Context, outOfWindow bool) error {
	id, spans := m.current[0].key.id(), 0
	if err := m.output.begin(ctx, id, outOfWindow); err != nil {
		return err
	}
	err := m.each(ctx, func(_ *cursor, r rowRun) error {
		spans += r.n
		return m.output.add(ctx, r, nil, 0)
	})
	if err != nil {
		return err
	}
	m.sample(id, spans)
	return m.output.end(ctx)
}

// joinTrace joins and writes a trace that several inputs have, or that may change.
func (m *merger) joinTrace(ctx context.Context, outOfWindow bool) error {
	id := m.current[0].key.id()
	if err := m.output.begin(ctx, id, outOfWindow); err != nil {
		return err
	}
	j := &m.join
	j.reset(id)
	err := m.each(ctx, func(c *cursor, r rowRun) error { return j.add(c.input, r) })
	if err == nil {
		err = j.build(ctx)
	}
	if err == nil {
		err = j.write(ctx, m.output)
	}
	if err != nil {
		return err
	}
	m.sample(id, len(j.tree.Order))
	return m.output.end(ctx)
}

// skipHidden drops the current trace.
func (m *merger) skipHidden(ctx context.Context) error {
	m.out.HiddenTraces++
	id := m.current[0].key.id()
	return m.each(ctx, func(_ *cursor, r rowRun) error {
		m.out.Hidden += uint64(r.n)
		return m.dropRows(ctx, &id, r)
	})
}

// deferTrace defers a trace to the second pass because it is out of window in another input.
func (m *merger) deferTrace(ctx context.Context) error {
	return m.each(ctx, func(c *cursor, r rowRun) error {
		m.deferred[c.input] = append(m.deferred[c.input], r)
		return nil
	})
}

// read adds the rows of a newly read page to the input count and the digest.
func (m *merger) read(p *inputPage) {
	m.out.InputSpans += uint64(p.n)
	from := 0
	for _, t := range p.traces {
		id := t.key.id()
		m.out.digest += p.digest(&id, from, t.end)
		from = t.end
	}
}

// dropRows subtracts rows that are not written to any output from the digest, and marks them as used.
func (m *merger) dropRows(ctx context.Context, id *trace.ID, r rowRun) error {
	m.pin(r.page)
	defer m.unpin(r.page)
	if err := m.pages.load(ctx, r.page); err != nil {
		return err
	}
	m.out.digest -= r.page.digest(id, r.from, r.from+r.n)
	m.use(r.page, r.n)
	return nil
}

// digest adds up the digests of rows of a trace.
func (p *inputPage) digest(id *trace.ID, from, to int) (sum uint64) {
	for i := from; i < to; i++ {
		r := &p.rows[i]
		sum += read.SpanDigest(id, &r.id, r.start, r.duration)
	}
	return sum
}

// pin keeps a page decoded.
func (m *merger) pin(p *inputPage) {
	if p.idle {
		m.forget(p)
	}
	p.pins++
}

// unpin releases a pin. An unpinned page with rows that are still needed stays decoded as long as it fits
// within maxIdle.
func (m *merger) unpin(p *inputPage) {
	if p.pins--; p.pins > 0 {
		return
	}
	if p.left == 0 {
		m.pages.drop(p)
		return
	}
	p.idle = true
	m.idle = append(m.idle, p)
	m.held += p.size()
	for m.held > cmp.Or(m.opts.idleBytes, maxIdle) && len(m.idle) > 1 {
		old := m.idle[0]
		m.forget(old)
		m.pages.drop(old)
	}
}

// use records that n rows of a page were written or dropped.
func (m *merger) use(p *inputPage, n int) {
	if p.left -= n; p.left == 0 && p.idle {
		m.forget(p)
		m.pages.drop(p)
	}
}

// forget removes a page from m.idle.
func (m *merger) forget(p *inputPage) {
	for i, q := range m.idle {
		if p == q {
			m.idle = append(m.idle[:i], m.idle[i+1:]...)
			break
		}
	}
	p.idle = false
	m.held -= p.size()
}
