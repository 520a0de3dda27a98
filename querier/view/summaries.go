package view

import (
	"context"
	"errors"
	"slices"

	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/trace"
)

// The summary of a split trace is cached, because it needs columns of each of its blocks.
var cachedSummaries = cache.Kind[storage.Summary]{Name: "trace_summaries", Size: func(s storage.Summary) int64 { return int64(200 + 50*len(s.Services)) }}

// summaryKey returns the cache key of a split trace. ok is false if it has live spans.
func (s *Set) summaryKey(t *split.Trace) (key cache.Key, ok bool) {
	key = cache.Key{Tenant: s.Tenant, Query: s.redactions.digest, Inputs: cache.DigestOf(t.ID)}
	for _, f := range t.Fragments() {
		part, ok := s.Sources[f.Source].BlockKey()
		if !ok {
			return key, false
		}
		key.Inputs.Add(cache.DigestOf(part))
	}
	return key, true
}

// summarizedAtOnce is how many split traces are summarized at a time. It bounds the outlines in memory.
const summarizedAtOnce = 512

// Summarize returns the summaries of located traces, each over all of its spans. It leaves out
// traces whose sources fail.
func (s *Set) Summarize(ctx context.Context, list []split.Trace) ([]storage.Summary, error) {
	out := make([]storage.Summary, len(list))
	var whole split.BySource
	var uncached []int
	check := storage.NewCancelCheck(ctx)
	for k := range list {
		if err := check.Step(1); err != nil {
			return nil, err
		}
		if t := &list[k]; !t.IsSplit() {
			whole.Add(t.Found, k)
		} else if key, ok := s.summaryKey(t); !ok {
			uncached = append(uncached, k)
		} else if out[k], ok = cachedSummaries.Get(s.Cache, key); !ok {
			uncached = append(uncached, k)
		}
		out[k].Services = slices.Clone(out[k].Services) // the caller may write
	}
	err := s.eachSummary(ctx, &whole, func(k int, sum *storage.Summary) { out[k] = *sum })
	for chunk := range slices.Chunk(uncached, summarizedAtOnce) {
		if err == nil {
			err = s.summarizeSplit(ctx, list, chunk, out)
		}
	}
	return slices.DeleteFunc(out, func(s storage.Summary) bool { return s.Spans == 0 }), err
}

// eachSummary calls yield with the label and the summary of each fragment that can be read.
func (s *Set) eachSummary(ctx context.Context, in *split.BySource, yield func(label int, sum *storage.Summary)) error {
	sums := make([][]storage.Summary, len(in.Sources))
	err := s.Read(ctx, in.Sources, func(ctx context.Context, n int, src storage.Source) error {
		outlines, err := s.View(in.Sources[n]).fewOutlines(ctx, in.Ordinals[n])
		for i := range outlines {
			sums[n] = append(sums[n], outlines[i].Summary)
		}
		if err == nil && outlines == nil {
			snapshot.ExpectTraces(ctx, src)
			sums[n], err = src.Summaries(ctx, in.Ordinals[n])
		}
		return err
	})
	for n := range sums {
		for i := range sums[n] {
			yield(in.Labels[n][i], &sums[n][i])
		}
	}
	return err
}

// EachEnd calls yield with the label and the end of each fragment that can be read. Unlike the end that
// split.Finder.Locate knows, it allows for spans that end before they start.
func (s *Set) EachEnd(ctx context.Context, in *split.BySource, yield func(label int, end uint64)) error {
	ends := make([]map[uint32]uint64, len(in.Sources)) // by ordinal
	err := s.Read(ctx, in.Sources, func(ctx context.Context, n int, src storage.Source) error {
		snapshot.ExpectTraces(ctx, src)
		ends[n] = map[uint32]uint64{}
		if !s.InManifest(in.Sources[n]) {
			sums, err := src.Summaries(ctx, in.Ordinals[n])
			for i := range sums {
				ends[n][in.Ordinals[n][i]] = sums[i].End
			}
			return err
		}
		return s.View(in.Sources[n]).eachOf(ctx, in.Ordinals[n], nil, func(_ int, b storage.Batch, traces []uint32) error {
			t, err := b.Traces(ctx)
			for i := 0; i < len(traces) && err == nil; i++ {
				ends[n][t.OrdinalOf(traces[i])] = t.End[traces[i]]
			}
			return err
		})
	})
	for n := range ends {
		for i, ordinal := range in.Ordinals[n] {
			yield(in.Labels[n][i], ends[n][ordinal])
		}
	}
	return err
}

// summarizeSplit sets out[k] for each k in ks. It uses the outlines of the fragments, and reads the
// whole trace only where those are ambiguous.
func (s *Set) summarizeSplit(ctx context.Context, list []split.Trace, ks []int, out []storage.Summary) error {
	outlines, err := s.outlines(ctx, list, ks, false)
	if err != nil {
		return err
	}
	// If several fragments have a root, the earliest is that of the trace, which needs their starts.
	var several, places []int
	for n, k := range ks {
		if first := slices.IndexFunc(outlines[n], hasRoot); first >= 0 && slices.ContainsFunc(outlines[n][first+1:], hasRoot) {
			several, places = append(several, k), append(places, n)
		}
	}
	withStarts, err := s.outlines(ctx, list, several, true)
	if err != nil {
		return err
	}
	for i, n := range places {
		outlines[n] = withStarts[i]
	}
	var ambiguous []int
	for n, k := range ks {
		var ok bool
		if out[k], ok = storage.SummarizeOutlines(list[k].ID, outlines[n]); !ok || s.IsOutdated(&list[k].ID) {
			ambiguous = append(ambiguous, k)
		}
	}
	for len(ambiguous) > 0 {
		n := wholeAtOnce(ctx, list, ambiguous)
		if err := s.summarizeWhole(ctx, list, ambiguous[:n], out); err != nil {
			return err
		}
		ambiguous = ambiguous[n:]
	}
	for _, k := range ks {
		if key, ok := s.summaryKey(&list[k]); ok && out[k].Spans > 0 && len(s.Completeness.Failed) == 0 {
			sum := out[k]
			sum.Services = slices.Clone(sum.Services)
			cachedSummaries.Put(s.Cache, key, sum)
		}
	}
	return nil
}

func hasRoot(o storage.Outline) bool { return o.HasRoot }

// outlines returns the outlines of the fragments of list[k], for each k in ks. It leaves out
// fragments in failed sources. A trace gets none if one of its sources cannot make outlines.
func (s *Set) outlines(ctx context.Context, list []split.Trace, ks []int, starts bool) ([][]storage.Outline, error) {
	var in split.BySource
	for n, k := range ks {
		in.AddAll(&list[k], n)
	}
	read := make([][]storage.Outline, len(in.Sources))
	ctx, _ = snapshot.RowGroupsEach(ctx, len(read))
	err := s.Read(ctx, in.Sources, func(ctx context.Context, n int, src storage.Source) (err error) {
		read[n], err = s.View(in.Sources[n]).fewOutlines(ctx, in.Ordinals[n])
		if o, ok := src.(storage.Outliner); ok && err == nil && read[n] == nil {
			snapshot.ExpectOf(ctx, src, func(e storage.Estimator) int64 { return e.OutlineBytes(ctx, in.Ordinals[n]) })
			read[n], err = o.Outlines(ctx, in.Ordinals[n], starts)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	out, lacking := make([][]storage.Outline, len(ks)), []int(nil)
	for n, labels := range in.Labels {
		if read[n] == nil && !s.Sources[in.Sources[n]].Failed {
			lacking = append(lacking, labels...)
		}
		for i := range read[n] {
			out[labels[i]] = append(out[labels[i]], read[n][i])
		}
	}
	for _, n := range lacking {
		out[n] = nil
	}
	return out, nil
}

// Limits on the traces that are read whole at a time. In a remote block each needs row groups.
const wholeTracesAtOnce, wholeSpansAtOnce, wholeTraceBytes = 32, 16 << 10, 16 << 20

// wholeAtOnce returns how many entries of ks to give to summarizeWhole, at least one.
func wholeAtOnce(ctx context.Context, list []split.Trace, ks []int) int {
	ks = ks[:memory.Of(ctx).AtOnce(min(len(ks), wholeTracesAtOnce), wholeTraceBytes)]
	spans := 0
	for n, k := range ks {
		if spans += list[k].AllSpans(); spans > wholeSpansAtOnce {
			return max(1, n)
		}
	}
	return len(ks)
}

// summarizeWhole sets out[k] for each k in ks from all spans of the trace. A summary stays empty
// if the spans cannot be read or do not fit into memory, and the answer then says so.
func (s *Set) summarizeWhole(ctx context.Context, list []split.Trace, ks []int, out []storage.Summary) error {
	ctx, done := memory.Step(ctx)
	defer done()
	var sources []int32
	var ids []trace.ID // by job
	for _, k := range ks {
		for _, f := range list[k].Fragments() {
			sources, ids = append(sources, f.Source), append(ids, list[k].ID)
		}
	}
	held, fragments := memory.Of(ctx), make([][]byte, len(sources))
	err := s.ReadN(ctx, sources, held.AtOnce(s.Concurrency, wholeTraceBytes/2), func(ctx context.Context, n int, src storage.Source) (err error) {
		snapshot.ExpectOf(ctx, src, func(e storage.Estimator) int64 { return e.FragmentBytes(ctx) })
		spans, err := snapshot.ReadFragment(ctx, src, ids[n], held)
		if err == nil {
			fragments[n], err = s.redactions.strip(ctx, sources[n], spans)
		}
		return err
	})
	for i := 0; i < len(ks) && err == nil; i++ {
		t := &list[ks[i]]
		n := len(t.Fragments())
		out[ks[i]], err = s.summaryOf(ctx, t.ID, fragments[:n])
		fragments = fragments[n:]
	}
	return err
}

func (s *Set) summaryOf(ctx context.Context, id trace.ID, fragments [][]byte) (storage.Summary, error) {
	ctx, done := memory.Step(ctx)
	defer done()
	t, err := trace.AssembleFor(ctx, fragments...)
	if errors.As(err, new(*memory.FullError)) {
		s.NameMissing(storage.Failure("trace "+id.String(), err))
		return storage.Summary{}, nil
	}
	if t == nil {
		return storage.Summary{}, err
	}
	return storage.Summarize(t), nil
}
