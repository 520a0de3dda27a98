package dispatch_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
)

var (
	_ frontend.Querier  = (*dispatch.Dispatcher)(nil)
	_ frontend.TraceQL  = (*dispatch.Dispatcher)(nil)
	_ querygrpc.Querier = (*querier.Querier)(nil)
)

// config lets no query go by without being divided.
func config() dispatch.Config {
	c := dispatch.DefaultConfig()
	c.ShardSpans = 1
	return c
}

// wide are the limits that the queries of traceqltest need.
func wide() querier.Config {
	c := querier.DefaultConfig()
	c.MaxMetricsRange, c.MaxBy = 1<<62, 100
	return c
}

// serve gives q to others over gRPC, and returns what asks it.
func serve(t testing.TB, name string, q querygrpc.Querier) dispatch.Worker {
	t.Helper()
	conn, _ := querygrpctest.Serve(t, q)
	return dispatch.Worker{Name: name, Querier: querygrpc.NewClient(name, conn, 1<<30)}
}

// put pushes spans to an ingester, some of them into blocks.
func put(t testing.TB, rng *rand.Rand, pushes [][]byte) *lab.Lab {
	l := lab.New(t)
	l.Received = time.Unix(0, int64(traceqltest.Now))
	for _, b := range pushes {
		l.PushOTLP(tenant.Single, b, rng.IntN(3) == 0)
	}
	return l
}

// ask returns a querier for the spans of an ingester.
func ask(l *lab.Lab) *querier.Querier {
	return l.NewQuerier(wide(), querier.Options{ProgressEvery: time.Nanosecond})
}

// several returns one to four queriers for the spans of an ingester, which answer together.
func several(t testing.TB, rng *rand.Rand, l *lab.Lab) *dispatch.Dispatcher {
	var workers []dispatch.Worker
	for i := range 1 + rng.IntN(4) {
		workers = append(workers, serve(t, fmt.Sprint("querier-", i), ask(l)))
	}
	limits := wide()
	o := dispatch.Options{Metrics: limits.MetricsOptions(), Logger: slog.New(slog.DiscardHandler)}
	if rng.IntN(3) > 0 { // the live spans stay with a lead, and even small blocks are sharded
		o.MaxLiveWork, o.RowGroupRows = 1<<62, 1
	}
	return dispatch.New(config(), func() []dispatch.Worker { return workers }, o)
}

// TestOracle compares what one to four queriers answer together, in other processes as far
// as they can tell, with what one process answers, and both with the evaluator that loops
// over plain spans; for readers who see everything, and for those limited to namespaces.
func TestOracle(t *testing.T) {
	rounds := effort.Rounds(t, 4, 12, 500)
	places := []traceqltest.Place{
		{Name: "one process", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			return traceqltest.EngineOf(ask(put(t, rng, pushes)))
		}},
		{Name: "several queriers", Put: func(t testing.TB, rng *rand.Rand, pushes [][]byte) traceqltest.Engine {
			return traceqltest.EngineOf(several(t, rng, put(t, rng, pushes)))
		}},
	}
	traceqltest.Run(t, testseed.New(t), rounds, places...)
	traceqltest.RunRestricted(t, testseed.New(t), (rounds+1)/2, places...)
}
