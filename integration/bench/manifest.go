package main

import (
	"errors"
	"fmt"
	"runtime"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/integration/bench/harness"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/manifest/manifesttest"
)

// listedBlocks is the number of blocks in the large manifest.
const listedBlocks = 100_000

// listing is the cost of a manifest with listedBlocks blocks in the bucket.
type listing struct {
	blocks              int
	root, stored        int64 // bytes
	memory              int64
	requests            float64 // of a refresh that finds no change
	load, refresh, plan time.Duration
}

func (l *lab) newListing() (*listing, error) {
	b, err := l.bucket.get(l.newBucket)
	if err != nil {
		return nil, err
	}
	reg := prometheus.NewRegistry()
	store, err := s3.Open(b.Config(), "list", reg)
	if err != nil {
		return nil, err
	}
	defer store.Close()
	x := new(listing)
	if err := x.fill(l, store); err != nil {
		return nil, err
	}

	before := heap()
	m, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		return nil, err
	}
	began := time.Now()
	s, err := m.Read(l.Ctx, "x", 0)
	if err != nil {
		return nil, err
	}
	x.load, x.memory = time.Since(began), heap()-before

	const times = 20
	asked := requestsOf(reg)
	began = time.Now()
	for range times {
		if _, err := m.Read(l.Ctx, "x", 0); err != nil {
			return nil, err
		}
	}
	x.refresh, x.requests = time.Since(began)/times, (requestsOf(reg)-asked)/times

	newest := time.Unix(0, s.Blocks[len(s.Blocks)-1].Committed)
	began = time.Now()
	for range times {
		plan.Merges(s, plan.Limits{Now: newest, BlockBytes: uint64(compactor.DefaultConfig().BlockBytes)})
	}
	x.plan = time.Since(began) / times
	runtime.KeepAlive(m)
	return x, nil
}

// fill creates the manifest, and adds up the sizes of the objects of its latest version.
func (x *listing) fill(l *lab, store backend.Store) error {
	m, err := manifest.Open(store, manifest.Options{})
	if err != nil {
		return err
	}
	s, err := manifesttest.Fill(l.Ctx, m, "x", listedBlocks)
	if err != nil {
		return err
	}
	x.blocks = len(s.Blocks)
	named := map[string]bool{"root": true}
	for _, c := range s.Chunks() {
		named[c.Name.String()] = true
	}
	err = store.List(l.Ctx, "x/manifest/", func(o backend.Object) error {
		name := strings.TrimPrefix(o.Key, "x/manifest/")
		if named[name] {
			x.stored += o.Size
			delete(named, name)
		}
		if name == "root" {
			x.root = o.Size
		}
		return nil
	})
	if err == nil && len(named) > 0 {
		err = errors.New("chunks of the manifest are missing from the bucket")
	}
	return err
}

// heap returns the live heap in bytes.
func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

// requestsOf returns the number of requests that a store has sent to its bucket.
func requestsOf(reg *prometheus.Registry) (n float64) {
	families, _ := reg.Gather() // gathering counters cannot fail
	for _, f := range families {
		if f.GetName() == harness.BucketRequests {
			for _, m := range f.Metric {
				n += m.GetCounter().GetValue()
			}
		}
	}
	return n
}

// ofListing reports one value of the large manifest.
func ofListing(format string, value func(*listing) float64, note func(*listing) string) func(*lab) (measured, error) {
	return func(l *lab) (measured, error) {
		x, err := l.listing.get(l.newListing)
		if err != nil {
			return measured{}, err
		}
		return measured{values: []float64{value(x)}, format: format, note: note(x)}, nil
	}
}

var (
	listRoot = ofListing("%.0f KiB", func(x *listing) float64 { return float64(x.root) / 1024 },
		func(x *listing) string { return fmt.Sprintf("%d blocks", x.blocks) })
	listBytes = ofListing("%.0f B", func(x *listing) float64 { return float64(x.stored) / float64(x.blocks) },
		func(*listing) string { return "" })
	listMemory = ofListing("%.0f MiB", func(x *listing) float64 { return float64(x.memory) / (1 << 20) },
		func(x *listing) string {
			return fmt.Sprintf("read in %.0f ms; merges planned in %.1f ms", x.load.Seconds()*1000, x.plan.Seconds()*1000)
		})
	listRefresh = ofListing("%.1f GETs", func(x *listing) float64 { return x.requests },
		func(x *listing) string { return fmt.Sprintf("%.2f ms", x.refresh.Seconds()*1000) })
)
