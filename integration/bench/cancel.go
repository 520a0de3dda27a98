package main

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
)

// leaving returns the kinds of queries that the benchmark cancels.
func (b *dataset) leaving() map[string]query {
	return map[string]query{
		"regular expression": b.regex(),
		"structure":          b.descendants(),
		"by()":               b.search(0, func(int) string { return `{ } | by(resource.service.name) | avg(duration) > 1h` }),
		"order by":           b.search(0, func(int) string { return `{ } | order by duration desc` }),
		"rate":               b.rateByService(),
		"quantiles":          b.quantile(),
		"compare()":          b.metrics(`{ } | compare({ status = error })`),
		"values":             b.allValues(),
	}
}

const leavesOfKind = 20

// cancelled measures how long queries keep running after their clients disconnect at a random moment. It
// reports the maximum, because all work must stop.
func cancelled(l *lab) (measured, error) {
	b, err := l.dataset()
	if err != nil {
		return measured{}, err
	}
	m := measured{format: "%.1f ms", invalid: b.notFromBlocks()}
	rng := rand.New(rand.NewPCG(l.Seed, 0))
	left, longest, slowest := 0, 0.0, ""
	for kind, q := range b.leaving() {
		began := time.Now()
		// Some queries fail at a limit. The time until then is their duration, so ignore the error.
		_, _ = b.server.Get(q.port, q.path(0), nil)
		took := time.Since(began)
		for n := range leavesOfKind {
			ms, running, err := b.leave(l.Ctx, q, n, time.Duration(rng.Int64N(int64(took))))
			if err != nil {
				return m, err
			}
			if !running {
				continue
			}
			if left++; ms > longest {
				longest, slowest = ms, kind
			}
		}
	}
	if left == 0 {
		return m, fmt.Errorf("all queries had ended before their clients left")
	}
	m.values = []float64{longest}
	m.note = fmt.Sprintf("the longest of %d queries of %d kinds (%s)", left, len(b.leaving()), slowest)
	return m, nil
}

// leave starts a query, disconnects after the given time, and returns how many milliseconds the query kept
// running. running is false if it had already finished.
func (b *dataset) leave(ctx context.Context, q query, n int, after time.Duration) (ms float64, running bool, err error) {
	mark := fmt.Sprintf("client=%d", time.Now().UnixNano()) // an unknown parameter that identifies the query
	runs := func() (bool, error) {
		body, err := b.server.Get(harness.PortTempo, "/status/queries", http.Header{"Accept": {"application/json"}})
		return bytes.Contains(body, []byte(mark)), err
	}
	ctx, leave := context.WithCancel(ctx)
	defer leave()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, b.server.URL(q.port, q.path(n)+"&"+mark), nil)
	if err != nil {
		return 0, false, err
	}
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		if resp, err := http.DefaultClient.Do(req); err == nil {
			resp.Body.Close()
		}
	}()
	time.Sleep(after)
	if running, err = runs(); !running || err != nil {
		leave()
		<-answered
		return 0, false, err
	}
	leave()
	left := time.Now()
	<-answered
	for on := true; on && err == nil; {
		on, err = runs()
	}
	return float64(time.Since(left).Microseconds()) / 1000, true, err
}
