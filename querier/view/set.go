// Package view decides which rows of a source count for a query, and presents each source so that
// its batches, rollups and names agree with that decision.
//
// A row does not count if
//
//   - its trace belongs to another shard of the query,
//   - a tombstone has deleted its trace,
//   - it is a duplicate of a span that an earlier source counts, or
//   - another source has a differing copy of it, or it is an outdated row of an earlier release, so that the merged
//     span counts (copies.go).
//
// For a namespace-restricted user, the spans of other namespaces count but are redacted. For all users, a
// tombstone may redact an attribute.
//
// The packages above this one know nothing of tombstones, duplicates or redaction. They see
// Views, and cache what they derive from a view under its Digest.
package view

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/oklog/ulid/v2"

	"github.com/clewtrace/clew/querier/dedup"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/cache"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/tenant/redact"
)

// Unit is what a query must have together to evaluate it.
type Unit uint8

// The units.
const (
	// Fragments means that it does not matter if the query sees a span more than once.
	Fragments Unit = iota
	// Spans means that the query evaluates single spans, and must see each exactly once. It must add
	// those of EachMerged.
	Spans
	// Traces means that the query evaluates whole traces. Split traces are left out where they
	// lie, and the query has them joined.
	Traces
	// Values is Fragments for a query that lists the values of spans. Traces with differing copies are left out
	// where those lie, and the query has the TracesWithCopies joined.
	Values
)

// Set is the views of all sources of a query. One goroutine owns it. The methods of View are safe
// for concurrent use within Read.
type Set struct {
	*snapshot.Snapshot
	Split *split.Finder
	// Derived are the tenant's rules. The context of the query has them too.
	Derived *derived.Rules

	reader     *redact.Reader // nil: the user sees everything
	tombstones tombstones
	redactions redactions
	taken      []split.Trace // see Taken
	summaries  summaryReads
	leftOut    map[ulid.ULID]leftOut // by block
	sampled    map[int32]blockSample // nil unless Sample has left out batches

	unit       Unit
	pass       []int32             // its sources
	compared   []int32             // those among which it looks for copies
	comparedIn map[blockID][]int32 // the same by block, for Values
	duplicates *dedup.Finder
	prepared   map[int32]prepared
	repeated   repeatedTraces
	reliedOn   map[int32]bool
}

// prepared is what Prepare has decided for a source.
type prepared struct {
	duplicates []dedup.Found // for Spans and Values
	merged     bool          // some of them are differing copies
	traces     cache.Digest  // for Traces: which of its traces are split or hidden
}

// Run takes a snapshot and calls answer with its views. See snapshot.Env.Run.
func Run(ctx context.Context, env *snapshot.Env, req snapshot.Request, answer func(context.Context, *Set) error) (storage.Completeness, error) {
	return env.Run(ctx, req, func(ctx context.Context, snap *snapshot.Snapshot) error {
		if env.Derived != nil {
			ctx = derived.NewContext(ctx, env.Derived(req.Tenant))
		}
		rules, err := derived.FromContext(ctx)
		if err != nil {
			return err
		}
		s := &Set{Snapshot: snap, Derived: rules, Split: split.NewFinder(snap), reader: redact.FromContext(ctx)}
		snap.CountBy(s.Derived.ID())
		s.tombstones.init(snap)
		s.leaveToLead(snap.Handover())
		if err := s.redactions.init(snap); err != nil {
			return err
		}
		s.Begin(Fragments, nil)
		return answer(ctx, s)
	})
}

// Begin starts a pass over some sources, and forgets what an earlier pass has decided. A span that
// several of these sources have counts in the earliest.
func (s *Set) Begin(unit Unit, sources []int32) {
	s.unit, s.pass, s.compared, s.comparedIn = unit, sources, sources, nil
	if unit == Values {
		s.compareForLists(sources)
	} else {
		s.WillScan(sources)
	}
	s.duplicates = dedup.NewFinder(s.Snapshot, s.compared, &s.redactions)
	s.prepared, s.repeated, s.reliedOn = map[int32]prepared{}, repeatedTraces{}, map[int32]bool{}
}

// InPass returns the sources of the pass that this shard reads.
func (s *Set) InPass() []int32 { return s.Owned(s.pass) }

// Prepare decides which rows count in some sources of the pass. Without it, their views hide no
// duplicates and have neither a digest nor rollups.
func (s *Set) Prepare(ctx context.Context, sources []int32) error {
	if err := s.findDeleted(ctx, sources); err != nil {
		return err
	}
	if err := s.findRedacted(ctx, sources); err != nil {
		return err
	}
	switch s.unit {
	case Values:
		return s.prepareValues(ctx, sources)
	case Spans:
		return s.prepareSpans(ctx, sources)
	case Traces:
		return s.prepareTraces(ctx, sources)
	}
	return nil
}

func (s *Set) prepareSpans(ctx context.Context, sources []int32) error {
	if err := s.findCopies(ctx, sources); err != nil {
		return err
	}
	// An original may be counted before its source fails, and a later round would then count the duplicate too.
	for _, list := range s.duplicates.All() {
		for _, d := range list {
			if i := d.Earlier.Source; d.Len() > 0 && !s.Sources[i].Failed && slices.Contains(sources, i) {
				s.RelyOn(i)
			}
		}
	}
	for _, i := range s.Working(sources) {
		differing := s.differingRows(i)
		s.prepared[i] = prepared{duplicates: append(s.toHide(s.duplicates.All()[i]), differing...), merged: len(differing) > 0}
	}
	return nil
}

// toHide returns the duplicates of a list whose originals can be read, or may have been counted.
func (s *Set) toHide(list []dedup.Found) (out []dedup.Found) {
	for _, d := range list {
		if i := d.Earlier.Source; s.Sources[i].Failed && !s.reliedOn[i] {
			continue
		}
		for _, id := range d.TooLarge() {
			s.NameTooLarge(id, "its duplicate spans may be counted more than once")
		}
		if d.Len() > 0 {
			s.RelyOn(d.Earlier.Source)
			out = append(out, d)
		}
	}
	return out
}

// RelyOn records that the pass may lack spans of other sources too if a source fails from now on.
func (s *Set) RelyOn(source int32) { s.reliedOn[source] = true }

// Stale reports whether the pass must be repeated, because it has hidden spans in favour of a
// source that failed afterwards. The next pass ignores that source from the start.
func (s *Set) Stale() bool {
	for i := range s.reliedOn {
		if s.Sources[i].Failed {
			return true
		}
	}
	return false
}

// Digest identifies the shard of the query, its rules, the redacted attributes and what its user may see. It is
// part of the digest of each view.
func (s *Set) Digest() cache.Digest {
	d := cache.DigestOf(storage.Shard{N: s.Shard.N, Of: max(s.Shard.Of, 1)})
	d = cache.With(cache.With(d, s.Derived.ID()), s.redactions.digest)
	if s.reader != nil {
		return cache.With(d, s.reader.String())
	}
	return d
}

// Version identifies what a query sees of a span that stays stored: by the tenant's rules, its deletions and the
// user's namespaces. Unlike a digest, it is the same in every process and shard, and never returns to an earlier value
// after a deletion.
func (s *Set) Version() uint64 {
	parts := []string{s.Derived.ID(), s.Derived.Config().EnvironmentAttribute}
	for _, m := range s.Manifests {
		parts = append(parts, strconv.FormatUint(m.LastTombstone, 10))
	}
	if s.reader != nil {
		parts = append(parts, "of "+s.reader.String())
	}
	return xxhash.Sum64String(strings.Join(parts, "\n"))
}

// PrefetchIndexes starts to read the indexes that joining traces needs, in the background.
func (s *Set) PrefetchIndexes(ctx context.Context) {
	s.Split.Prefetch(ctx)
	s.duplicates.PrefetchIndex(ctx)
}

// ReadViews calls read for each view, several at a time. See snapshot.Snapshot.Read.
func (s *Set) ReadViews(ctx context.Context, views []View, read func(ctx context.Context, k int) error) error {
	return s.Read(ctx, SourcesOf(views), func(ctx context.Context, k int, _ storage.Source) error { return read(ctx, k) })
}

// SourcesOf returns the source of each view.
func SourcesOf(views []View) []int32 {
	sources := make([]int32, len(views))
	for k := range views {
		sources[k] = views[k].Source
	}
	return sources
}
