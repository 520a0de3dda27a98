package querier

import (
	"context"
	"errors"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/querier/join"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/memory"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// joinChunk is how many traces are joined at once, by as many goroutines as there are
	// processors, each of which takes joinAtLeast.
	joinChunk   = 16 << 10
	joinAtLeast = 256
	// assembleChunk is how many are assembled at once: it bounds the spans in memory.
	assembleChunk = 256
)

// batchReader reads a batch. Its context may end before that of the query does: then what it
// reads hangs.
type batchReader func(ctx context.Context, b storage.Batch) error

// assemble calls yield with batches of traces that are put together from all sources
// that have them, several at the same time. If yield fails because
// something cannot be read, it must forget what it got: the traces come again.
func (scan *columnScan) assemble(ctx context.Context, list []candidate, yield batchReader) error {
	return scan.assembleWith(ctx, list, nil, yield)
}

// assembleWith is assemble from excerpts, unless how is nil.
func (scan *columnScan) assembleWith(ctx context.Context, list []candidate, how *excerpting, yield batchReader) error {
	for chunk := range scan.joinChunks(ctx, list) {
		rest, err := scan.joinByColumn(ctx, chunk, how, yield)
		if err != nil {
			return err
		}
		for chunk := range slices.Chunk(rest, assembleChunk) {
			if err := scan.assembleFromBytes(ctx, chunk, yield); err != nil {
				return err
			}
		}
	}
	return nil
}

// joinByColumn joins traces by column, and returns those for which that cannot be done.
func (scan *columnScan) joinByColumn(ctx context.Context, list []candidate, how *excerpting, yield batchReader) (rest []candidate, err error) {
	ctx, done := memory.Step(ctx)
	defer done()
	fragments := make([][]join.Fragment, len(list))
	var sources sourceFragments
	for k := range list {
		for n, f := range list[k].fragments() {
			fragments[k] = append(fragments[k], join.Fragment{})
			sources.add(f, k<<32|n)
		}
	}
	defer scan.dropJoinParts(sources.sources)
	held := memory.Of(ctx)
	err = scan.plan.readSources(ctx, sources.sources, func(ctx context.Context, n int, s storage.Source) error {
		ctx = memory.With(ctx, held) // as long as the traces are joined
		own, err := scan.open(ctx, sources.sources[n], s)
		if err != nil {
			return err
		}
		var found []join.Fragment
		switch {
		case how != nil:
			found, err = scan.excerptedFragments(ctx, own, sources.ordinals[n], how)
		case inBucket(s): // only whole columns can be asked for ahead
			found, err = own.fragments(ctx, sources.ordinals[n])
		default:
			found, err = scan.excerptedFragments(ctx, own, sources.ordinals[n], &excerpting{})
		}
		if err != nil {
			return err
		}
		for i, of := range sources.of[n] {
			fragments[of>>32][of&(1<<32-1)] = found[i]
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for k := range fragments {
		scan.markKnownCopies(list[k].fragments(), fragments[k])
		fragments[k] = slices.DeleteFunc(fragments[k], func(f join.Fragment) bool { return f.Part == nil }) // of sources that failed
	}
	g, ctx := errgroup.WithContext(ctx)
	step, cancel := withHalfTheTime(ctx)
	defer cancel()
	each := max(joinAtLeast, (len(list)+runtime.GOMAXPROCS(0)-1)/runtime.GOMAXPROCS(0))
	unjoined := make([][]candidate, (len(list)+each-1)/each)
	for i := range unjoined {
		from, to := i*each, min(i*each+each, len(list))
		g.Go(func() (err error) {
			unjoined[i], err = joinWithin(step, list[from:to], fragments[from:to], yield)
			var bad *traceql.RequestError
			var full *memory.FullError
			if err != nil && ctx.Err() == nil && !errors.As(err, &bad) && !errors.As(err, &full) {
				unjoined[i], err = list[from:to], nil // a column cannot be read: reading whole traces shows of which source
			}
			return err
		})
	}
	err = g.Wait()
	return slices.Concat(unjoined...), err
}

// joinAndYield returns the traces that cannot be joined.
func joinAndYield(ctx context.Context, list []candidate, fragments [][]join.Fragment, yield batchReader) (rest []candidate, err error) {
	b, places, err := join.Traces(ctx, fragments)
	if err != nil {
		return nil, err
	}
	for _, k := range places {
		rest = append(rest, list[k])
	}
	if b.Rows() == 0 {
		return rest, nil
	}
	return rest, yield(ctx, b)
}

// assembleFromBytes assembles traces from the wire bytes of their spans.
func (scan *columnScan) assembleFromBytes(ctx context.Context, list []candidate, yield batchReader) error {
	var jobs []int32
	var of [][]trace.ID         // by job; more than one of a storage.Gatherer
	together := map[int32]int{} // jobs of such sources
	for k := range list {
		for _, f := range list[k].fragments() {
			n, there := together[f.source]
			if !there {
				n = len(jobs)
				jobs, of = append(jobs, f.source), append(of, nil)
				if _, several := scan.plan.sources[f.source].Source.(storage.Gatherer); several {
					together[f.source] = n
				}
			}
			of[n] = append(of[n], list[k].id)
		}
	}
	fragments := make([][][]byte, len(jobs))
	err := scan.plan.readSources(ctx, jobs, func(ctx context.Context, n int, s storage.Source) (err error) {
		expectOf(ctx, s, func(e storage.Estimator) int64 { return e.FragmentBytes(ctx) })
		if g, several := s.(storage.Gatherer); several {
			fragments[n], err = g.Fragments(ctx, of[n])
			return err
		}
		one, _, err := s.Fragment(ctx, nil, of[n][0])
		fragments[n] = [][]byte{one}
		return err
	})
	if err != nil {
		return err
	}
	set, err := columns.Assemble(slices.Concat(fragments...)...)
	if err != nil {
		return err
	}
	batches, err := set.Batches(ctx)
	if err != nil {
		return err
	}
	for _, b := range scan.plan.reader.Batches(batches) {
		if err := yield(ctx, b); err != nil {
			return err
		}
	}
	return nil
}

// fragments returns the traces with some ordinals, ready to be joined with others. One
// goroutine at a time may ask.
func (own *scannedSource) fragments(ctx context.Context, ordinals []uint32) ([]join.Fragment, error) {
	out, err := make([]join.Fragment, len(ordinals)), own.prefetchFragments(ctx, ordinals)
	for i := 0; err == nil && i < len(out); i++ {
		out[i], err = own.fragment(ctx, ordinals[i])
	}
	return out, err
}

func (own *scannedSource) fragment(ctx context.Context, ordinal uint32) (f join.Fragment, err error) {
	if own.joinParts == nil {
		own.joinParts = make([]*join.Part, len(own.batches))
	}
	t, found, err := own.traceAt(ctx, ordinal)
	if err != nil || !found {
		return f, err
	}
	part := &own.joinParts[t.batch]
	if *part == nil {
		b := own.batches[t.batch]
		expectJoin(ctx, b)
		if *part, err = join.Open(ctx, b, own.all[t.batch]); err != nil {
			return f, err
		}
	}
	return join.Fragment{Part: *part, Trace: t.at}, nil
}

// expectJoin notes what joining reads of a batch, at most.
func expectJoin(ctx context.Context, b storage.Batch) {
	expect(ctx, func() int64 { // IDs are among what the parents take
		return b.Bytes(storage.Field{Of: storage.OfParentID}) + b.Bytes(storage.Field{Of: storage.OfStart})
	})
}
