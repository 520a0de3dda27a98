package remotewrite

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// call is a span, or a call over an edge.
type call struct {
	tenant   tenant.ID // empty: tenant.Single
	subject  rollups.Subject
	key      rollups.Key
	route    string // its one attribute
	start    time.Time
	duration time.Duration
	failed   bool
	weight   float64 // 0: it is not sampled
	// uncountable makes the querier run out of memory for every request that has this call.
	uncountable bool
	gone        bool // expired, or another edge's now
}

func span(name string, start time.Time) *call {
	return &call{key: rollups.Key{Service: "shop", Name: name, Operation: name, Kind: 2}, start: start, duration: 3 * time.Millisecond}
}

// source counts calls by brute force.
type source struct {
	mu    sync.Mutex
	calls []*call
	// hidden calls cannot be read; down: none can.
	hidden func(*call) bool
	down   bool
	// longest is how many minutes a request may have; 0: any number.
	longest rollups.Minute
	// uncached counts the queries that would read the manifest.
	uncached int
	// mostSeries is how many series fit into Request.MaxBytes; 0: any number.
	mostSeries, refusals int
	// rules is Answer.Rules; empty: the defaults.
	rules string
	// The edges of the minutes before outdatedUntil are outdated.
	outdatedUntil rollups.Minute
	// mostOperations is the number of operations of an answer above which the rest is folded; 0: any number.
	mostOperations int
	answers        int
}

func (s *source) change(fn func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	fn()
}

func (s *source) add(c ...*call) { s.change(func() { s.calls = append(s.calls, c...) }) }

func (c *call) of(id tenant.ID) bool { return c.tenant == id || c.tenant == "" && id == tenant.Single }

func (s *source) Rollups(ctx context.Context, id tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if blocklist.MaxAge(ctx) == 0 {
		s.uncached++
	}
	if s.down || r.To <= r.From || uint32(r.To-r.From)%r.Step != 0 {
		return nil, errors.New("no answer")
	}
	if s.longest > 0 && r.To-r.From > s.longest {
		return nil, &traceql.RequestError{Field: "end", Reason: "too long"}
	}
	a, points := &rollups.Answer{}, map[rollups.Key]map[rollups.Minute]*rollups.Point{}
	s.answers++
	a.Rules = cmp.Or(s.rules, "1/1")
	a.Completeness.Outdated = r.Subject == rollups.Edges && r.From < s.outdatedUntil
	operations := map[string]bool{}
	for _, c := range s.calls {
		m := rollups.Of(c.start)
		if c.subject != r.Subject || m < r.From || m >= r.To || c.gone || !c.of(id) {
			continue
		}
		if r.Services != nil && !slices.ContainsFunc(r.Services, func(name string) bool {
			return name == c.key.Service || name == c.key.Client.Name || name == c.key.Server.Name
		}) {
			continue
		}
		if c.uncountable {
			return nil, &traceql.RequestError{Field: "query", Reason: "too large to count"}
		}
		if s.hidden != nil && s.hidden(c) {
			a.Completeness.Failed = []storage.FailedSource{{Name: "a block", Reason: "away"}}
			continue
		}
		k := c.key.Only(r.By)
		if s.mostOperations > 0 && len(operations) >= s.mostOperations && !operations[k.Operation] {
			k.Operation = rollups.OtherOperations
		} else {
			operations[k.Operation] = true
		}
		if len(r.Attributes) > 0 {
			k.Attributes = rollups.JoinAttributes(c.route)
		}
		if r.Exemplars > 0 {
			if len(a.Exemplars) < r.Exemplars {
				a.Exemplars = append(a.Exemplars, rollups.Exemplar{Key: k, Trace: trace.ID{15: 7}, Start: uint64(c.start.UnixNano()), Duration: int64(c.duration)})
			}
			continue
		}
		m -= (m - r.From) % rollups.Minute(r.Step)
		if points[k] == nil {
			points[k] = map[rollups.Minute]*rollups.Point{}
		}
		if r.MaxBytes > 0 && s.mostSeries > 0 && len(points) > s.mostSeries {
			s.refusals++
			return nil, &traceql.RequestError{Field: "query", Reason: "too many series"}
		}
		if points[k][m] == nil {
			points[k][m] = &rollups.Point{Minute: m}
		}
		points[k][m].Add(c.point(r, s.answers))
	}
	for k, of := range points {
		series := rollups.Series{Key: k}
		for _, m := range slices.Sorted(maps.Keys(of)) {
			series.Points = append(series.Points, *of[m])
		}
		a.Series = append(a.Series, series)
	}
	slices.SortFunc(a.Series, func(a, b rollups.Series) int { return a.Compare(&b.Key) })
	return a, nil
}

// point returns the call as a request counts it. The last digits of a weight vary from answer to answer.
func (c *call) point(r *rollups.Request, answer int) *rollups.Point {
	p := &rollups.Point{Calls: 1}
	if c.weight > 1 {
		if p.Sampled = 1; r.Weighted {
			p.Calls = c.weight * (1 + float64(answer%7)*1e-15)
		}
	}
	if c.failed {
		p.Errors = p.Calls
	}
	observe := func(h *rollups.Histogram, d time.Duration) {
		if h.Observe(int64(d)); !r.Percentiles {
			h.Coarsen()
		}
		if h.Counts[0].Count = p.Calls; p.Calls > 1 {
			h.SumLow = uint64(float64(d)*p.Calls + 0.5)
		}
	}
	if observe(&p.Durations, c.duration); c.subject == rollups.Edges {
		observe(&p.ClientDurations, 2*c.duration)
	}
	return p
}
