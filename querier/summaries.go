package querier

import (
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
)

// summarize sums up candidates: a trace that lies in one source there, one that is split on
// all of its spans.
func (p *plan) summarize(ctx context.Context, found []candidate) ([]storage.Summary, error) {
	out := make([]storage.Summary, len(found))
	var whole sourceFragments
	var split []int
	check := storage.NewCancelCheck(ctx)
	for k := range found {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		if c := &found[k]; c.split == nil {
			whole.add(c.found, k)
		} else if key, ok := p.summaryKey(c); !ok {
			split = append(split, k)
		} else if out[k], ok = p.querier.summaries.get(key); !ok {
			split = append(split, k)
		}
	}
	err := p.readSources(ctx, whole.sources, func(ctx context.Context, n int, s storage.Source) error {
		expectTraces(ctx, s)
		sums, err := s.Summaries(ctx, whole.ordinals[n])
		for i := range sums {
			out[whole.of[n][i]] = sums[i]
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	for chunk := range slices.Chunk(split, summarizedAtOnce) {
		if err := p.summarizeSplit(ctx, found, chunk, out); err != nil {
			return nil, err
		}
	}
	// A trace may have lost its source between search and summary.
	return slices.DeleteFunc(out, func(s storage.Summary) bool { return s.Spans == 0 }), nil
}

// sourceFragments is fragments by source.
type sourceFragments struct {
	sources  []int32
	ordinals [][]uint32
	of       [][]int // whatever the caller calls them
}

func (l *sourceFragments) add(f fragment, of int) {
	n := slices.Index(l.sources, f.source)
	if n < 0 {
		n = len(l.sources)
		l.sources, l.ordinals, l.of = append(l.sources, f.source), append(l.ordinals, nil), append(l.of, nil)
	}
	l.ordinals[n], l.of[n] = append(l.ordinals[n], f.ordinal), append(l.of[n], of)
}

// summarizedAtOnce is how many spread traces are summed up at once: it bounds the
// outlines in memory.
const summarizedAtOnce = 512

// summarizeSplit sums up the candidates found[k], k in ks, from the outlines of their
// fragments; where those do not tell, from the assembled trace.
func (p *plan) summarizeSplit(ctx context.Context, found []candidate, ks []int, out []storage.Summary) error {
	fragments, err := p.outlines(ctx, found, ks, false)
	if err != nil {
		return err
	}
	// Where several fragments have a root, the first one is the trace's.
	var several, places []int
	for n, k := range ks {
		roots := 0
		for i := range fragments[n] {
			if fragments[n][i].HasRoot {
				roots++
			}
		}
		if roots > 1 {
			several, places = append(several, k), append(places, n)
		}
	}
	more, err := p.outlines(ctx, found, several, true)
	if err != nil {
		return err
	}
	for i, n := range places {
		fragments[n] = more[i]
	}
	var unclear []int
	for n, k := range ks {
		var ok bool
		if out[k], ok = storage.SummarizeOutlines(found[k].id, fragments[n]); !ok {
			unclear = append(unclear, k)
		}
	}
	for len(unclear) > 0 {
		n := wholeAtOnce(ctx, found, unclear)
		if err := p.summarizeWhole(ctx, found, unclear[:n], out); err != nil {
			return err
		}
		unclear = unclear[n:]
	}
	for _, k := range ks {
		if key, ok := p.summaryKey(&found[k]); ok && out[k].Spans > 0 && len(p.completeness.Failed) == 0 {
			p.querier.summaries.put(key, out[k])
		}
	}
	return nil
}

// outlines returns the outlines of the fragments of found[k], k in ks: none where a
// source has no outlines. Fragments in sources that failed are left out.
func (p *plan) outlines(ctx context.Context, found []candidate, ks []int, starts bool) ([][]storage.Outline, error) {
	var list sourceFragments
	for n, k := range ks {
		for _, f := range found[k].fragments() {
			list.add(f, n)
		}
	}
	read := make([][]storage.Outline, len(list.sources))
	err := p.readSources(block.WithRowGroups(ctx, max(1, concurrentRowGroups/max(1, len(read)))), list.sources, func(ctx context.Context, n int, s storage.Source) (err error) {
		if o, ok := s.(storage.Outliner); ok {
			expectOf(ctx, s, func(e storage.Estimator) int64 { return e.OutlineBytes(ctx, list.ordinals[n]) })
			read[n], err = o.Outlines(ctx, list.ordinals[n], starts)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	out, unclear := make([][]storage.Outline, len(ks)), make([]bool, len(ks))
	for n, of := range list.of {
		for i, k := range of {
			switch {
			case read[n] != nil:
				out[k] = append(out[k], read[n][i])
			case !p.sources[list.sources[n]].failed: // else the summary is of what there is
				unclear[k] = true
			}
		}
	}
	for k := range out {
		if unclear[k] {
			out[k] = nil
		}
	}
	return out, nil
}

// So many traces, with so many spans, are read whole at the same time. Of a bucket each takes row groups.
const wholeTracesAtOnce, wholeSpansAtOnce, wholeTraceBytes = 32, 16 << 10, 16 << 20

// wholeAtOnce returns how many of found[k], k in ks, to give to summarizeWhole: the first ones, one at least.
func wholeAtOnce(ctx context.Context, found []candidate, ks []int) int {
	ks = ks[:memory.Of(ctx).AtOnce(min(len(ks), wholeTracesAtOnce), wholeTraceBytes)]
	spans := 0
	for n, k := range ks {
		if spans += int(found[k].spans) + found[k].split.spans; spans > wholeSpansAtOnce {
			return max(1, n)
		}
	}
	return len(ks)
}

// summarizeWhole sums up found[k], k in ks, on all of their spans. A summary has none if they cannot be read, or
// if there is no room for them, which the answer says.
func (p *plan) summarizeWhole(ctx context.Context, found []candidate, ks []int, out []storage.Summary) error {
	ctx, done := memory.Step(ctx)
	defer done()
	var jobs []int32
	var ids []trace.ID // by job
	for _, k := range ks {
		for _, f := range found[k].fragments() {
			jobs, ids = append(jobs, f.source), append(ids, found[k].id)
		}
	}
	held, fragments := memory.Of(ctx), make([][]byte, len(jobs))
	err := p.readSomeAtOnce(ctx, jobs, held.AtOnce(p.querier.cfg.Concurrency, wholeTraceBytes/2), func(ctx context.Context, n int, s storage.Source) (err error) {
		expectOf(ctx, s, func(e storage.Estimator) int64 { return e.FragmentBytes(ctx) })
		fragments[n], err = readFragment(ctx, s, ids[n], held)
		return err
	})
	if err != nil {
		return err
	}
	for _, k := range ks {
		n := len(found[k].fragments())
		if out[k], err = p.summaryOf(ctx, found[k].id, fragments[:n]); err != nil {
			return err
		}
		fragments = fragments[n:]
	}
	return nil
}

func (p *plan) summaryOf(ctx context.Context, id trace.ID, fragments [][]byte) (storage.Summary, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	t, err := trace.AssembleFor(ctx, fragments...)
	if errors.As(err, new(*memory.FullError)) {
		p.completeness.Failed = append(p.completeness.Failed, storage.FailedSource{Name: "trace " + id.String(), Reason: err.Error()})
		return storage.Summary{}, nil
	}
	if t == nil {
		return storage.Summary{}, err
	}
	return storage.Summarize(t), nil
}
