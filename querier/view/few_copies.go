package view

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/dedup"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// A pass over Fragments may have to see a few spans exactly once, such as those at the ends of links. The functions of
// this file compare only their traces. They need AllParts.

// Copies has the keys of some spans whose copies differ, by trace.
type Copies map[trace.ID][]trace.SpanKey

// CountedElsewhere returns, for each batch of a part's view, the rows that do not count as they are, or nil. Those are
// duplicates, and the differing copies, which it also returns. It looks only at the given traces.
func (s *Set) CountedElsewhere(ctx context.Context, p *snapshot.Part, traces []trace.ID) (rows []storage.Bitmap, differing Copies, err error) {
	if len(traces) == 0 {
		return nil, nil, nil
	}
	if err := s.FindOutdated(ctx, []int32{p.Source}); err != nil {
		return nil, nil, err
	}
	found, differing, err := s.copiesIn(ctx, p, traces, s.Split.Has)
	if found = s.toHide(found); err != nil || len(found) == 0 {
		return nil, nil, err
	}
	err = s.ReadOne(ctx, p.Source, func(ctx context.Context, _ storage.Source) error {
		o, err := s.OpenAsStep(ctx, p.Source)
		if err == nil {
			rows, err = s.duplicates.Rows(ctx, o, found)
		}
		return err
	})
	if p.Live() && rows != nil {
		rows = rows[p.Batch:][:1]
	}
	return rows, differing, err
}

// copiesIn returns the rows that a part must hide in those of some traces that may be split, and the differing copies
// among them.
func (s *Set) copiesIn(ctx context.Context, p *snapshot.Part, traces []trace.ID, mayBeSplit func(hash uint64) bool) (hidden []dedup.Found, differing Copies, err error) {
	wanted := map[uint64]bool{}
	for i := range traces {
		if hash := traceindex.Hash(&traces[i]); mayBeSplit(hash) {
			wanted[hash] = true
		}
	}
	if len(wanted) == 0 {
		return nil, nil, nil
	}
	found, err := s.duplicates.InTraces(ctx, p, wanted)
	differing = Copies{}
	for _, pair := range found {
		if pair.Part == p {
			hidden = append(hidden, pair)
		}
		for _, d := range pair.Differing() {
			if wanted[traceindex.Hash(&d.Trace)] {
				differing[d.Trace] = append(differing[d.Trace], d.Key)
			}
		}
		if len(pair.Differing()) > 0 {
			hidden = append(hidden, pair.DifferingRows(p.Source))
		}
	}
	if err == nil && s.ByBlock() && len(differing) > 0 {
		err = plan.ErrDifferingCopies
	}
	return hidden, differing, err
}

// SelectRows returns the ascending rows of a batch that a caller needs.
type SelectRows func(context.Context, storage.Batch) ([]uint32, error)

// EachMergedIn calls yield with merged spans for some differing copies of a part. So that callers get a span for only one
// of its sources, that is the first whose own copy is selected.
func (s *Set) EachMergedIn(ctx context.Context, p *snapshot.Part, copies Copies, selects SelectRows, yield func(context.Context, storage.Batch) error) error {
	if len(copies) == 0 {
		return nil
	}
	sources := slices.DeleteFunc(s.Working(s.All()), func(i int32) bool {
		return !slices.ContainsFunc(s.PartsOf(i), func(o *snapshot.Part) bool { return o.Starts.Overlaps(p.Starts) })
	})
	slices.SortFunc(sources, s.compareSources)
	return s.inChunks(ctx, slices.SortedFunc(maps.Keys(copies), compareIDs), func(ctx context.Context, ids []trace.ID) error {
		all, owners := map[trace.ID][][]byte{}, map[trace.SpanKey]int32{}
		for _, i := range sources {
			fragments, err := s.readHeld(ctx, ids, []int32{i})
			if err != nil {
				return err
			}
			keys, err := s.selectedKeys(ctx, copies, fragments, selects)
			if err != nil {
				return err
			}
			for _, key := range keys {
				if _, taken := owners[key]; !taken {
					owners[key] = i
				}
			}
			for id, list := range fragments {
				all[id] = append(all[id], list...)
			}
		}
		own := Copies{}
		for _, id := range ids {
			own[id] = slices.DeleteFunc(copies[id], func(key trace.SpanKey) bool { i, ok := owners[key]; return !ok || i != p.Source })
		}
		return eachBatchOf(ctx, all, own, func(b storage.Batch) error { return yield(ctx, s.forUser(b)) })
	})
}

// compareSources puts blocks in the order of dedup, and then the live sources in one that all queries share.
func (s *Set) compareSources(a, b int32) int {
	x, y := s.PartsOf(a)[0], s.PartsOf(b)[0]
	if x.Live() && y.Live() {
		return cmp.Or(cmp.Compare(s.Sources[a].Name(), s.Sources[b].Name()), cmp.Compare(a, b))
	}
	return x.Compare(y.Key)
}

// selectedKeys returns the keys of those copies in the fragments of one source that are selected.
func (s *Set) selectedKeys(ctx context.Context, copies Copies, fragments map[trace.ID][][]byte, selects SelectRows) (keys []trace.SpanKey, err error) {
	err = eachBatchOf(ctx, fragments, copies, func(b storage.Batch) error {
		rows, err := selects(ctx, s.forUser(b))
		if err != nil || len(rows) == 0 {
			return err
		}
		hashes, err := b.(storage.Identifier).Identities(ctx, trace.SameSpan, rows)
		for _, h := range hashes {
			key, _ := trace.KeyAndDuration(h)
			keys = append(keys, key)
		}
		return err
	})
	return keys, err
}

// TracesWithCopiesIn returns those of some ascending traces that have differing copies in some sources.
func (s *Set) TracesWithCopiesIn(ctx context.Context, ids []trace.ID, sources []int32) ([]trace.ID, error) {
	if err := s.FindOutdated(ctx, sources); err != nil {
		return nil, err
	}
	ids = slices.DeleteFunc(slices.Clone(ids), func(id trace.ID) bool { return !s.Split.MayBeSplit(traceindex.Hash(&id)) })
	held, err := s.heldBy(ctx, ids, sources)
	holders, found := map[uint64]int{}, Copies{}
	for _, list := range held {
		for k := range list {
			holders[traceindex.Hash(&list[k])]++
		}
	}
	inSeveral := func(hash uint64) bool { return holders[hash] > 1 || s.HasOutdated(hash) }
	for _, i := range sources {
		for k := 0; k < len(s.PartsOf(i)) && err == nil; k++ {
			var differing Copies
			_, differing, err = s.copiesIn(ctx, s.PartsOf(i)[k], held[i], inSeveral)
			maps.Copy(found, differing)
		}
	}
	return slices.SortedFunc(maps.Keys(found), compareIDs), err
}

// EachAssembled calls yield with what some sources together have of some ascending traces.
func (s *Set) EachAssembled(ctx context.Context, ids []trace.ID, sources []int32, yield func(context.Context, storage.Batch) error) error {
	return s.inChunks(ctx, ids, func(ctx context.Context, ids []trace.ID) error {
		fragments, err := s.readHeld(ctx, ids, sources)
		if err != nil {
			return err
		}
		return eachBatchOf(ctx, fragments, nil, func(b storage.Batch) error { return yield(ctx, s.forUser(b)) })
	})
}

// inChunks calls do with as many traces at a time as may be assembled, as steps of the query.
func (s *Set) inChunks(ctx context.Context, ids []trace.ID, do func(context.Context, []trace.ID) error) error {
	for some := range slices.Chunk(ids, assembleChunk) {
		err := s.Step(ctx, MergedStep, "", func(ctx context.Context, _ *traceql.PlanStep) error {
			ctx, done := memory.Step(ctx)
			defer done()
			return do(ctx, some)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// heldBy returns, for each of some sources, those of some ascending traces that it has and that are not deleted.
func (s *Set) heldBy(ctx context.Context, ids []trace.ID, sources []int32) (map[int32][]trace.ID, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	sources = s.Working(sources)
	found, held := make([][]trace.ID, len(sources)), map[int32][]trace.ID{}
	err := s.Read(ctx, sources, func(ctx context.Context, k int, _ storage.Source) (err error) {
		found[k], err = s.View(sources[k]).Find(ctx, ids)
		return err
	})
	for k, i := range sources {
		held[i] = found[k]
	}
	return held, err
}

// readHeld is readSpans for the result of heldBy.
func (s *Set) readHeld(ctx context.Context, ids []trace.ID, sources []int32) (map[trace.ID][][]byte, error) {
	held, err := s.heldBy(ctx, ids, sources)
	if err != nil {
		return nil, err
	}
	return s.readSpans(ctx, held)
}

// eachBatchOf assembles fragments, and calls yield with their spans. If only is not nil, it leaves out all others.
func eachBatchOf(ctx context.Context, fragments map[trace.ID][][]byte, only Copies, yield func(storage.Batch) error) error {
	var all [][]byte
	for id, list := range fragments {
		if only != nil {
			otlp, err := spansWithKeys(ctx, list, only[id])
			if err != nil {
				return err
			}
			list = [][]byte{otlp}
		}
		all = append(all, list...)
	}
	if !slices.ContainsFunc(all, func(otlp []byte) bool { return len(otlp) > 0 }) {
		return nil
	}
	set, err := columns.Assemble(all...)
	if err != nil {
		return err
	}
	batches, err := set.Batches(ctx)
	for n := 0; n < len(batches) && err == nil; n++ {
		err = yield(batches[n])
	}
	return err
}

func compareIDs(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) }
