package view

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/storage/cache"
)

// A trace that was sent twice lies in two sources, but need not be joined. If a source has only
// duplicates of a trace, a query on whole traces hides the trace there. If that leaves one source,
// the trace is evaluated there like any other.

// repeatedTraces are the traces of which a source has only duplicates.
type repeatedTraces struct {
	traces map[traceIn]bool
	seen   map[int32]int // by source: how many entries of duplicates.Finder.All were added
}

// traceIn is a trace, given by its hash, in a source.
type traceIn struct {
	hash   uint64
	source int32
}

// maxRepeatedTraces bounds repeatedTraces, at about 40 bytes each. Further ones are joined.
const maxRepeatedTraces = 1 << 18

func (r *repeatedTraces) in(hash uint64, source int32) bool { return r.traces[traceIn{hash, source}] }

// prepareTraces is Prepare for a query on whole traces.
func (s *Set) prepareTraces(ctx context.Context, sources []int32) error {
	if err := s.Split.Find(ctx, s.InPass()); err != nil {
		return err
	}
	if err := s.duplicates.FindOutdated(ctx, sources); err != nil {
		return err
	}
	if !slices.ContainsFunc(sources, func(i int32) bool { return s.Split.Digest(i) != cache.Digest{} }) {
		return nil
	}
	if err := s.duplicates.Find(ctx, sources); err != nil {
		return err
	}
	s.addRepeated()
	for _, i := range sources {
		d := s.Split.Digest(i)
		d.Add(s.repeatedDigest(i))
		s.prepared[i] = prepared{traces: d}
	}
	return nil
}

// addRepeated adds the traces that were found since the last call.
func (s *Set) addRepeated() {
	r := &s.repeated
	if r.traces == nil {
		r.traces, r.seen = map[traceIn]bool{}, map[int32]int{}
	}
	for i, list := range s.duplicates.All() {
		for _, d := range list[r.seen[i]:] {
			mayNeedJoin := s.MayBeOutdated(i) || s.MayBeOutdated(d.Earlier.Source)
			if mayNeedJoin || s.Sources[d.Earlier.Source].Failed || len(r.traces)+d.Len() > maxRepeatedTraces {
				continue
			}
			for t := range d.Each {
				if t.Spans == nil {
					r.traces[traceIn{t.Hash, i}] = true
					s.RelyOn(d.Earlier.Source)
				}
			}
		}
		r.seen[i] = len(list)
	}
}

// onlyOriginal reports whether other sources have a trace, and all of them have only duplicates.
func (s *Set) onlyOriginal(hash uint64, source int32) bool {
	if len(s.repeated.traces) == 0 {
		return false
	}
	var repeated, others bool
	s.Split.EachSource(hash, func(i int32) {
		if in := s.repeated.in(hash, i); i != source {
			repeated, others = repeated || in, others || !in
		}
	})
	return repeated && !others
}

// repeatedDigest identifies the split traces that a source hides, or evaluates without a join.
func (s *Set) repeatedDigest(source int32) (digest cache.Digest) {
	for later, list := range s.duplicates.All() {
		for _, d := range list {
			if later != source && d.Earlier.Source != source {
				continue
			}
			for t := range d.Each {
				if s.repeated.in(t.Hash, source) {
					digest.Add(cache.DigestOf([2]uint64{0, t.Hash}))
				} else if s.onlyOriginal(t.Hash, source) {
					digest.Add(cache.DigestOf([2]uint64{1, t.Hash}))
				}
			}
		}
	}
	return digest
}
