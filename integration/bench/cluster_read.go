package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/manifest/manifesttest"
	"github.com/clewtrace/clew/storage/tenant"
)

// onCluster measures one kind of query against a cluster's frontend.
func onCluster(make func(*dataset) query) func(*lab) (measured, error) {
	return func(l *lab) (measured, error) {
		r, err := l.replicated()
		if err != nil {
			return measured{}, err
		}
		b := &dataset{server: r.of("frontend")[0], truth: r.truth}
		b.from, b.to = b.truth.times()
		return l.ask(b, make(b))
	}
}

// clusterPlan measures query planning. It queries a cluster with a very large manifest for a day on which
// no block has spans, so the query does everything except read blocks.
func clusterPlan(l *lab) (measured, error) {
	_, r, err := l.single()
	if err != nil {
		return measured{}, err
	}
	store, err := r.place.open()
	if err != nil {
		return measured{}, err
	}
	defer store.Close()
	m, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		return measured{}, err
	}
	began := time.Now()
	list, err := manifesttest.Fill(l.Ctx, m, tenant.Single, listedBlocks)
	if err != nil {
		return measured{}, err
	}
	l.Progress("%d blocks are in the manifest after %.1f s", len(list.Blocks), time.Since(began).Seconds())
	june := time.Date(2026, 6, 1, 0, 0, 0, 0, time.UTC)
	b := &dataset{server: r.of("frontend")[0], truth: r.truth, from: june, to: june.AddDate(0, 0, 1)}
	q := b.noneOfUser()
	// Queriers see a manifest change only after a few seconds.
	err = b.server.WaitFor(l.Ctx, "a querier reads the manifest", time.Minute, 200*time.Millisecond, func() bool {
		_, asked := b.server.Get(q.port, q.path(0), q.header)
		known, err := counted(r.of("querier"), harness.BlocksListed)
		return asked == nil && err == nil && known >= listedBlocks
	})
	if err != nil {
		return measured{}, err
	}
	return l.ask(b, q)
}

// clusterDeath kills an ingester that holds live spans, and measures how long answers lack spans or are
// marked incomplete. Traffic continues at the maximum rate meanwhile.
func clusterDeath(l *lab) (measured, error) {
	r, err := l.replicated()
	if err != nil {
		return measured{}, err
	}
	recent := &dataset{server: r.of("frontend")[0], truth: newKnownSpans()}
	rep, err := l.Send(l.Ctx, harness.Traffic{To: r.of("distributor"), Seed: l.Seed + 2, Spans: l.Spans, Watch: recent.truth.watch, Whole: true})
	if err != nil {
		return measured{}, err
	}
	recent.truth.endTrace()
	if err := recent.whole(l.Ctx); err != nil {
		return measured{}, fmt.Errorf("before anybody was killed: %w", err)
	}
	ctx, stop := context.WithCancel(l.Ctx)
	over := make(chan struct{})
	go func() {
		defer close(over)
		// The send ends with an error when ctx is canceled.
		_, _ = l.Send(ctx, harness.Traffic{To: r.of("distributor"), Seed: l.Seed + 3, Spans: 1 << 40, Rate: r.flat.SpansPerSecond, Whole: true})
	}()
	defer func() { stop(); <-over }()
	time.Sleep(2 * time.Second)
	r.of("ingester")[1].Kill()
	killed := time.Now()
	for {
		began := time.Now()
		err := recent.whole(l.Ctx)
		if err == nil {
			return measured{values: []float64{began.Sub(killed).Seconds()}, format: "%.1f s",
				note: fmt.Sprintf("%d spans were in no block, up to %.0f more came each second", rep.Spans.Acked, r.flat.SpansPerSecond)}, nil
		}
		if time.Since(killed) > time.Minute || l.Ctx.Err() != nil {
			return measured{}, fmt.Errorf("a minute after an ingester was killed: %w", err)
		}
	}
}

// whole looks up some traces, and returns an error for the first wrong or incomplete answer.
func (b *dataset) whole(ctx context.Context) error {
	for n := range 30 {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, b.server.URL(harness.PortJaeger, "/api/traces/"+b.id(n, true)), nil)
		if err != nil {
			return err
		}
		resp, err := b.server.Client.Do(req)
		if err != nil {
			return err
		}
		body, err := io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK {
			return &harness.StatusError{Code: resp.StatusCode, Path: req.URL.Path, Body: body}
		}
		if missing := resp.Header.Get("Clew-Completeness"); missing != "" {
			return errors.New(missing)
		}
		spans, err := countJaegerSpans(body)
		if err == nil {
			err = b.checkSpans(n, spans[0])
		}
		if err != nil {
			return err
		}
	}
	return nil
}
