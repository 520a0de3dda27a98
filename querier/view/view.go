package view

import (
	"context"
	"runtime"

	"github.com/clewtrace/clew/querier/dedup"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/trace"
)

// View is a source, or one part of it, as a query sees it.
type View struct {
	set    *Set
	Source int32
	Part   *snapshot.Part // nil: the whole source

	ofAllShards bool
}

// View returns the view of a whole source.
func (s *Set) View(source int32) View { return View{set: s, Source: source} }

// ViewOf returns the view of a part.
func (s *Set) ViewOf(p *snapshot.Part) View { return View{set: s, Source: p.Source, Part: p} }

func (v View) source() *snapshot.Source { return &v.set.Sources[v.Source] }

// Name identifies the source in answers.
func (v View) Name() string { return v.source().Name() }

// Bounds returns those of the whole source.
func (v View) Bounds() *storage.Bounds { return &v.source().Bounds }

// Remote reports whether the source is in another process.
func (v View) Remote() bool {
	_, ok := v.source().Handle.(storage.Gatherer)
	return ok
}

// BatchesAtOnce returns how many batches of the view to read at a time, up to a limit. For a local block, each processor
// needs one to evaluate and one that waits for the disk. Any more would only hold megabytes of buffers each.
func (v View) BatchesAtOnce(limit int) int {
	if part, ok := v.source().Handle.(*block.Part); ok && part.Block().Local() {
		return min(limit, 2*runtime.GOMAXPROCS(0))
	}
	return limit
}

// Digest identifies the rows that count and what the query sees of them. Two views with the same
// digest give the same result. ok is false for a whole live source, because that still grows.
func (v View) Digest() (d cache.Digest, ok bool) {
	key, ok := v.source().BlockKey()
	if v.Part != nil {
		key, ok = v.Part.Key, true
	}
	hidden := v.set.prepared[v.Source].traces
	hidden.Add(v.set.tombstones.held[v.Source].digest)
	hidden.Add(v.set.leftOutOf(v.Source).digest)
	for _, found := range v.hiddenDuplicates() {
		hidden.Add(cache.With(cache.DigestOf(found.Earlier.Key), found.Len()))
	}
	return v.WithShard(cache.DigestOf([...]cache.Digest{cache.DigestOf(key), hidden, v.set.Digest()})), ok
}

// hiddenDuplicates returns the duplicates that the view hides row by row.
func (v View) hiddenDuplicates() (out []dedup.Found) {
	for _, d := range v.set.prepared[v.Source].duplicates {
		if v.Part == nil || d.Part == v.Part {
			out = append(out, d)
		}
	}
	return out
}

// HasSplitTraces reports whether the view may leave out traces that the query must have joined.
func (v View) HasSplitTraces() bool { return v.set.prepared[v.Source].traces != cache.Digest{} }

// Search returns the traces with a span that matches a query. Use it only if Set.CanSearch.
func (v View) Search(ctx context.Context, q storage.Query) ([]storage.Match, error) {
	if t := &v.set.tombstones; t.mayHold(v.Source) && q.Newest > 0 {
		q.Newest += t.count(v.Source) // so that enough are left
	}
	list, err := v.source().Handle.Search(ctx, &q)
	if err != nil {
		return nil, err
	}
	return withoutHidden(ctx, v, list, func(m *storage.Match) trace.ID { return m.ID })
}

// CanSearch reports whether sources can evaluate a query themselves. They cannot if it tests
// attributes that may be redacted.
func (s *Set) CanSearch(q *storage.Query) bool {
	return (s.reader == nil || len(q.Tags) == 0) && !s.redactions.testedBy(q) && !q.HasRepairedText()
}

// PartDigest identifies a part together with what was deleted from it. The
// digest of a block is part of the storage format, because stored corrections are named by sums
// of such digests.
func (s *Set) PartDigest(p *snapshot.Part) uint64 {
	sum := s.tombstones.held[p.Source].stable + s.redactions.stable(p.Source) + s.leftOutOf(p.Source).digest[0]
	if p.Live() {
		return sum + cache.DigestOf(p.Key)[0]
	}
	h := traceindex.Hash((*trace.ID)(&p.Block))
	if p.OutOfWindow {
		h = ^h
	}
	return sum + traceindex.Digest(h) + h // the hash alone is nearly linear in the ID
}
