package view

import (
	"context"
	"slices"
	"sync"

	"github.com/clewtrace/clew/internal/engine/plan"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/crossblock/traceindex"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/redaction"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// redactions are the tombstones that remove an attribute and keep the spans. An attribute that one tenant has
// redacted is in no answer over several tenants.
//
// Like other tombstones they stay for weeks, and must slow down only the sources that hold the attribute. A
// source is pending if the manifest does not rule that out. Then the source is asked, a block only once. If
// it is affected, its batches are masked, and the rollups that depend on attributes are not used.
type redactions struct {
	s      *snapshot.Snapshot
	all    redaction.List
	origin []origin     // by rule
	digest cache.Digest // of all rules

	mu       sync.Mutex
	affected map[int32]bool // by source, once it was asked
	inLive   bool           // a live source is affected
}

// origin is the tombstone of a rule.
type origin struct {
	manifest int // index in Snapshot.Manifests
	seq      uint64
	stable   uint64 // a digest that is the same in every process
}

var cachedAffected = cache.Kind[bool]{Name: "redacted_blocks", Size: func(bool) int64 { return 8 }}

func (r *redactions) init(s *snapshot.Snapshot) error {
	r.s, r.affected = s, map[int32]bool{}
	for n, m := range s.Manifests {
		for i := range m.Tombstones {
			t := &m.Tombstones[i]
			if t.Attribute == "" {
				continue
			}
			rule, err := deletion.Redaction(storeOf(s), s.Cache, m.Tenant, t)
			if err != nil {
				return err
			}
			r.all = append(r.all, rule)
			r.origin = append(r.origin, origin{n, t.Seq, traceindex.Digest(traceindex.Hash((*trace.ID)(&t.ID)) + t.Seq)})
			r.digest.Add(cache.With(cache.With(cache.DigestOf(m.Tenant), t.ID), t.Seq))
		}
	}
	return nil
}

// isPending reports whether rule n may affect a source, as far as the manifest knows.
func (r *redactions) isPending(n int, source int32) bool {
	e, rule := r.s.Sources[source].Entry, &r.all[n]
	if e == nil {
		return true
	}
	if r.s.ManifestOf(e) == r.origin[n].manifest && e.AppliedTombstones >= r.origin[n].seq {
		return false
	}
	return rule.Traces != nil || e.Normal.Traces > 0 && e.Normal.MinStart < rule.StartedBefore ||
		e.OutOfWindow.Traces > 0 && e.OutOfWindow.MinStart < rule.StartedBefore
}

func (r *redactions) pending(source int32) (list redaction.List) {
	for n := range r.all {
		if r.isPending(n, source) {
			list = append(list, r.all[n])
		}
	}
	return list
}

// stable identifies the pending rules of a source. It is 0 if there are none.
func (r *redactions) stable(source int32) (sum uint64) {
	for n := range r.all {
		if r.isPending(n, source) {
			sum += r.origin[n].stable
		}
	}
	return sum
}

// Digest implements dedup.Redactions.
func (r *redactions) Digest() cache.Digest { return r.digest }

// Of implements dedup.Redactions. It returns the rules that must be applied to a source, by what is known
// without reading it.
func (r *redactions) Of(source int32) redaction.List {
	list, _ := r.known(source)
	return list
}

// known is Of. asked is false if asking the source may show that it needs no rule.
func (r *redactions) known(source int32) (list redaction.List, asked bool) {
	if list = r.pending(source); len(list) == 0 {
		return nil, true
	}
	key, isBlock := r.cacheKey(source)
	r.mu.Lock()
	defer r.mu.Unlock()
	affected, asked := r.affected[source]
	if !asked && isBlock {
		if affected, asked = cachedAffected.Get(r.s.Cache, key); asked {
			r.affected[source] = affected
		}
	}
	// The names that one live source lists may include those of another.
	if asked && !affected && (isBlock || !r.inLive) {
		return nil, true
	}
	return list, asked
}

func (r *redactions) cacheKey(source int32) (_ cache.Key, isBlock bool) {
	k, isBlock := r.s.Sources[source].BlockKey()
	return cache.Key{Tenant: r.s.Tenant, Query: r.digest, Inputs: cache.DigestOf(k.Block)}, isBlock
}

// ask returns the rules that must be applied to a source, which has a handle. It is safe for concurrent use.
func (r *redactions) ask(ctx context.Context, source int32) (redaction.List, error) {
	list, asked := r.known(source)
	if asked {
		return list, nil
	}
	key, isBlock := r.cacheKey(source)
	affected, err := r.affects(ctx, list, source, isBlock)
	if err != nil {
		return nil, err
	}
	if isBlock {
		cachedAffected.Put(r.s.Cache, key, affected)
	}
	r.mu.Lock()
	r.affected[source], r.inLive = affected, r.inLive || affected && !isBlock
	r.mu.Unlock()
	return r.Of(source), nil
}

func (r *redactions) affects(ctx context.Context, list redaction.List, source int32, isBlock bool) (bool, error) {
	src := r.s.Sources[source].Handle
	if !isBlock {
		// The batches are fixed first, so that they cannot get a late span after the question.
		o, err := r.s.Open(ctx, source)
		if err != nil {
			return false, err
		}
		return list.AffectsBatches(ctx, src, o.Batches)
	}
	for _, part := range wholeBlock(ctx, src) { // the names of a block cover both parts
		if affected, err := list.Affects(ctx, part); affected || err != nil {
			return affected, err
		}
	}
	return false, nil
}

// findRedacted asks some sources, and all live ones, whether they are affected.
func (s *Set) findRedacted(ctx context.Context, sources []int32) error {
	r := &s.redactions
	if len(r.all) == 0 {
		return nil
	}
	for i := int32(0); int(i) < len(s.Sources) && s.Sources[i].Entry == nil; i++ {
		if !slices.Contains(sources, i) {
			sources = append(slices.Clip(sources), i)
		}
	}
	unknown := slices.DeleteFunc(s.Working(sources), func(i int32) bool { _, asked := r.known(i); return asked })
	return s.Read(ctx, unknown, func(ctx context.Context, k int, _ storage.Source) error {
		_, err := r.ask(ctx, unknown[k])
		return err
	})
}

// usable returns those of a source's rollups that do not show a redacted attribute.
func (r *redactions) usable(source int32, offered plan.Rollups) plan.Rollups {
	if len(r.Of(source)) > 0 {
		return offered &^ (plan.AttributeNames | plan.Resources | plan.Derived | plan.Edges)
	}
	return offered
}

// testedBy reports whether a query has a condition on a redacted key.
func (r *redactions) testedBy(q *storage.Query) bool {
	return slices.ContainsFunc(q.Tags, func(t storage.Tag) bool {
		return slices.ContainsFunc(r.all, func(rule redaction.Rule) bool { return rule.Key == t.Key })
	})
}

// strip returns OTLP that was read from a source without the redacted attributes. Spans that differed only in
// those are then duplicates.
func (r *redactions) strip(ctx context.Context, source int32, otlp []byte) ([]byte, error) {
	return r.pending(source).Strip(ctx, otlp) // a live source may have grown since it was asked
}

// withoutRedacted returns a stored batch of the view without the redacted attributes.
func (v View) withoutRedacted(ctx context.Context, b storage.Batch) (storage.Batch, error) {
	rules, err := v.set.redactions.ask(ctx, v.Source)
	if err != nil {
		return nil, err
	}
	return redact.Attributes(b, rules), nil
}
