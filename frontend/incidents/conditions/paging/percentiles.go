package paging

import (
	"context"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
)

// addPercentiles gives the first maxChecks slowdowns their fine histograms. The rules have read coarse ones, which are
// too rough to show. No decision depends on this, so it comes last, and the coarse figures stay if it fails.
func (j *judge) addPercentiles(ctx context.Context) {
	var slowdowns []*Condition
	entries := map[Key]*Entry{}
	r := rollups.Request{From: j.To, To: j.To, Step: 1, By: traffic.ByOperation | traffic.ByReason, Percentiles: true, MaxBytes: batchBytes}
	for _, c := range j.Conditions {
		if c.Signal != Slow || c.Excuse != "" || c.Figures == nil || len(slowdowns) == maxChecks {
			continue
		}
		slowdowns = append(slowdowns, c)
		entries[c.Key] = j.newEntry(c.Key)
		r.From = min(r.From, c.First)
		r.Services = append(r.Services, c.Service)
	}
	r.Services = slices.Compact(slices.Sorted(slices.Values(r.Services)))
	const operationsOfService = 30 // a guess
	err := traffic.EachSlice(ctx, j.reader, j.tenant, traffic.Request(r), operationsOfService*len(r.Services), func(a *rollups.Answer) {
		for i := range a.Series {
			s := &a.Series[i]
			n := traffic.CallerOf(&s.Key)
			if e := entries[Key{typeOf(&s.Key), n.Name, n.Namespace, s.Operation}]; e != nil {
				e.add(s, true)
			}
		}
	})
	if err != nil {
		return
	}
	for _, c := range slowdowns {
		e := entries[c.Key]
		for i := range c.Figures {
			if fine := e.Minutes[e.index(c.First)+i].Durations; fine.Count() > 0 {
				c.Figures[i].Durations = &fine
				c.Figures[i].Seconds = fine.Quantile(0.95)
			}
		}
	}
}
