package snapshot

import (
	"context"
	"math/rand/v2"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
)

// Part is an immutable set of spans: a part of a block, or one batch of live spans. When a live
// batch gets another span, it becomes a new part with another Key.
type Part struct {
	duplicates.Key
	Source int32
	Batch  int // of a live part: its index in Opened.Batches
	Starts Extent
}

// Live reports whether the part is one batch of its source, and not all of it.
func (p *Part) Live() bool { return p.Mark != 0 }

// Parts returns the parts of some sources, in the order of these. It opens live sources.
func (s *Snapshot) Parts(ctx context.Context, sources []int32) ([]*Part, error) {
	var live []int32
	for _, i := range sources {
		src := &s.Sources[i]
		if src.parts != nil {
			continue
		}
		if key, ok := src.BlockKey(); ok {
			src.parts = []*Part{{Key: key, Source: i, Starts: StartsOf(&src.Bounds)}}
		} else if !src.Failed {
			live = append(live, i)
		}
	}
	err := s.Read(ctx, live, func(ctx context.Context, k int, _ storage.Source) (err error) {
		s.Sources[live[k]].parts, err = s.liveParts(ctx, live[k])
		return err
	})
	var all []*Part
	for _, i := range sources {
		all = append(all, s.Sources[i].parts...)
	}
	return all, err
}

// PartsOf returns the parts of a source for which Parts was called.
func (s *Snapshot) PartsOf(i int32) []*Part { return s.Sources[i].parts }

func (s *Snapshot) liveParts(ctx context.Context, i int32) ([]*Part, error) {
	o, err := s.Open(ctx, i)
	if err != nil {
		return nil, err
	}
	parts := make([]*Part, len(o.Batches))
	for n, b := range o.Batches {
		t, err := b.Traces(ctx)
		if err != nil {
			return nil, err
		}
		mark, times := t.Mark, b.Times()
		if mark == 0 { // a block in another process has no identity here, so nothing is reused for it
			mark = rand.Uint64() | 1
		}
		parts[n] = &Part{Mark: mark, Source: i, Batch: n, Starts: Extent{times.MinStart, times.MaxStart}}
	}
	return parts, nil
}

// HasSpansIn reports whether a part can be read and may have spans that start in a time range.
func (s *Snapshot) HasSpansIn(p *Part, t storage.TimeRange) bool {
	src := &s.Sources[p.Source]
	return !src.Failed && p.Starts.In(t) && !src.Lacks(t)
}
