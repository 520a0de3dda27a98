package rollup

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"math"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/corrections"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
)

// correction identifies what the edges of a part lack because of other parts. A query takes it from
// the cache, else from the store, and else computes it.
type correction struct {
	kind   corrections.Kind
	part   *snapshot.Part
	digest uint64 // of everything else that it depends on
	starts snapshot.Extent
	shard  storage.Shard // of a live part; see view.View.Shard
}

func (q *query) correctionOf(kind corrections.Kind, p *snapshot.Part, digest uint64, starts snapshot.Extent) correction {
	return correction{kind, p, digest + rulesDigest(q.set.Derived) + corrections.CopiesRule, starts, q.set.ViewOf(p).Shard()}
}

// rulesDigest is added to the digest of every correction, which depends on all rules except those for operations.
func rulesDigest(rules *derived.Rules) uint64 {
	h := fnv.New64a()
	fmt.Fprintf(h, "%s/%s/%d/%d/%d", rules.WeightsID(), rules.EnvironmentsID(), rollups.OutcomeGraph, rollups.OutcomeFacts, rules.Dialects())
	return h.Sum64()
}

func (c correction) name() corrections.Name {
	return corrections.Name{Block: c.part.Block, Kind: c.kind, Digest: c.digest}
}

func (c correction) inputs() inputs {
	digest := cache.With(cache.DigestOf(c.part.Key), c.name())
	if c.shard != (storage.Shard{}) { // a lead has all live traces, but corrects them as a shard does
		digest = cache.With(digest, c.shard)
	}
	return inputs{digest, c.starts}
}

// addCached adds the cached corrections of some items, and returns the other items.
func addCached[T any](ctx context.Context, q *query, list []T, of func(T) correction) (left []T, err error) {
	for _, item := range list {
		if q.wanted != nil && !q.wanted(of(item).inputs().digest) {
			continue
		}
		if p, ok := q.find(of(item).inputs()); !ok {
			left = append(left, item)
		} else if err := q.add(ctx, p); err != nil {
			return nil, err
		}
	}
	return left, nil
}

func (q *query) mayBeStored(p *snapshot.Part) bool {
	return q.plan.StoredCorrections && q.set.MayHaveCorrections(p)
}

// startStored starts to add the corrections of some items that the store has. The caller must call wait, which returns
// the other items. For Precompute it returns the items whose corrections the compactor wants.
func startStored[T any](ctx context.Context, q *query, list []T, of func(T) correction) (wait func() ([]T, error)) {
	if q.notes != nil {
		list = slices.DeleteFunc(list, func(item T) bool { return !q.set.Wants(q.notes, of(item).part, of(item).name()) })
		return func() ([]T, error) { return list, nil }
	}
	var asked []storedItem[T]
	var left []T
	for _, item := range list {
		// The compactor sees no live spans, so it cannot have stored links that may lead to them.
		if c := of(item); q.mayBeStored(c.part) && (c.kind != corrections.Links || !q.reachesLive(c.part)) {
			asked = append(asked, storedItem[T]{item, c, q.set.ViewOf(c.part).Name()})
		} else {
			left = append(left, item)
		}
	}
	var reading sync.WaitGroup
	var missing []T
	var err error
	if atOnce := q.set.SmallReadsAtOnce(ctx); len(asked) > 0 {
		reading.Go(func() { missing, err = addStored(ctx, q, asked, atOnce) })
	}
	return func() ([]T, error) {
		reading.Wait()
		return slices.Concat(left, missing), err
	}
}

// storedItem has all that is needed to read the correction of an item, because the query's sources change meanwhile.
type storedItem[T any] struct {
	item T
	correction
	source string
}

// addStored adds the corrections that the store has, and returns the items of the others.
func addStored[T any](ctx context.Context, q *query, asked []storedItem[T], atOnce int) (left []T, err error) {
	reading, cancel := memory.WithHalfTheTime(ctx)
	defer cancel()
	for round := range slices.Chunk(asked, atOnce) {
		found := make([]*partial, len(round))
		var wg sync.WaitGroup
		for k, one := range round {
			wg.Go(func() { found[k] = q.readStored(reading, one.correction, one.source) })
		}
		wg.Wait()
		for k, p := range found {
			if p == nil {
				left = append(left, round[k].item)
			} else if err := q.add(ctx, *p); err != nil {
				return nil, err
			}
		}
	}
	return left, nil
}

// readStored returns a correction from the store, or nil if it must be computed.
func (q *query) readStored(ctx context.Context, c correction, source string) (p *partial) {
	ctx, done := memory.Step(ctx)
	defer done()
	_ = q.set.Step(ctx, "read corrections", source, func(ctx context.Context, _ *traceql.PlanStep) error {
		counts, ok := q.set.Correction(ctx, c.name())
		if series := rollups.Packed(counts); ok && series.Valid() && memory.Of(ctx).Charge(int64(len(series))) == nil {
			p = new(q.fromFine(c.inputs(), series, true))
		}
		return nil
	})
	return p
}

// addCorrection adds a correction that was computed. Only a complete one is cached or stored.
func (q *query) addCorrection(ctx context.Context, c correction, counted *rollups.Table, complete bool) error {
	switch {
	case q.notes == nil:
		return q.add(ctx, q.fromFine(c.inputs(), counted.Pack(), complete))
	case complete:
		return q.notes.Put(ctx, c.name(), counted.Pack())
	}
	return nil
}

// maxComparedTraces is how many traces Precompute compares itself if there is no trace index.
const maxComparedTraces = 4 * split.IDsPerPass

// prefetched chooses the fields to request ahead. Queries read many blocks at a time, and avoid columns that they
// may not need. The compactor of a large tenant has the memory for only one block, so it avoids round trips.
func (q *query) prefetched(usual, all []storage.Field) []storage.Field {
	if q.notes != nil && q.share != nil {
		return all
	}
	return usual
}

// allFields returns all fields that corrections may read, if the query requests them at once. Each that it finds to be
// needed would otherwise take a round trip.
func (q *query) allFields() []storage.Field {
	if !q.set.SavesRoundTrips() {
		return nil
	}
	return slices.Concat(rollups.AllEdgeFields(q.set.Derived), rollups.AllLinkFields(q.set.Derived))
}

// aheadSpans is the size of the largest block whose columns requestAhead requests. A larger one may need them for few
// of its row groups.
const aheadSpans = 4 * storage.RowGroupRows

// requestAhead requests the indexes of some sources in a bucket, and some of their fields. The steps of a correction
// follow each other, and each would wait for further sections.
func (q *query) requestAhead(sources []int32, fields []storage.Field) {
	if !q.set.SavesRoundTrips() {
		return
	}
	q.ahead.Request(sources, func(i int32) (n snapshot.Needs) {
		n.AddTraces()
		if fields != nil && q.set.Sources[i].Bounds.Spans <= aheadSpans {
			n.Columns = func(context.Context, storage.Batch) []storage.Field { return fields }
		}
		return n
	})
}

// blocksFor returns the sources of the blocks whose corrections notes asks for.
func blocksFor(s *view.Set, notes corrections.Sink) []int32 {
	if notes.Blocks() == nil {
		return s.InRange(storage.TimeRange{})
	}
	return s.AddByID(notes.Blocks())
}

// Precompute computes the corrections and summaries of days that notes wants, for the compactor. It returns more if
// there was not enough time for all. If a block cannot be read, it returns an error after it has computed
// the other corrections.
func Precompute(ctx context.Context, s *view.Set, notes corrections.Sink) (more bool, err error) {
	blocks, traces := blocksFor(s, notes), 0
	if notes.Kind().IsDay() {
		return false, storeDays(ctx, s, blocks, notes)
	}
	for _, i := range blocks {
		traces += s.Sources[i].Bounds.Traces
	}
	if notes.Blocks() != nil && !s.Split.Scoped(ctx) || traces > maxComparedTraces && !s.Split.HasIndex(ctx) {
		return false, errors.New("the trace index is missing")
	}
	q := newQuery(s, &rollups.Request{Subject: rollups.Edges, To: math.MaxUint32, Step: math.MaxUint32})
	q.notes, q.blocks = notes, blocks
	for failures := -1; failures != s.Failures() && traces > 0; { // all corrections must agree on the sources
		failures = s.Failures()
		if err := q.correct(ctx); err != nil {
			return false, err
		}
	}
	if len(s.Completeness.Failed) == 0 {
		if err := s.StoreDuplicates(ctx, blocks, notes); err != nil {
			return false, err
		}
	}
	if len(s.Completeness.Failed) == 0 {
		if err := storeDays(ctx, s, blocks, notes); err != nil {
			return false, err
		}
	}
	for _, f := range s.Completeness.Failed {
		if f.Kind != storage.FailureUnfinished {
			return true, fmt.Errorf("%s: %s", f.Name, f.Reason)
		}
	}
	return len(s.Completeness.Failed) > 0, nil
}
