package promeval

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// call is a span, or a call over an edge.
type call struct {
	subject        rollups.Subject
	key            rollups.Key
	route          string // span.http.route
	start          time.Time
	failed         bool
	weight         float64       // 0 if it is not sampled
	server, client time.Duration // client is below 0 if the caller has no span for it
}

// source counts calls, and keeps what it was asked.
type source struct {
	calls    []call
	asked    []rollups.Request
	complete storage.Completeness
	err      error
	// maxPoints, if not 0, is the size of the largest answer that it gives.
	maxPoints int
	// folded is an environment that is among the others, unless a request asks for it alone.
	folded string
}

func (s *source) Rollups(_ context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	s.asked = append(s.asked, *r)
	if r.To <= r.From || uint32(r.To-r.From)%r.Step != 0 {
		return nil, fmt.Errorf("no whole steps: %+v", r)
	}
	points := map[rollups.Key]map[rollups.Minute]*rollups.Point{}
	for _, c := range s.calls {
		m := rollups.Of(c.start)
		if c.subject != r.Subject || m < r.From || m >= r.To || len(r.Services) > 0 && !slices.ContainsFunc(r.Services, func(name string) bool {
			return name == c.key.Service || name == c.key.Client.Name || name == c.key.Server.Name
		}) {
			continue
		}
		if r.Environment != nil && *r.Environment != c.key.Environment {
			continue
		}
		k := c.key.Only(r.By)
		if s.folded != "" && k.Environment == s.folded && r.Environment == nil {
			k.Environment = derived.OtherEnvironments
		}
		if len(r.Attributes) > 0 {
			k.Attributes = rollups.JoinAttributes(c.route)
		}
		m -= (m - r.From) % rollups.Minute(r.Step)
		if points[k] == nil {
			points[k] = map[rollups.Minute]*rollups.Point{}
		}
		if points[k][m] == nil {
			points[k][m] = &rollups.Point{Minute: m}
		}
		p := points[k][m]
		weight := 1.0
		if c.weight > 1 {
			p.Sampled++
		}
		if r.Weighted {
			weight = max(1, c.weight)
		}
		if p.Calls += weight; c.failed {
			p.Errors += weight
		}
		if r.Durations || r.Percentiles {
			observe(&p.Durations, c.server, weight, r.Percentiles)
			observe(&p.ClientDurations, c.client, weight, r.Percentiles)
		}
	}
	size := 0
	a := &rollups.Answer{Completeness: s.complete}
	for k, byMinute := range points {
		one := rollups.Series{Key: k}
		for _, p := range byMinute {
			one.Points = append(one.Points, *p)
		}
		slices.SortFunc(one.Points, func(a, b rollups.Point) int { return int(a.Minute) - int(b.Minute) })
		a.Series = append(a.Series, one)
		if size += len(one.Points); s.maxPoints > 0 && size > s.maxPoints {
			return nil, &storage.RequestError{Field: "query", Reason: "has too many points"}
		}
	}
	slices.SortFunc(a.Series, func(a, b rollups.Series) int { return a.Compare(&b.Key) })
	return a, s.err
}

func observe(to *rollups.Histogram, d time.Duration, weight float64, fine bool) {
	if d < 0 {
		return
	}
	one := rollups.Histogram{Counts: []rollups.BucketCount{{Bucket: rollups.BucketOf(int64(d)), Count: weight}}, SumLow: uint64(min(float64(d)*weight, 1<<63))}
	if !fine {
		one.Coarsen()
	}
	to.Add(&one)
}

// noon is when the calls of tests begin.
var noon = time.Date(2025, 3, 4, 12, 0, 0, 0, time.UTC)

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// randomCalls returns calls in the hour from noon on.
func randomCalls(r *rand.Rand, n int) (calls []call) {
	duration := func() time.Duration { return time.Duration(1)<<r.IntN(40) + time.Duration(r.IntN(3)-1) }
	for range n {
		c := call{start: noon.Add(time.Duration(r.IntN(3600)) * time.Second), server: duration(), client: -1}
		if r.IntN(2) == 0 {
			c.key = rollups.Key{Service: pick(r, "a", "b", "c\xff"), Name: pick(r, "get", "put", ""), Kind: pick[int32](r, 2, 3), Status: pick[int32](r, 0, 2)}
			c.route, c.failed = pick(r, "", "/x"), c.key.Status == 2
		} else {
			c.subject, c.failed = rollups.Edges, r.IntN(4) == 0
			c.key.Client.Name, c.key.Server = pick(r, "a", "b"), rollups.Node{Name: pick(r, "b", "db"), Kind: pick(r, rollups.Service, rollups.Database)}
			c.key.Connection, c.client = pick(r, rollups.Direct, rollups.ToDatabase), pick(r, -1, duration(), duration())
		}
		c.key.Environment = pick(r, "", "prod", "prod", "test\xff")
		calls = append(calls, c)
	}
	return calls
}
