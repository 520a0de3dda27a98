package querier

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/engine"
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
	return scan.assembleWith(ctx, list, &excerpting{}, yield)
}

// assembleWith is assemble for a query that knows what it reads.
func (scan *columnScan) assembleWith(ctx context.Context, list []candidate, how *excerpting, yield batchReader) error {
	if len(list) > 0 {
		scan.plan.readCopiesTables(ctx)
	}
	for chunk := range scan.joinChunks(ctx, list) {
		rest, err := scan.joinByColumn(ctx, chunk, how, yield)
		if err != nil {
			return err
		}
		for from, to := range eachGroup(rest, assembleChunk) {
			if err := scan.assembleFromBytes(ctx, rest[from:to], yield); err != nil {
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
	held := memory.Of(ctx)
	err = scan.plan.readSources(ctx, sources.sources, func(ctx context.Context, n int, s storage.Source) error {
		ctx = memory.With(ctx, held) // as long as the traces are joined
		own, err := scan.open(ctx, sources.sources[n], s)
		if err != nil {
			return err
		}
		found, err := scan.excerptedFragments(ctx, own, sources.ordinals[n], how)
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
	list, fragments = byGroup(list, fragments)
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(runtime.GOMAXPROCS(0))
	step, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	var mu sync.Mutex // guards rest
	for from, to := range eachGroup(list, max(joinAtLeast, (len(list)+runtime.GOMAXPROCS(0)-1)/runtime.GOMAXPROCS(0))) {
		g.Go(func() error {
			done, err := joinWithin(step, fragments[from:to], yield)
			var bad *traceql.RequestError
			var full *memory.FullError
			if err == nil || ctx.Err() != nil || errors.As(err, &bad) || errors.As(err, &full) || errors.Is(err, engine.ErrSourceCounts) {
				return err
			}
			// A column cannot be read, and reading whole traces shows of which source; or an ingester tells no identities.
			mu.Lock()
			defer mu.Unlock()
			rest = append(rest, list[from+done:to]...)
			return nil
		})
	}
	err = g.Wait()
	slices.SortFunc(rest, func(a, b candidate) int { return cmp.Or(cmp.Compare(a.group, b.group), compareIDs(a, b)) })
	return rest, err
}

// byGroup returns traces and their fragments in the order of their groups, and within each as they were.
func byGroup(list []candidate, fragments [][]join.Fragment) ([]candidate, [][]join.Fragment) {
	order := make([]int, len(list))
	for k := range order {
		order[k] = k
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(list[a].group, list[b].group) })
	sorted, theirs := make([]candidate, len(list)), make([][]join.Fragment, len(list))
	for k, from := range order {
		sorted[k], theirs[k] = list[from], fragments[from]
	}
	return sorted, theirs
}

// eachGroup yields the places [from, to) of neighbours in a list that are of one group, so many at most.
func eachGroup(list []candidate, most int) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for from, to := 0, 1; from < len(list); from, to = to, to+1 {
			for to < min(len(list), from+most) && list[to].group == list[from].group {
				to++
			}
			if !yield(from, to) {
				return
			}
		}
	}
}

func joinAndYield(ctx context.Context, fragments [][]join.Fragment, yield batchReader) error {
	b, err := join.Traces(ctx, fragments)
	if err != nil || b.Rows() == 0 {
		return err
	}
	return yield(ctx, b)
}

// assembleFromBytes assembles traces from the wire bytes of their spans.
func (scan *columnScan) assembleFromBytes(ctx context.Context, list []candidate, yield batchReader) error {
	ctx, done := memory.Step(ctx)
	defer done()
	held := memory.Of(ctx)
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
		fragments[n], err = readFragments(ctx, s, of[n], held)
		return err
	})
	if err != nil {
		return err
	}
	set, err := columns.Assemble(slices.Concat(fragments...)...) // which take less than the fragments, and outlive them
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

// expectJoin notes what joining reads of a batch, at most.
func expectJoin(ctx context.Context, b storage.Batch) {
	expect(ctx, func() int64 { // IDs are among what the parents take
		return b.Bytes(storage.Field{Of: storage.OfParentID}) + b.Bytes(storage.Field{Of: storage.OfStart})
	})
}
