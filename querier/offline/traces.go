package offline

import (
	"context"
	"fmt"
	"sort"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/trace"
)

// part is an open part of a block.
type part struct {
	source *block.Part
	*snapshot.Opened
	entry      *manifest.Entry
	index      *block.Index
	first      []int          // by batch: its first row in the block
	redactions redaction.List // those whose attribute the part may still hold
}

// page is a page of a row group, and the row of the block at which it ends.
type page struct{ group, number, end int }

// pagesOf returns the pages of batch n.
func (p *part) pagesOf(n int) (pages []page) {
	for g := range p.index.RowGroups {
		group := &p.index.RowGroups[g]
		if row := int(group.FirstRow); row >= p.first[n] && row < p.first[n]+p.Batches[n].Rows() {
			for i := range group.Pages {
				row += int(group.Pages[i].Rows)
				pages = append(pages, page{g, i, row})
			}
		}
	}
	return pages
}

// eachTrace calls yield for some traces of batch n, which are given by their ascending indexes. yield gets
// the spans in the order of their rows, without redacted attributes, and may keep them.
//
// A lookup by ID would decode a page once for each of its traces. So whole pages are read, and only the
// traces that cross the end of a page are looked up.
func (p *part) eachTrace(ctx context.Context, n int, traces []uint32, yield func(at uint32, spans []Span) error) error {
	rows, err := storage.TraceIDsOf(ctx, p.Batches[n])
	if err != nil {
		return err
	}
	redacted := make([]storage.Bitmap, len(p.redactions))
	for k := range redacted {
		if redacted[k], err = p.redactions[k].RowsOf(ctx, p.Batches[n]); err != nil {
			return err
		}
	}
	found := func(at uint32, otlp []byte) error {
		spans, first := Spans(otlp), int(rows.First[at])
		if want := int(rows.First[at+1]) - first; len(spans) != want {
			return fmt.Errorf("trace %s has %d spans, but the index lists %d: %w", rows.IDs[at], len(spans), want, block.ErrCorrupt)
		}
		for k, rule := range p.redactions {
			for i := range spans {
				if s := &spans[i]; redacted[k] != nil && redacted[k].Has(first+i) {
					s.Resource, s.Scope, s.Raw = rule.FromResource(s.Resource), rule.FromScope(s.Scope), rule.FromSpan(s.Raw)
				}
			}
		}
		return yield(at, spans)
	}

	pages, inOnePage := p.pagesOf(n), map[trace.ID]uint32{}
	var wanted []page
	for _, at := range traces {
		from, to := p.first[n]+int(rows.First[at]), p.first[n]+int(rows.First[at+1])
		i := sort.Search(len(pages), func(i int) bool { return pages[i].end > from })
		if i == len(pages) || to > pages[i].end {
			if err := p.lookUp(ctx, rows.IDs[at], func(otlp []byte) error { return found(at, otlp) }); err != nil {
				return err
			}
			continue
		}
		if inOnePage[rows.IDs[at]] = at; len(wanted) == 0 || wanted[len(wanted)-1] != pages[i] {
			wanted = append(wanted, pages[i])
		}
	}
	return p.readPages(ctx, wanted, inOnePage, found)
}

func (p *part) lookUp(ctx context.Context, id trace.ID, yield func(otlp []byte) error) error {
	ctx, done := memory.Step(ctx)
	defer done()
	otlp, err := snapshot.ReadFragment(ctx, p.source, id, memory.Of(ctx))
	if err != nil {
		return err
	}
	return yield(otlp)
}

// readPages calls yield for the wanted traces, each of which lies within one of the pages.
func (p *part) readPages(ctx context.Context, pages []page, wanted map[trace.ID]uint32, yield func(at uint32, otlp []byte) error) error {
	var pending []byte // a large trace comes in several pieces
	var pendingAt uint32
	held := memory.NewMeter(ctx)
	defer held.Release()
	flush := func() (err error) {
		if pending != nil {
			err = yield(pendingAt, pending)
		}
		pending = nil
		return err
	}
	for len(pages) > 0 {
		group, numbers := pages[0].group, []int(nil)
		for ; len(pages) > 0 && pages[0].group == group; pages = pages[1:] {
			numbers = append(numbers, pages[0].number)
		}
		err := p.source.Block().SamplePages(ctx, p.index, group, numbers, func(id trace.ID, otlp []byte) error {
			at, ok := wanted[id]
			if !ok {
				return nil
			}
			if at != pendingAt {
				if err := flush(); err != nil {
					return err
				}
			}
			pending, pendingAt = append(pending, otlp...), at
			return held.Reach(len(pending))
		})
		if err != nil {
			return err
		}
	}
	return flush()
}
