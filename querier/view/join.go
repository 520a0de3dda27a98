package view

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"runtime"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/clewtrace/clew/internal/engine/metrics"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/join"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// joinChunk is how many traces are joined at a time. One goroutine for each CPU works on them,
	// and takes at least joinAtLeast.
	joinChunk   = 16 << 10
	joinAtLeast = 256
	// assembleChunk is how many traces are assembled from OTLP at a time. It bounds the spans in memory.
	assembleChunk = 256
)

// Joining says what to do with joined traces.
type Joining struct {
	// Whole is called with batches of whole traces, concurrently. Its context ends before that of
	// the query if a read hangs. If it fails because something cannot be read, it must discard what
	// it got from that batch: it gets those traces again.
	Whole func(ctx context.Context, b storage.Batch) error
	// Fragments, if not nil, is called with the fragments before they are joined, concurrently.
	Fragments TraceReader
	// Assembled, if not nil, takes the place of Whole for the traces that cannot be joined by column, which
	// include all that have differing copies. The source is not redacted for the user.
	Assembled func(ctx context.Context, src storage.Source) error
	// Fields are read together with those that the join needs. Others are read on demand.
	Fields []storage.Field
	// Ahead are requested from a bucket together with Fields, so that reading them on demand takes no round trip.
	Ahead []storage.Field
}

// Join joins the fragments of traces that Split.Locate has located. Each span is in the result
// once. All traces of a batch have the same Group.
func (s *Set) Join(ctx context.Context, list []split.Trace, how Joining) error {
	if len(list) > 0 {
		s.duplicates.ReadIndex(ctx)
	}
	for chunk := range s.joinChunks(ctx, list) {
		rest, err := s.joinByColumn(ctx, chunk, &how)
		if err != nil {
			return err
		}
		for from, to := range eachGroup(rest, assembleChunk) {
			if err := s.assemble(ctx, rest[from:to], &how); err != nil {
				return err
			}
		}
	}
	return nil
}

// joinByColumn joins traces column by column. It returns the traces for which that did not work.
func (s *Set) joinByColumn(ctx context.Context, list []split.Trace, how *Joining) (rest []split.Trace, err error) {
	ctx, done := memory.Step(ctx)
	defer done()
	list = slices.Clone(list)
	slices.SortStableFunc(list, func(a, b split.Trace) int { return cmp.Compare(a.Group, b.Group) })
	fragments, err := s.openFragments(ctx, list, how)
	if err != nil {
		return nil, err
	}
	kept := 0
	for k := range list {
		if s.IsOutdated(&list[k].ID) {
			rest = append(rest, list[k])
		} else {
			list[kept], fragments[kept] = list[k], fragments[k]
			kept++
		}
	}
	list = list[:kept]
	g, ctx := errgroup.WithContext(ctx)
	cpus := runtime.GOMAXPROCS(0)
	g.SetLimit(cpus)
	step, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	var mu sync.Mutex // guards rest
	for from, to := range eachGroup(list, max(joinAtLeast, (len(list)+cpus-1)/cpus)) {
		g.Go(func() error {
			left, err := joinWithin(step, list[from:to], fragments[from:to], how)
			if len(left) == 0 || err != nil && ctx.Err() != nil || errors.As(err, new(*traceql.RequestError)) || errors.As(err, new(*memory.FullError)) || errors.Is(err, metrics.ErrPartialTooLarge) {
				return err
			}
			// Copies must be merged, an ingester is too old to identify spans, or a column cannot be read.
			// Reading whole traces will then show of which source.
			mu.Lock()
			defer mu.Unlock()
			rest = append(rest, left...)
			return nil
		})
	}
	err = g.Wait()
	slices.SortFunc(rest, func(a, b split.Trace) int { return cmp.Or(cmp.Compare(a.Group, b.Group), split.CompareIDs(a, b)) })
	return rest, err
}

// openFragments returns the fragments of each trace, without those of sources that fail. Their
// memory is charged to ctx.
func (s *Set) openFragments(ctx context.Context, list []split.Trace, how *Joining) ([][]join.Fragment, error) {
	fragments := make([][]join.Fragment, len(list))
	var in split.BySource
	for k := range list {
		for n, f := range list[k].Fragments() {
			fragments[k] = append(fragments[k], join.Fragment{})
			in.Add(f, k<<32|n)
		}
	}
	held := memory.Of(ctx)
	err := s.Read(ctx, in.Sources, func(ctx context.Context, n int, _ storage.Source) error {
		found, err := s.View(in.Sources[n]).excerptFragments(memory.With(ctx, held), in.Ordinals[n], how)
		for i := 0; i < len(found) && err == nil; i++ {
			fragments[in.Labels[n][i]>>32][uint32(in.Labels[n][i])] = found[i]
		}
		return err
	})
	for k := range fragments {
		s.duplicates.MarkKnown(list[k].Fragments(), fragments[k])
		fragments[k] = slices.DeleteFunc(fragments[k], func(f join.Fragment) bool { return f.Part == nil })
	}
	return fragments, err
}

// excerptFragments reads the traces with some ordinals, ready to be joined. Split traces are few
// but lie in nearly every batch, so it reads excerpts and not whole batches.
func (v View) excerptFragments(ctx context.Context, ordinals []uint32, how *Joining) ([]join.Fragment, error) {
	fields, found := slices.Concat(join.Fields, how.Fields), make(map[snapshot.Place]join.Fragment, len(ordinals))
	err := v.eachOf(ctx, ordinals, slices.Concat(fields, how.Ahead), func(n int, b storage.Batch, traces []uint32) error {
		snapshot.Expect(ctx, func() int64 { // the estimate for parent IDs includes the span IDs
			return b.Bytes(storage.Field{Of: storage.OfParentID}) + b.Bytes(storage.Field{Of: storage.OfStart})
		})
		stored, places, err := storage.ExcerptOf(ctx, b, traces, fields)
		if err != nil {
			return err
		}
		memory.Of(ctx).AtEnd(func() { storage.UsePrefetched(stored)() }) // what the query prefetches later and does not read
		all, err := v.withoutRedacted(ctx, stored)
		if err != nil {
			return err
		}
		seen := v.set.forUser(all)
		part, err := join.Open(ctx, seen, all)
		if err != nil {
			return err
		}
		if v.set.SavesRoundTrips() {
			part.ReadingBytes = v.set.ReadingBytes(v.Source)
		}
		for i, at := range traces {
			found[snapshot.Place{Batch: n, At: at}] = join.Fragment{Part: part, Trace: places[i]}
		}
		if how.Fragments == nil {
			return nil
		}
		return how.Fragments(ctx, seen, places)
	})
	out := make([]join.Fragment, len(ordinals))
	for i := 0; err == nil && i < len(out); i++ {
		var at snapshot.Place
		var there bool
		if at, there, err = v.set.Opened(v.Source).Find(ctx, ordinals[i]); there {
			out[i] = found[at]
		}
	}
	return out, err
}

// eachGroup yields ranges [from, to) of at most so many neighbouring traces with the same Group.
func eachGroup(list []split.Trace, most int) iter.Seq2[int, int] {
	return func(yield func(from, to int) bool) {
		for from, to := 0, 1; from < len(list); from, to = to, to+1 {
			for to < min(len(list), from+most) && list[to].Group == list[from].Group {
				to++
			}
			if !yield(from, to) {
				return
			}
		}
	}
}

// assemble is the slow way to join traces: it reads their spans as OTLP. The traces must ascend by ID.
func (s *Set) assemble(ctx context.Context, list []split.Trace, how *Joining) error {
	ctx, done := memory.Step(ctx)
	defer done()
	wanted := map[int32][]trace.ID{}
	for k := range list {
		for _, f := range list[k].Fragments() {
			wanted[f.Source] = append(wanted[f.Source], list[k].ID)
		}
	}
	fragments, err := s.readSpans(ctx, wanted)
	if err != nil {
		return err
	}
	var all [][]byte
	for k := range list {
		all = append(all, fragments[list[k].ID]...)
	}
	set, err := columns.Assemble(all...) // smaller than the fragments, which were charged
	if err != nil {
		return err
	}
	if how.Assembled != nil {
		return how.Assembled(ctx, set)
	}
	batches, err := set.Batches(ctx)
	for n := 0; n < len(batches) && err == nil; n++ {
		err = how.Whole(ctx, s.forUser(batches[n]))
	}
	return err
}

// readSpans returns the fragments that sources have of some traces, as OTLP without redacted attributes. The IDs of
// each source must ascend. The fragments are charged to ctx.
func (s *Set) readSpans(ctx context.Context, wanted map[int32][]trace.ID) (map[trace.ID][][]byte, error) {
	var sources []int32
	var tasks []int // by job; see fragmentsOf. A remote source has one job for all traces.
	for _, i := range slices.Sorted(maps.Keys(wanted)) {
		for k := 0; k < len(wanted[i]) && (k == 0 || !s.View(i).Remote()); k++ {
			sources, tasks = append(sources, i), append(tasks, k)
		}
	}
	held, byJob := memory.Of(ctx), make([]map[int][]byte, len(sources))
	err := s.Read(ctx, sources, func(ctx context.Context, n int, src storage.Source) (err error) {
		snapshot.ExpectOf(ctx, src, func(e storage.Estimator) int64 { return e.FragmentBytes(ctx) })
		ids, read := wanted[sources[n]], map[int][]byte{}
		if s.View(sources[n]).Remote() {
			var all [][]byte
			all, err = snapshot.ReadFragments(ctx, src, ids, held)
			maps.Insert(read, slices.All(all))
		} else {
			err = fragmentsOf(ctx, src, ids, tasks[n], func(k int, spans []byte) error {
				read[k] = spans
				return held.Charge(int64(cap(spans)))
			})
		}
		for k := range read {
			if err == nil {
				read[k], err = s.redactions.strip(ctx, sources[n], read[k])
			}
		}
		if err == nil {
			byJob[n] = read
		}
		return err
	})
	fragments := map[trace.ID][][]byte{}
	for n, read := range byJob {
		for k, spans := range read {
			id := wanted[sources[n]][k]
			fragments[id] = append(fragments[id], spans)
		}
	}
	return fragments, err
}
