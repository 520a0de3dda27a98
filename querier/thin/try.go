package thin

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/clewtrace/clew/querier/split"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// Amount is some stored data. The bytes of a block are divided among its traces by their spans.
type Amount struct {
	Traces uint64  `json:"traces"`
	Spans  uint64  `json:"spans"`
	Bytes  float64 `json:"bytes"`
}

// Add adds another amount.
func (a *Amount) Add(o Amount) {
	a.Traces, a.Spans, a.Bytes = a.Traces+o.Traces, a.Spans+o.Spans, a.Bytes+o.Bytes
}

// Outcome is what one rule would do.
type Outcome struct {
	Matched Amount `json:"matched"`
	// Ended is the part of Matched that is older than the rule's retention.
	Ended Amount `json:"ended"`
	// BytesPerDay is how much of such data arrives. It comes from the blocks that were never thinned.
	BytesPerDay float64 `json:"bytes_per_day"`
}

// Try applies a policy to some blocks of a manifest, and changes nothing. It returns an Outcome for each
// retention.Rule.ID, with 0 for the traces that match no rule.
func Try(ctx context.Context, list *blocklist.List, id tenant.ID, state *manifest.State, job retention.Job) (out map[uint32]Outcome, err error) {
	j := &Judge{blocks: list, tenant: id}
	err = j.run(ctx, state, func(ctx context.Context, s *view.Set) error {
		m, err := newMatcher(s, job.Policy)
		if err != nil {
			return err
		}
		out = map[uint32]Outcome{}
		starts := startMinutes{}
		prepared := 0
		for n, e := range job.Blocks {
			if n == prepared {
				for traces := uint64(0); prepared < len(job.Blocks) && prepared-n < maxBlocks && traces < maxTraces; prepared++ {
					traces += job.Blocks[prepared].Traces()
				}
				m.focus = new(split.Focus)
				if err := m.prepare(ctx, job.Blocks[n:prepared]); err != nil {
					return err
				}
			}
			if m.observe = nil; e.Thinning == nil {
				m.observe = starts.add
			}
			b, err := m.match(ctx, e)
			if err != nil {
				return err
			}
			m.addOutcomes(out, b, job.Now)
			clear(m.split)
		}
		for rule, o := range out {
			o.BytesPerDay /= starts.days()
			out[rule] = o
		}
		return nil
	})
	return out, err
}

// addOutcomes adds a block. BytesPerDay gets its bytes, which the caller divides.
func (m *matcher) addOutcomes(to map[uint32]Outcome, b *matched, now time.Time) {
	bytesPerSpan := float64(b.Bytes()) / float64(b.Rows())
	for f := range b.fragments {
		holders := m.holders(b.Entry, f)
		keep, rule := m.fates[f.fate].Of(retention.Position(&f.id))
		o, own := to[rule], Amount{Spans: uint64(f.spans), Bytes: float64(f.spans) * bytesPerSpan}
		if !slices.ContainsFunc(holders, func(e *manifest.Entry) bool { return e.ID.Compare(b.ID) > 0 }) {
			own.Traces = 1
		}
		if o.Matched.Add(own); now.Sub(newest(holders)) >= keep {
			o.Ended.Add(own)
		}
		if b.Thinning == nil {
			o.BytesPerDay += own.Bytes
		}
		to[rule] = o
	}
}

// startMinutes counts traces by the minute in which they start.
type startMinutes map[rollups.Minute]int

func (s startMinutes) add(t *storage.TraceRows) {
	for _, start := range t.Start {
		s[rollups.OfNanos(start)]++
	}
}

// days returns the length of the period of the traces. It extrapolates from the middle 98 %, so that a few
// wrong clocks do not matter.
func (s startMinutes) days() float64 {
	all, seen := 0, 0
	for _, n := range s {
		all += n
	}
	var first, last rollups.Minute
	for _, m := range slices.Sorted(maps.Keys(s)) {
		if 100*seen <= all {
			first = m
		}
		if 100*seen < 99*all {
			last = m
		}
		seen += s[m]
	}
	return max(1, float64(last-first)/0.98) / (24 * 60)
}
