package search

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/internal/engine/scan"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
)

// candidates returns the batches of a view that the search has to evaluate. ruledOut counts the spans of those
// that lack the value or the traces that the search asks for.
func (f *columnFinder) candidates(ctx context.Context, v view.View) (batches []view.Batch, ruledOut int64, err error) {
	if f.floor.rulesOut(v.Source) {
		return nil, 0, nil
	}
	var named [][]uint32
	if f.namesTraces() && f.set.InManifest(v.Source) {
		named, err = v.ByBatch(ctx, f.only.IDs)
		if err != nil || len(named) == 0 {
			return nil, 0, err
		}
	}
	batches, err = v.BatchesWhere(ctx, func(n int, b storage.Batch) (among []uint32, ok bool) {
		isListed := named != nil
		if isListed {
			among = named[n]
		} else if f.briefs.cover(v) {
			among, isListed = f.briefs.knownCandidates(v, b)
		}
		lacks := isListed && len(among) == 0 || f.program.Lacks(ctx, b)
		if lacks {
			ruledOut += int64(b.Rows())
		}
		return among, !lacks
	})
	if err != nil {
		return nil, 0, err
	}
	batches, err = f.floor.narrow(ctx, v, batches)
	return batches, ruledOut, err
}

func (f *columnFinder) namesTraces() bool { return f.only != nil && len(f.only.IDs) > 0 }

// mayBeRare reports whether a source is a block in which the search looks for a value or for trace IDs.
func (f *columnFinder) mayBeRare(source int32) bool {
	return (f.program.Wanted() != nil || f.namesTraces()) && f.set.InManifest(source)
}

// fewTraces is the number of traces that lie in at most half of the pages of a usual row group.
const fewTraces = 3

// matchFew is matchBatch where mayBeRare holds. It first finds the traces that have the required value, so that the other
// conditions read only their pages.
func (f *columnFinder) matchFew(ctx context.Context, m *matches) (err error) {
	var places []uint32
	counted := slices.Clone(m.Traces)
	if counted != nil {
		scan.Union(counted, m.Split)
	}
	if f.program.Wanted() != nil {
		places, err = f.program.MayMatch(ctx, m.Spans, counted)
	} else { // the request names its traces, and narrow has left only those
		for at := range counted.Each {
			places = append(places, uint32(at))
		}
	}
	if err != nil {
		return err
	}
	var whole []uint32
	for _, at := range places {
		if m.Split != nil && m.Split.Has(int(at)) {
			m.traces = append(m.traces, at) // verify decides
		} else {
			whole = append(whole, at)
		}
	}
	if len(whole) == 0 {
		return nil
	}
	found, err := f.matchAmong(ctx, m.Spans, whole)
	m.traces = append(m.traces, found...)
	return err
}

// matchAmong returns those of some ascending traces of a block's batch that match.
func (f *columnFinder) matchAmong(ctx context.Context, b storage.Batch, traces []uint32) ([]uint32, error) {
	b, places, err := pagesOf(ctx, b, traces)
	if err != nil {
		return nil, err
	}
	only := storage.NewBitmap(int(places[len(places)-1]) + 1)
	for _, at := range places {
		only.Set(int(at))
	}
	found, err := f.program.Match(ctx, b, only)
	for i, at := range found {
		k, _ := slices.BinarySearch(places, at)
		found[i] = traces[k]
	}
	return found, err
}

// byPages makes a reader of a source get excerpts where mayBeRare holds.
func (f *columnFinder) byPages(source int32, read view.TraceReader) view.TraceReader {
	if !f.mayBeRare(source) {
		return read
	}
	return func(ctx context.Context, b storage.Batch, traces []uint32) error {
		b, traces, err := pagesOf(ctx, b, traces)
		if err != nil {
			return err
		}
		return read(ctx, b, traces)
	}
}

// pagesOf is storage.ExcerptOf if the traces are few. It reads columns on demand, because conditions need few of those
// that they name.
func pagesOf(ctx context.Context, b storage.Batch, traces []uint32) (storage.Batch, []uint32, error) {
	if len(traces) > fewTraces {
		return b, traces, nil
	}
	return storage.ExcerptOf(ctx, b, traces, nil)
}
