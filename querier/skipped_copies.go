package querier

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/querier/join"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
)

// copiedRows returns by batch which rows of a source are copies of spans that count. list has its
// copies, and lost says which of those do not.
func (scan *columnScan) copiedRows(ctx context.Context, i int32, list []copiedFrom, lost func(first *spanSet, place uint32) bool) ([]storage.Bitmap, error) {
	own := scan.opened(i)
	out := make([]storage.Bitmap, len(own.all))
	for k := range list {
		from := &list[k]
		places, err := scan.placesOf(ctx, from.set)
		if err != nil {
			return nil, err
		}
		for t := range from.copies.Each {
			n, at, ok := places.find(t.Place)
			if !ok || lost(from.earlier, t.First) {
				continue
			}
			if out[n] == nil {
				out[n] = storage.NewBitmap(own.all[n].Rows())
			}
			rows := places.traces[n].First[at:]
			if t.Spans == nil {
				out[n].SetRange(int(rows[0]), int(rows[1]))
			}
			for _, p := range t.Spans {
				out[n].Set(int(rows[0] + p))
			}
		}
	}
	return out, nil
}

// tracePlaces finds traces of a spanSet in the batches that the query has of its source.
type tracePlaces struct {
	traces []*storage.TraceRows // by batch; nil: it is not of the set
	first  []int                // by batch, place of its first trace in the set
	last   int                  // the batch that had the last one
}

func (scan *columnScan) placesOf(ctx context.Context, set *spanSet) (p tracePlaces, err error) {
	own := scan.opened(set.source)
	p = tracePlaces{traces: make([]*storage.TraceRows, len(own.all)), first: make([]int, len(own.all))}
	for n, b := range own.all {
		if set.live() && n != set.batch {
			continue
		}
		if p.traces[n], err = storage.TraceIDsOf(ctx, b); err != nil {
			return p, err
		}
		p.first[n] = scan.firstPlace(set, p.traces[n].Ordinal)
	}
	return p, nil
}

// firstPlace returns the place in a set of the first trace of a batch, given by its ordinal.
func (scan *columnScan) firstPlace(set *spanSet, ordinal uint32) int {
	switch {
	case set.live():
		return 0
	case set.OutOfWindow: // normal traces of the block stand in front
		return int(ordinal) - int(scan.plan.sources[set.source].Source.(*block.Part).Block().Meta().Normal.Traces)
	}
	return int(ordinal)
}

// find returns the batch that has the trace at a place, and its place there. ok is false if the
// trace is in the shard of another query. Neighbours are found at once.
func (p *tracePlaces) find(place uint32) (batch, at int, ok bool) {
	for k := range p.traces {
		n := p.last + k
		if n >= len(p.traces) {
			n -= len(p.traces)
		}
		if t := p.traces[n]; t != nil {
			if at = int(place) - p.first[n]; at >= 0 && at < len(t.IDs) {
				p.last = n
				return n, at, true
			}
		}
	}
	return 0, 0, false
}

// skipCopied has traces with copies left out where they lie. What such a trace has beside the
// copies is in batches of its own.
func (own *scannedSource) skipCopied(ctx context.Context) error {
	own.skipped, own.remainders = make([]storage.Bitmap, len(own.all)), map[int]batchRemainder{}
	for n, copied := range own.copied {
		if copied == nil {
			continue
		}
		t, err := storage.TraceIDsOf(ctx, own.all[n])
		if err != nil {
			return err
		}
		own.skipped[n] = storage.NewBitmap(len(t.IDs))
		rest := storage.NewBitmap(own.all[n].Rows())
		for at := range t.IDs {
			from, to := int(t.First[at]), int(t.First[at+1])
			count := copied.CountRange(from, to)
			if count == 0 {
				continue
			}
			own.skipped[n].Set(at)
			for row := from; row < to && count < to-from; row++ {
				if !copied.Has(row) {
					rest.Set(row)
				}
			}
		}
		before := len(own.batches)
		if err := own.addRows(ctx, n, rest); err != nil {
			return err
		}
		if len(own.batches) > before {
			own.remainders[n] = batchRemainder{before, tracesOf(t)}
		}
	}
	return nil
}

// batchRemainder is what traces with copies have beside them.
type batchRemainder struct {
	batch  int           // which has these spans
	traces countedTraces // of the batch that they are from
}

// countedTraces are those of a batch: n from an ordinal on.
type countedTraces struct {
	ordinal uint32
	n       int
}

func tracesOf(t *storage.TraceRows) countedTraces { return countedTraces{t.Ordinal, len(t.IDs)} }

// addRows adds some rows of batch n as a batch, if there are any.
func (own *scannedSource) addRows(ctx context.Context, n int, rows storage.Bitmap) error {
	if !rows.Any() {
		return nil
	}
	b, err := join.SomeRows(ctx, own.batches[n], rows)
	if err == nil {
		own.batches = append(own.batches, b)
	}
	return err
}

// freeCopies adds batches with those copies that count after all, because their first ones could
// not be read. It returns the sources that have such batches, and which is the first.
func (scan *columnScan) freeCopies(ctx context.Context) (map[int32]int, error) {
	sources, out := scan.plan.sources, map[int32]int{}
	for i, list := range scan.copied {
		if sources[i].failed || !slices.ContainsFunc(list, func(f copiedFrom) bool { return sources[f.earlier.source].failed }) {
			continue
		}
		if ok, err := scan.openRecalled(ctx, i); err != nil {
			return nil, err
		} else if !ok {
			continue
		}
		own := scan.opened(i)
		first := len(own.batches)
		still, err := scan.copiedRows(ctx, i, list, scan.isLost)
		if err != nil {
			return nil, err
		}
		for n, copied := range own.copied {
			for w := range still[n] {
				copied[w] &^= still[n][w]
			}
			if err := own.addRows(ctx, n, copied); err != nil {
				return nil, err
			}
		}
		if len(own.batches) > first {
			out[i] = first
		}
	}
	return out, nil
}

// noteCounted notes that batch n was counted, whose traces are t.
func (own *scannedSource) noteCounted(n int, t *storage.TraceRows) {
	if own.counted == nil {
		own.counted = map[int]countedTraces{}
	}
	own.counted[n] = tracesOf(t)
}

// isLost reports whether the trace at a place of a set is not counted there, as its source failed.
func (scan *columnScan) isLost(set *spanSet, place uint32) bool {
	return scan.plan.sources[set.source].failed && !scan.wasCounted(set, place)
}

// wasCounted reports whether the trace at a place of a set was counted before its source failed;
// of one that has copies itself, whether the other spans were. It reads nothing, as that would fail.
func (scan *columnScan) wasCounted(set *spanSet, place uint32) bool {
	if scan.recalled[set.source] != nil {
		return true
	}
	own := scan.opened(set.source)
	if own == nil {
		return false
	}
	for n := range own.all {
		t, counted := own.counted[n]
		rest, partly := own.remainders[n]
		if partly {
			t = rest.traces
		}
		if !partly && !counted || set.live() && n != set.batch {
			continue
		}
		if at := int(place) - scan.firstPlace(set, t.ordinal); at >= 0 && at < t.n {
			if partly && own.skipped[n].Has(at) {
				_, counted = own.counted[rest.batch]
			}
			return counted
		}
	}
	return false
}

// readFreedCopies looks at copies whose first ones could not be read.
func (a *aggregation[A]) readFreedCopies(ctx context.Context) error {
	freed, err := a.scan.freeCopies(ctx)
	if err != nil || len(freed) == 0 {
		return err
	}
	a.mu.Lock()
	a.finished = nil // nobody is told about progress any more
	a.mu.Unlock()
	for i, first := range freed {
		own := a.scan.opened(i)
		for n := first; n < len(own.batches); n++ {
			if err := a.readBatch(ctx, i, own, n, &a.forks); err != nil {
				return err
			}
		}
	}
	return a.mergeForks(ctx)
}
