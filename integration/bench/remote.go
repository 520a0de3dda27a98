package main

import (
	"fmt"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/host"
)

// remote is a dataset in a bucket, whose server can be restarted.
type remote struct {
	dataset
	place  *storeLocation
	blocks int
}

// newRemote copies a cached store to the bucket.
func (l *lab) newRemote(s *cachedStore) (*remote, error) {
	p, err := l.newStoreLocation(true)
	if err != nil {
		return nil, err
	}
	metas, err := readMetas(l.Ctx, s.store)
	if err != nil {
		return nil, err
	}
	began := time.Now()
	if err := p.fill(l.Ctx, s, metas); err != nil {
		return nil, err
	}
	l.Progress("%d blocks of %d spans are in the bucket after %.1f s", len(metas), s.Spans, time.Since(began).Seconds())
	r := &remote{place: p, truth: s.Truth, blocks: len(metas)}
	r.from, r.to = r.truth.times()
	return r, nil
}

// restart replaces the server with one that has empty caches and has read only the manifest.
func (r *remote) restart(l *lab) error {
	if r.server != nil {
		r.server.Kill()
	}
	if err := r.dropDiskCache(); err != nil {
		return err
	}
	return r.restartWarm(l)
}

// restartWarm replaces the server, but keeps its disk cache.
func (r *remote) restartWarm(l *lab) error {
	if r.server != nil {
		r.server.Kill()
	}
	var err error
	if r.server, err = l.NewServer(r.place.dataDir, append(r.place.settings, harness.NoMerges...)...); err != nil {
		return err
	}
	if err := r.server.WaitRead(l.Ctx); err != nil {
		return err
	}
	return r.server.WaitQuiet(l.Ctx)
}

// cost is a server's requests to the bucket, the bytes that it read, and its CPU time.
type cost struct{ requests, bytes, cpu float64 } // cpu in ms

func spentOf(s *harness.Server) (cost, error) {
	v, err := s.Metrics()
	if err != nil {
		return cost{}, err
	}
	cpu, err := host.CPU(s.PID())
	return cost{v[harness.BucketRequests], v[harness.BucketBytes], float64(cpu.Microseconds()) / 1000}, err
}

// cold restarts the server starts times, and runs each different queries after every start. It returns
// their durations in ms and their average cost.
func (r *remote) cold(l *lab, starts, each int, q query) (times []float64, sum cost, err error) {
	for start := range starts {
		if err := r.restart(l); err != nil {
			return nil, sum, err
		}
		before, err := spentOf(r.server)
		if err != nil {
			return nil, sum, err
		}
		for k := range each {
			n := start*each + k
			began := time.Now()
			body, err := r.server.Get(q.port, q.path(n), q.header)
			took := time.Since(began)
			if _, err := q.check(n, body, err); err != nil {
				return nil, sum, err
			}
			times = append(times, float64(took.Microseconds())/1000)
		}
		after, err := spentOf(r.server)
		if err != nil {
			return nil, sum, err
		}
		sum.add(before, after, starts*each)
	}
	return times, sum, nil
}

// add adds 1/n of the cost between before and after, to build an average over n queries.
func (c *cost) add(before, after cost, n int) {
	c.requests += (after.requests - before.requests) / float64(n)
	c.bytes += (after.bytes - before.bytes) / float64(n)
	c.cpu += (after.cpu - before.cpu) / float64(n)
}

func (c cost) String() string {
	return fmt.Sprintf("%.0f CPU-ms, %.1f GETs, %.0f kB", c.cpu, c.requests, c.bytes/1000)
}
