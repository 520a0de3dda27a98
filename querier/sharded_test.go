package querier_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"

	"github.com/clewtrace/clew/frontend"
	"github.com/clewtrace/clew/frontend/dispatch"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/traceql/traceqltest"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// anyQuerier is one querier, or a frontend's dispatcher with several.
type anyQuerier interface {
	frontend.Querier
	frontend.TraceQL
	rollups.Source
	errorcount.Source
}

// shardedQueriers is a dispatcher and the queriers that it calls over gRPC.
type shardedQueriers struct {
	*dispatch.Dispatcher
	workers atomic.Pointer[[]dispatch.Worker]
	metrics *prometheus.Registry
}

func shardedConfig() querier.Config {
	cfg := querier.DefaultConfig()
	cfg.MaxMetricsRange = 100 * 365 * 24 * time.Hour
	return cfg
}

// shardedOver returns a dispatcher that shards every query of more than shardSpans. All live spans are too much
// for a lead, so the shards divide them too.
func shardedOver(shardSpans int, workers ...dispatch.Worker) *shardedQueriers {
	return shardedWith(shardSpans, dispatch.Options{MaxLiveWork: -1}, workers)
}

// ledOver returns a dispatcher that shards the blocks of every query, and leaves the live spans to its lead.
func ledOver(workers ...dispatch.Worker) *shardedQueriers {
	return shardedWith(1, dispatch.Options{MaxLiveWork: math.MaxInt64, RowGroupRows: 1}, workers)
}

// bothOver returns a dispatcher without leads, and one with them.
func bothOver(workers ...dispatch.Worker) []*shardedQueriers {
	return []*shardedQueriers{shardedOver(1, workers...), ledOver(workers...)}
}

func shardedWith(shardSpans int, o dispatch.Options, workers []dispatch.Worker) *shardedQueriers {
	s, cfg, limits := &shardedQueriers{metrics: prometheus.NewRegistry()}, dispatch.DefaultConfig(), shardedConfig()
	cfg.ShardSpans, cfg.HedgeAfter = shardSpans, 0
	o.Metrics, o.Logger, o.Registerer = limits.MetricsOptions(), slog.New(slog.DiscardHandler), s.metrics
	s.workers.Store(&workers)
	s.Dispatcher = dispatch.New(cfg, func() []dispatch.Worker { return *s.workers.Load() }, o)
	return s
}

// workerOf serves a querier. If through is not nil, the calls go through what it returns.
func workerOf(t *testing.T, n int, q *querier.Querier, through func(*grpc.ClientConn) grpc.ClientConnInterface) dispatch.Worker {
	name := fmt.Sprint("querier-", n)
	conn, _ := querygrpctest.Serve(t, q)
	if through != nil {
		return dispatch.Worker{Name: name, Querier: querygrpc.NewClient(name, through(conn), 1<<30)}
	}
	return dispatch.Worker{Name: name, Querier: querygrpc.NewClient(name, conn, 1<<30)}
}

// interceptedConn lets a test rename or refuse the calls of a connection.
type interceptedConn struct {
	*grpc.ClientConn
	before func(method string) (string, error)
}

func (c interceptedConn) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, o ...grpc.CallOption) (grpc.ClientStream, error) {
	method, err := c.before(method)
	if err != nil {
		return nil, err
	}
	return c.ClientConn.NewStream(ctx, d, method, o...)
}

func intercepted(before func(method string) (string, error)) func(*grpc.ClientConn) grpc.ClientConnInterface {
	return func(c *grpc.ClientConn) grpc.ClientConnInterface { return interceptedConn{c, before} }
}

// sumOf returns the sum of a counter, or of a histogram's observations, over the series with a label value.
// An empty value selects all.
func sumOf(t *testing.T, r *prometheus.Registry, name, value string) (sum float64) {
	t.Helper()
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range families {
		for _, m := range f.GetMetric() {
			if f.GetName() == name && (value == "" || m.GetLabel()[0].GetValue() == value) {
				sum += m.GetCounter().GetValue() + m.GetHistogram().GetSampleSum()
			}
		}
	}
	return sum
}

// againstOne returns the probes for which brute force has no answer. They compare with an unsharded querier.
func againstOne(f *fleet, one *querier.Querier) []probe {
	errs := &errorcount.Request{Where: "status = error", Start: uint64(minutesBegin.UnixNano()), End: uint64(minutesBegin.Add(5 * time.Hour).UnixNano()),
		Step: 10 * time.Minute, Stacks: true, Groups: 1000, Messages: 100, Listed: pick(f.rng, 2, 1000)}
	exemplars := rollupstest.RandomRequest(f.rng, minutesBegin)
	exemplars.Subject, exemplars.Exemplars, exemplars.By = rollups.Operations, 1000, rollups.ByService|rollups.ByName
	return []probe{
		{"errors", func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			texts := [2]string{}
			for n, from := range []anyQuerier{q, one} {
				a, err := from.CountErrors(w.ctx, tenant.Single, errs)
				if err != nil || !a.Completeness.Complete() {
					return fmt.Sprintf("%v, %+v", err, a), nil
				}
				earlier := *errs
				earlier.Known = append(a.Known, "unknown")
				last, err := from.CountErrors(w.ctx, tenant.Single, &earlier)
				if err != nil {
					return err.Error(), nil
				}
				texts[n] = printedErrors(f.t, a) + printed(last.Last)
			}
			return differ(texts[0], texts[1], storage.Completeness{}, nil), nil
		}},
		{"stamps", func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			got, err := printedStamps(w.ctx, q, errs)
			want, failed := printedStamps(w.ctx, one, errs)
			if err := errors.Join(err, failed); err != nil {
				return err.Error(), nil
			}
			return differ(got, want, storage.Completeness{}, nil), nil
		}},
		{fmt.Sprintf("exemplars %+v", exemplars), func(w *truth, q anyQuerier) (string, []traceql.PlanStep) {
			got, err := q.Rollups(w.ctx, tenant.Single, exemplars)
			want, failed := one.Rollups(w.ctx, tenant.Single, exemplars)
			if err := errors.Join(err, failed); err != nil {
				return err.Error(), nil
			}
			return differ(got.Exemplars, want.Exemplars, got.Completeness, nil), nil
		}},
	}
}

// printedStamps prints the stamps of the errors of a request, and then those of the whole traces that have them.
func printedStamps(ctx context.Context, q any, of *errorcount.Request) (text string, err error) {
	req := errorcount.StampRequest{Where: of.Where, Start: of.Start, End: of.End, Limit: 1 << 20}
	for range 2 {
		a, err := call.StampTraces.Ask(ctx, q, tenant.Single, new(req))
		if err != nil {
			return "", err
		}
		text += fmt.Sprintln(a.Version, a.Completeness.Complete())
		req.Where = "true"
		for _, s := range a.Stamps {
			text += fmt.Sprintln(s.Trace, s.Spans, s.Sum, s.First, s.Last)
			req.Traces = append(req.Traces, s.Trace)
		}
		slices.SortFunc(req.Traces, func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
	}
	return text, nil
}

func printedErrors(t *testing.T, a *errorcount.Answer) string {
	var where []string
	for _, g := range a.Groups {
		g.Finish()
		where = append(where, g.Where)
	}
	groups, err := json.Marshal(a.Groups)
	if err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s %q %d %q %d %d %.6f %d", groups, where, a.Unlisted, a.Known, a.Oldest, a.Spans, a.Extra, a.Ungrouped)
}

// TestShardedOracle is TestCombinedOracle for queries that several queriers share. Queriers come and go, so
// their caches hold the results of other shards. One of them fails at random. Each query is asked with a lead,
// without one, and whole. Every other round has differing copies of spans.
func TestShardedOracle(t *testing.T) {
	seed, rounds := testseed.New(t), max(minutesRounds(t)/10, 2)
	shards := 0.0 // per query, in the round that had the most
	// A round may have too few blocks to share, so the test goes on until one had enough.
	for round := 0; round < rounds || shards < 2; round++ {
		if round == rounds+5 {
			t.Fatalf("the queries had at most %.1f shards", shards)
		}
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := newFleetOfRound(t, rng, round)
		withRestartsAndRareNames(f)
		withSampling(f)
		hasCopies := round%2 == 1
		f.varySpans(round)
		f.blocks.notes = notes{}
		var calls atomic.Int64
		failing := intercepted(func(method string) (string, error) {
			if calls.Add(1)%3 == 0 {
				return "", errors.New("connection refused")
			}
			return method, nil
		})
		workers := []dispatch.Worker{workerOf(t, 0, f.querierWithout(), failing)}
		for n := 1; n < 4; n++ {
			workers = append(workers, workerOf(t, n, f.querierWithout(), nil))
		}
		s, led, whole := shardedOver(1), ledOver(), shardedOver(math.MaxInt32)
		probes := append(randomProbes(f), againstOne(f, f.querierWithout())...)
		for change := range 6 {
			for range 1 + rng.IntN(5) {
				f.change()
			}
			if all := f.traces(nil); len(all) > 1 && rng.IntN(3) == 0 {
				f.deleted = append(f.deleted, pick(rng, all...).ID)
				f.blocks.markDeleted(f.deleted[len(f.deleted)-1])
			}
			if rng.IntN(3) == 0 {
				f.note()
			}
			present := workers[:2+rng.IntN(3)]
			namespaces := pick(rng, nil, nil, []string{"n1"})
			w := truthOf(f, namespaces)
			for _, n := range rng.Perm(3) {
				by := []*shardedQueriers{s, led, whole}[n]
				by.workers.Store(&present)
				for _, p := range probes {
					if diff, _ := p.ask(w, by); diff != "" {
						t.Fatalf("round %d, change %d, dispatcher %d, user of %v, deleted %v: %s: %s", round, change, n, namespaces, f.deleted, p.name, diff)
					}
				}
			}
		}
		if n := sumOf(t, s.metrics, "clew_frontend_unsharded_queries_total", ""); n > sumOf(t, s.metrics, "clew_frontend_unsharded_queries_total", "copies") || n > 0 && !hasCopies {
			t.Fatalf("round %d: %v queries were not sharded", round, n)
		}
		if n := sumOf(t, led.metrics, "clew_frontend_retries_total", "manifest"); n > 0 {
			t.Fatalf("round %d: %v shards disagreed with their lead", round, n)
		}
		fewer := min(sumOf(t, s.metrics, "clew_frontend_query_shards", ""), sumOf(t, led.metrics, "clew_frontend_query_shards", ""))
		shards = max(shards, fewer/float64(6*len(probes)))
	}
}

// checkRollups compares the edges and the operations of all time, and a random request, with brute force.
func (f *fleet) checkRollups(when string, q anyQuerier, want rollupstest.Traces) {
	f.t.Helper()
	for _, req := range []*rollups.Request{allMinutes(rollups.Edges), allMinutes(rollups.Operations), rollupstest.RandomRequest(f.rng, minutesBegin)} {
		got, err := q.Rollups(f.t.Context(), tenant.Single, req)
		if err != nil || !got.Completeness.Complete() {
			f.t.Fatalf("%s: %v, %+v", when, err, got)
		}
		if how := f.differs(f.t.Context(), req, got, want); how != "" {
			f.t.Fatalf("%s: %s", when, how)
		}
	}
}

// withStaged is a Recent that has a block besides its live columns.
type withStaged struct {
	sets
	staged *block.Block
}

func (w withStaged) Recent(ctx context.Context, id tenant.ID, version uint64) (storage.Recent, uint64) {
	r, _ := w.sets.Recent(ctx, id, version)
	for _, outOfWindow := range []bool{false, true} {
		if p, ok := w.staged.Part(outOfWindow); ok {
			r.Sources = append(r.Sources, p)
		}
	}
	return r, 0
}

// TestShardsSeeOtherLiveSpans gives each querier its own view of the ingesters, as when spans arrive while a
// query starts. The views differ only in duplicates, so the answer must not change. They split other traces in
// each view.
func TestShardsSeeOtherLiveSpans(t *testing.T) {
	seed := testseed.New(t)
	for round := range minutesRounds(t) / 2 {
		f := newFleet(t, rand.New(rand.NewPCG(seed, uint64(round))))
		for range 4 {
			f.push()
			f.cut()
		}
		if f.rng.IntN(2) == 0 && len(f.blocks.list()) > 0 {
			f.blocks.buildTraceTable(t)
		}
		f.push()
		var workers []dispatch.Worker
		for n := range 3 {
			retried := slices.DeleteFunc(slices.Clone(f.pushed), func([]byte) bool { return f.rng.IntN(4) > 0 })
			var seen querier.Recent = append(slices.Clone(f.live.sets), setOf(t, slices.Concat(retried...)))
			if n == 0 && len(f.inLive[0]) > 0 { // its own ingester has built a block, which is not in the manifest yet
				disk := newMemoryBlocks(nil)
				disk.files = maps.Clone(f.blocks.files) // so that its block gets an ID that no other block has
				b, err := disk.Open(tenant.Single, disk.write(t, f.rng, setOf(t, slices.Concat(f.inLive[0]...))))
				if err != nil {
					t.Fatal(err)
				}
				seen = withStaged{f.live.sets[1:], b}
			}
			workers = append(workers, workerOf(t, n, querier.New(shardedConfig(), seen, f.blocks, querier.Options{}), nil))
		}
		for _, s := range bothOver(workers...) {
			f.checkRollups(fmt.Sprint("round ", round), s, f.traces(nil))
		}
	}
}

// lateManifest is a querier's view of a fleet before some changes. It lasts until a newer manifest is asked
// for, or for ever if it is stuck.
type lateManifest struct {
	*memoryBlocks
	now, before sets
	state       *manifest.State
	stuck       bool
	refreshed   atomic.Bool
}

func (m *lateManifest) View(ctx context.Context, id tenant.ID, atLeast uint64) (*manifest.State, error) {
	if atLeast > m.state.Version && !m.stuck {
		m.refreshed.Store(true)
	}
	if m.refreshed.Load() {
		return m.memoryBlocks.View(ctx, id, atLeast)
	}
	return m.state, nil
}

func (m *lateManifest) Recent(ctx context.Context, id tenant.ID, version uint64) (storage.Recent, uint64) {
	if version == m.state.Version {
		return m.before.Recent(ctx, id, version)
	}
	return m.now.Recent(ctx, id, version)
}

// TestShardsWithOtherManifests has one querier see as live what the others see in blocks. The shards must run
// again with the same manifest, or else one querier must answer alone.
func TestShardsWithOtherManifests(t *testing.T) {
	seed := testseed.New(t)
	for round := range effort.Size(t, 2, 6) {
		f := newFleet(t, rand.New(rand.NewPCG(seed, uint64(round))))
		f.push()
		f.cut()
		f.push()
		for len(f.inLive[0])+len(f.inLive[1]) == 0 { // the block took all spans, so wait for a push that repeats some
			f.push()
		}
		late := &lateManifest{memoryBlocks: f.blocks, before: slices.Clone(f.live.sets), state: f.blocks.state, stuck: round%2 == 1}
		for f.blocks.state == late.state {
			f.cut()
		}
		late.now = f.live.sets
		s := shardedOver(1, workerOf(t, 0, querier.New(shardedConfig(), late, late, querier.Options{}), nil),
			workerOf(t, 1, f.querierWithout(), nil), workerOf(t, 2, f.querierWithout(), nil))
		f.checkRollups(fmt.Sprint("round ", round), s, f.traces(nil))
		again, alone := sumOf(t, s.metrics, "clew_frontend_retries_total", "manifest"), sumOf(t, s.metrics, "clew_frontend_unsharded_queries_total", "manifest")
		if late.stuck && alone == 0 || !late.stuck && (again != 3 || alone > 0) {
			t.Errorf("round %d: %v shards ran again, and %v queries ran unsharded", round, again, alone)
		}
		for n := range 3 { // it is the lead once
			late.refreshed.Store(false)
			s = ledOver(workerOf(t, n, querier.New(shardedConfig(), late, late, querier.Options{}), nil),
				workerOf(t, (n+1)%3, f.querierWithout(), nil), workerOf(t, (n+2)%3, f.querierWithout(), nil))
			f.checkRollups(fmt.Sprint("round ", round, ", with a lead"), s, f.traces(nil))
		}
	}
}

// withoutBlock is a querier's view of blocks of which it cannot read one.
type withoutBlock struct {
	*memoryBlocks
	id ulid.ULID
}

func (b withoutBlock) Open(id tenant.ID, e *manifest.Entry) (*block.Block, error) {
	if e.ID == b.id {
		return nil, errors.New("access denied")
	}
	return b.memoryBlocks.Open(id, e)
}

// TestBlockFailsInOneShard checks that an answer which names a block is exactly the one without it, although the
// other queriers can read the block.
func TestBlockFailsInOneShard(t *testing.T) {
	seed, repeated := testseed.New(t), [2]float64{}
	for round := 0; round < effort.Size(t, 4, minutesRounds(t)) || min(repeated[0], repeated[1]) == 0 && round < 100; round++ {
		f := newFleetOfRound(t, rand.New(rand.NewPCG(seed, uint64(round))), round)
		for range 6 {
			f.push()
			f.cut()
		}
		e := f.someBlock()
		if e == nil || e.OutOfWindow.Traces > 0 { // its parts fail one by one
			continue
		}
		workers := []dispatch.Worker{
			workerOf(t, round%2, querier.New(shardedConfig(), f.live, withoutBlock{f.blocks, e.ID}, querier.Options{}), nil),
			workerOf(t, 1-round%2, f.querierWithout(), nil),
		}
		// A shard that lacks the block would otherwise go to the other querier.
		allFaulty := func() (withdrawn, faulty []string) { return nil, []string{workers[0].Name, workers[1].Name} }
		both := []*shardedQueriers{
			shardedWith(1, dispatch.Options{MaxLiveWork: -1, Unfit: allFaulty}, workers),
			shardedWith(1, dispatch.Options{MaxLiveWork: math.MaxInt64, RowGroupRows: 1, Unfit: allFaulty}, workers),
		}
		for n := range 4 {
			req := allMinutes([]rollups.Subject{rollups.Edges, rollups.Operations}[n%2])
			got, err := both[n/2].Rollups(t.Context(), tenant.Single, req)
			if err != nil {
				t.Fatal(err)
			}
			want := f.traces(nil)
			if failed := got.Completeness.Failed; len(failed) == 1 && strings.Contains(failed[0].Name, e.ID.String()) {
				want = f.traces(e)
			} else if len(failed) > 0 {
				t.Fatalf("round %d: %v failed", round, failed)
			}
			if how := f.differs(t.Context(), req, got, want); how != "" {
				t.Fatalf("round %d, %v failed: %s", round, got.Completeness.Failed, how)
			}
		}
		for n, s := range both {
			repeated[n] += sumOf(t, s.metrics, "clew_frontend_retries_total", "failed_block")
		}
	}
	if min(repeated[0], repeated[1]) == 0 {
		t.Error("no query was repeated without the block")
	}
}

// removeSpans replaces a block with one that has only its rollups, as retention rules do.
func (f *fleet) removeSpans(e *manifest.Entry) {
	b, err := f.blocks.Open(tenant.Single, e)
	if err != nil {
		f.t.Fatal(err)
	}
	x, err := block.DecodeIndex(f.blocks.objects(e.ID).data[block.IndexObject].Bytes())
	if err != nil {
		f.t.Fatal(err)
	}
	m, err := block.Merge(f.t.Context(), []*block.Block{b}, func() (ulid.ULID, block.Output, error) {
		id, o := f.blocks.create(f.rng)
		return id, o, nil
	}, block.MergeOptions{Tenant: tenant.Single, ClusterID: "c", Level: 1, Hidden: func(*trace.ID) bool { return true }, Removed: &rollups.Built{Info: *x.RollupInfo, Series: x.Rollups}})
	if err != nil {
		f.t.Fatal(err)
	}
	f.blocks.replace([]*manifest.Entry{e}, m.Blocks...)
}

// TestShardedRemovedSpans checks that the rollups of removed spans count in exactly one shard.
func TestShardedRemovedSpans(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(testseed.New(t), 0)))
	for n := range 6 {
		e := f.blocks.write(t, f.rng, setOf(t, slices.Concat(rollupstest.RandomSpans(f.rng, minutesBegin, 5)...)))
		if n > 0 {
			f.removeSpans(e)
		}
	}
	f.push()
	for _, s := range bothOver(workerOf(t, 0, f.querierWithout(), nil), workerOf(t, 1, f.querierWithout(), nil), workerOf(t, 2, f.querierWithout(), nil)) {
		checkRemovedSpans(t, s, f.querierWithout())
	}
}

func checkRemovedSpans(t *testing.T, s, one anyQuerier) {
	t.Helper()
	for _, req := range []*rollups.Request{allMinutes(rollups.Edges), allMinutes(rollups.Operations)} {
		got, err := s.Rollups(t.Context(), tenant.Single, req)
		want, failed := one.Rollups(t.Context(), tenant.Single, req)
		if err := errors.Join(err, failed); err != nil {
			t.Fatal(err)
		}
		if !slices.ContainsFunc(got.Plan, func(s storage.PlanStep) bool { return s.Step == "count removed spans" }) {
			t.Errorf("no removed spans were counted: %+v", got.Plan)
		}
		if diff := differ(got.Series, want.Series, got.Completeness, nil); diff != "" || got.Completeness.Estimated != want.Completeness.Estimated {
			t.Errorf("subject %d, estimated %t: %s", req.Subject, got.Completeness.Estimated, diff)
		}
	}
	req := &traceql.MetricsRequest{Query: parse(t, `{ } | count_over_time() by (kind)`), Start: uint64(minutesBegin.UnixNano()), End: uint64(minutesBegin.Add(5 * time.Hour).UnixNano()), Step: uint64(time.Hour)}
	got, err := s.QueryMetrics(t.Context(), tenant.Single, req)
	want, failed := one.QueryMetrics(t.Context(), tenant.Single, req)
	if err := errors.Join(err, failed); err != nil {
		t.Fatal(err)
	}
	if diff := traceqltest.DiffMetrics(got, want); diff != "" {
		t.Error(diff)
	}
}
