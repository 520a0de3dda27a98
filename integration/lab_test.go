package integration

import (
	"context"
	"errors"
	"path"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	collectortrace "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/compactor"
	"github.com/clewtrace/clew/distributor"
	"github.com/clewtrace/clew/distributor/replicate"
	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/backend/s3"
	"github.com/clewtrace/clew/storage/backend/s3test"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

// lab holds the components of a process, for tests that need internal APIs or settings that the
// configuration does not allow.
type lab struct {
	t      testing.TB
	reg    *prometheus.Registry
	store  backend.Store
	blocks *blocklist.List
	in     *ingester.Ingester
	dist   *distributor.Distributor
	q      *querier.Querier
	close  func()
}

// openLab starts the components on a folder. Blocks go to the bucket, if there is one.
func openLab(t testing.TB, dir string, bucket *s3test.Server, cfg compactor.Config) *lab {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	l := &lab{t: t, reg: prometheus.NewRegistry()}
	stage, err := local.Open(vfs.OS{}, path.Join(dir, "store"))
	must(err)
	l.store = backend.Store(stage)
	if bucket != nil {
		l.store, err = s3.Open(bucket.Config(), "", l.reg)
		must(err)
	}
	lists, err := manifest.Open(l.store, manifest.Options{Registerer: l.reg})
	must(err)
	cache, err := block.NewCache(16<<20, nil)
	must(err)
	l.blocks = blocklist.New(l.store, lists, blocklist.Options{Cache: cache, Registerer: l.reg})
	comp, err := compactor.New(lists, l.store, cfg, compactor.Options{ClusterID: "lab", Registerer: l.reg})
	must(err)
	log := ingester.DefaultConfig()
	log.Log.SegmentBytes, log.Log.MinFreeBytes = 64<<10, 0
	log.Block.MaxAge, log.Block.MaxIdle = time.Hour, time.Hour // blocks are cut when a test says so
	l.in, err = ingester.Open(vfs.OS{}, path.Join(dir, "ingester"), log, l.blocks, ingester.Options{Name: "lab", ClusterID: "lab", Stage: stage, Registerer: l.reg})
	must(err)
	l.dist, err = distributor.New(distributor.DefaultConfig(), replicate.Alone(l.in.Identity(), l.in), distributor.Options{})
	must(err)
	l.q = querier.New(querier.DefaultConfig(), recent.Alone(l.in.Identity(), l.in), l.blocks, querier.Options{Registerer: l.reg})

	ctx, stop := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { comp.Run(ctx) })
	wg.Go(func() {
		if err := l.in.Run(ctx); err != nil {
			t.Error(err)
		}
	})
	l.close = sync.OnceFunc(func() {
		stop()
		wg.Wait()
		err := errors.Join(l.in.Close(), stage.Close())
		if l.store != stage {
			err = errors.Join(err, l.store.Close())
		}
		if err != nil {
			t.Error(err)
		}
		cache.Close()
	})
	t.Cleanup(l.close)
	testwait.Until(t, "the log has been read", func() bool { return !l.in.Replaying() })
	return l
}

// apart returns a querier that learns of blocks only from the store, like a querier in another process.
// Its manifest is up to 5 s old.
func (l *lab) apart() *querier.Querier {
	l.t.Helper()
	lists, err := manifest.Open(l.store, manifest.Options{})
	if err != nil {
		l.t.Fatal(err)
	}
	return querier.New(querier.DefaultConfig(), recent.Alone(l.in.Identity(), l.in), blocklist.New(l.store, lists, blocklist.Options{}), querier.Options{})
}

// send is a push for a traffic.
func (l *lab) send(ctx context.Context, r *collectortrace.ExportTraceServiceRequest) error {
	b, err := proto.Marshal(r)
	if err == nil {
		_, err = l.dist.Push(ctx, tenant.Single, b)
	}
	return err
}

func (l *lab) metric(name string) float64 { return sumOf(l.reg, name) }

// sumOf returns the sum of a metric over its labels.
func sumOf(reg *prometheus.Registry, name string) (sum float64) {
	all, _ := reg.Gather() // what cannot be had counts nothing
	for _, f := range all {
		if f.GetName() == name {
			for _, m := range f.Metric {
				sum += m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
	}
	return sum
}
