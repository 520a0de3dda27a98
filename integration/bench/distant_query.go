package main

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"time"

	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/integration/bench/scale"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/crossblock/duplicates"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/tenant"
)

// distantBlocks is the number of blocks in the distant bucket. Each has half as many spans as a write run.
const distantBlocks = 12

// distantAsk is the result of one query: its duration in ms, and its requests to the bucket.
type distantAsk struct {
	ms     float64
	rounds int
	cost
}

// ask runs the n-th query of some kinds together.
func (d *distantStore) ask(l *lab, n int, queries ...query) (a distantAsk, err error) {
	d.bucket.reset()
	before, err := spentOf(d.server)
	if err != nil {
		return a, err
	}
	began := time.Now()
	bodies, errs := make([][]byte, len(queries)), make([]error, len(queries))
	var requests sync.WaitGroup
	for i, q := range queries {
		requests.Go(func() { bodies[i], errs[i] = d.server.Get(q.port, q.path(n), q.header) })
	}
	requests.Wait()
	a.ms = float64(time.Since(began).Microseconds()) / 1000
	for i, q := range queries {
		if _, err := q.check(n, bodies[i], errs[i]); err != nil {
			return a, err
		}
	}
	seen := d.bucket.reset()
	a.rounds = rounds(seen)
	d.asked++
	if err := writeExchanges(filepath.Join(l.Dir, fmt.Sprintf("exchanges-%d.tsv", d.asked)), seen); err != nil {
		return a, err
	}
	after, err := spentOf(d.server)
	a.add(before, after, 1)
	return a, err
}

func (a distantAsk) String() string {
	return fmt.Sprintf("%.0f ms (%d waves, %s)", a.ms, a.rounds, a.cost)
}

// distantRefreshes is how often a query is repeated, as a dashboard would.
const distantRefreshes = 5

// onDistant runs a query on a server with empty caches, repeats it with a moving time range, and runs it
// once more after a restart. pick chooses which duration is reported.
func onDistant(question func(*dataset) query, pick func(first, refresh, restarted float64) float64) func(*lab) (measured, error) {
	return func(l *lab) (m measured, err error) {
		d, err := l.distant.get(l.newDistantStore)
		if err != nil {
			return m, err
		}
		if err := d.restart(l); err != nil {
			return m, err
		}
		q := question(&d.dataset)
		first, err := d.ask(l, 0, q)
		if err != nil {
			return m, err
		}
		var refresh distantAsk
		var times []float64
		for n := range distantRefreshes {
			if refresh, err = d.ask(l, n+1, q); err != nil {
				return m, err
			}
			times = append(times, refresh.ms)
		}
		refresh.ms = harness.Median(times)
		if err := d.restartWarm(l); err != nil {
			return m, err
		}
		restarted, err := d.ask(l, 0, q)
		if err != nil {
			return m, err
		}
		return measured{values: []float64{pick(first.ms, refresh.ms, restarted.ms)}, format: "%.0f ms",
			note: fmt.Sprintf("%d blocks; first %s, refreshed %s, after a restart %s", d.blocks, first, refresh, restarted)}, nil
	}
}

// withDuplicateIndex runs a measurement with the duplicate index that a compactor would have written. The
// servers do not run compactions here, because that would merge the blocks.
func withDuplicateIndex(measure func(*lab) (measured, error)) func(*lab) (measured, error) {
	return func(l *lab) (m measured, err error) {
		d, err := l.distant.get(l.newDistantStore)
		if err != nil {
			return m, err
		}
		store, err := d.place.open()
		if err != nil {
			return m, err
		}
		defer func() { err = errors.Join(err, store.Delete(l.Ctx, duplicates.TableKey(tenant.Single)), store.Close()) }()
		list, err := scale.ReadList(l.Ctx, store)
		if err != nil {
			return m, err
		}
		u := duplicates.Update{Store: store, Tenant: tenant.Single, List: list.Blocks, Time: time.Hour, Open: func(e *manifest.Entry) (*block.Block, error) {
			return block.Open(l.Ctx, backend.BlockObjects(store, tenant.Single, e.ID), e.Meta(tenant.Single), nil)
		}}
		if _, err := u.Run(l.Ctx); err != nil {
			return m, err
		}
		return measure(l)
	}
}

func onFirst(first, _, _ float64) float64     { return first }
func onRefresh(_, refresh, _ float64) float64 { return refresh }

// refreshed advances the start of a query by one step for each refresh.
func refreshed(q query) query {
	path := q.path
	q.path = func(n int) string {
		u, err := url.Parse(path(n))
		if err != nil {
			return path(n)
		}
		v := u.Query()
		if start, err := strconv.ParseInt(v.Get("start"), 10, 64); err == nil {
			v.Set("start", strconv.FormatInt(start+15*int64(n), 10))
		}
		u.RawQuery = v.Encode()
		return u.String()
	}
	return q
}

func (b *dataset) refreshedRate() query { return refreshed(b.rateByService()) }

func (b *dataset) compareErrors() query {
	return refreshed(b.metrics(`{ kind = server } | compare({ status = error })`))
}

func (b *dataset) newestErrors() query {
	return b.search(20, func(int) string { return `{ resource.service.name = "storefront" && status = error }` })
}

// cacheFolder is the directory of a server's disk cache, below its data_dir.
const cacheFolder = "cache"

// dropDiskCache removes the server's disk cache.
func (r *remote) dropDiskCache() error {
	return os.RemoveAll(filepath.Join(r.place.dataDir, cacheFolder))
}
