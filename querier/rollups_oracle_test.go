package querier_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/cluster/remote"
	"github.com/clewtrace/clew/internal/cluster/remote/remotetest"
	"github.com/clewtrace/clew/internal/engine/pushdown"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/querier/view"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/copiestest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

var minutesBegin = time.Unix(0, int64(base)).Truncate(time.Minute)

// fleet moves spans through live columns and blocks, and keeps one querier across all steps.
type fleet struct {
	t       *testing.T
	rng     *rand.Rand
	live    *changingSets
	far     *remotetest.Ingester // nil: live columns are in the same process
	blocks  *memoryBlocks
	querier *querier.Querier
	spans   [][]byte // not pushed yet
	round   int      // for memoryBlocks.inRound
	earlier bool     // most blocks are as 0.6.0 wrote them

	pushed  [][]byte
	inLive  [2][][]byte
	inBlock map[*manifest.Entry][][]byte // only for blocks whose spans are known
	deleted []trace.ID
}

func newFleet(t *testing.T, rng *rand.Rand) *fleet { return newFleetOfRound(t, rng, 0) }

func newFleetOfRound(t *testing.T, rng *rand.Rand, round int) *fleet {
	f := &fleet{t: t, rng: rng, round: round,
		live: new(changingSets), blocks: newMemoryBlocks(newCache(t, rng)), inBlock: map[*manifest.Entry][][]byte{},
		spans: rollupstest.RandomSpans(rng, minutesBegin, 3+rng.IntN(25))}
	for i := range f.spans { // most come with their neighbours
		if k := rng.IntN(len(f.spans)); rng.IntN(4) == 0 {
			f.spans[i], f.spans[k] = f.spans[k], f.spans[i]
		}
	}
	f.live.sets = sets{setOf(t, nil), setOf(t, nil)}
	var recent querier.Recent = f.live
	if rng.IntN(3) == 0 {
		f.far = remotetest.New(t, pick[remote.Evaluate](rng, nil, pushdown.Evaluate))
		recent = remoteRecent{recent, f.far}
	}
	f.querier = newWithin(anyBudget(rng), recent, f.blocks.inRound(round), pick[setting.Bytes](rng, 0, 20<<10, 64<<20, 64<<20, 64<<20))
	return f
}

// varySpans gives the spans of every other round differing copies. In half of those, links name parents, and blocks are
// of 0.6.0.
func (f *fleet) varySpans(round int) {
	if f.earlier = round%4 == 1; f.earlier {
		f.spans = withParentsInLinks(f.t, f.rng, f.spans)
	}
	if round%2 == 1 {
		f.spans = rollupstest.WithCopies(f.rng, f.spans, 0, len(f.spans))
	}
}

// push sends new spans and some duplicates to an ingester.
func (f *fleet) push() {
	n := min(len(f.spans), 1+f.rng.IntN(30))
	some := slices.Clone(f.spans[:n])
	f.pushed, f.spans = append(f.pushed, some...), f.spans[n:]
	if at := f.rng.IntN(len(f.pushed)); f.rng.IntN(2) == 0 {
		some = append(some, f.pushed[at:min(len(f.pushed), at+f.rng.IntN(12))]...)
	}
	to := f.rng.IntN(2)
	if _, err := f.live.sets[to].Append(slices.Concat(some...), base); err != nil {
		f.t.Fatal(err)
	}
	f.inLive[to] = append(f.inLive[to], some...)
}

// cut flushes an ingester's spans as a block of a random format.
func (f *fleet) cut() {
	from, all := f.rng.IntN(2), f.live.sets
	if len(f.inLive[from]) == 0 {
		return
	}
	if f.earlier && f.rng.IntN(3) > 0 {
		f.inBlock[f.blocks.writeEarlier(f.t, f.rng, f.inLive[from]...)], f.inLive[from], all[from] = f.inLive[from], nil, setOf(f.t, nil)
		return
	}
	set := all[from]
	set.Seal()
	id, o := f.blocks.create(f.rng)
	m, err := block.Write(f.t.Context(), o, set, set.Order(), block.WriteOptions{ID: id, Tenant: tenant.Single, ClusterID: "c",
		RowGroupRows: pick(f.rng, 3, 20, 0)})
	if err != nil {
		f.t.Fatal(err)
	}
	f.inBlock[f.blocks.replace(nil, m)[0]], f.inLive[from], all[from] = f.inLive[from], nil, setOf(f.t, nil)
}

// merge merges some blocks. The spans of the output blocks are not tracked.
func (f *fleet) merge() {
	before := f.blocks.list()
	f.blocks.merge(f.t, f.rng)
	var together [][]byte
	for _, e := range before {
		if !slices.Contains(f.blocks.list(), e) {
			together = append(together, f.inBlock[e]...)
			delete(f.inBlock, e)
		}
	}
	f.inBlock[nil] = append(f.inBlock[nil], together...)
}

// someBlock returns a block whose spans are known, or nil.
func (f *fleet) someBlock() *manifest.Entry {
	known := slices.DeleteFunc(slices.Clone(f.blocks.list()), func(e *manifest.Entry) bool { return f.inBlock[e] == nil })
	if len(known) == 0 {
		return nil
	}
	return pick(f.rng, known...)
}

func (f *fleet) change() {
	switch n := f.rng.IntN(40); {
	case n < 19:
		f.push()
	case n < 32:
		f.cut()
	case n < 34:
		f.merge()
	case n < 37 && len(f.blocks.list()) > 0:
		f.blocks.buildTraceTable(f.t)
	case n < 39:
		if e := f.someBlock(); e != nil { // it expires
			f.blocks.replace([]*manifest.Entry{e})
			delete(f.inBlock, e)
		}
	case f.rng.IntN(3) == 0:
		if all := f.traces(nil); len(all) > 0 {
			f.deleted = append(f.deleted, pick(f.rng, all...).ID)
			f.blocks.markDeleted(f.deleted[len(f.deleted)-1])
		}
	}
}

// traces returns all traces, leaving out the spans of one block.
func (f *fleet) traces(without *manifest.Entry) rollupstest.Traces {
	spans := slices.Concat(f.inLive[:]...)
	for e, list := range f.inBlock {
		if e != without || e == nil {
			spans = append(spans, list...)
		}
	}
	all, err := trace.AssembleAll(copiestest.Merged(f.t, spans...)...)
	if err != nil {
		f.t.Fatal(err)
	}
	return slices.DeleteFunc(all, func(t *trace.Trace) bool { return slices.Contains(f.deleted, t.ID) })
}

// differs describes how the querier's answer differs from brute force, or returns "".
func (f *fleet) differs(ctx context.Context, req *rollups.Request, got *rollups.Answer, all rollupstest.Traces) string {
	want, err := all.Rollups(ctx, tenant.Single, req)
	if err != nil {
		f.t.Fatal(err)
	}
	lines := func(list []rollups.Series) (out []string) {
		for _, s := range list {
			for _, p := range s.Points {
				out = append(out, fmt.Sprintf("%q %v", fmt.Sprint(s.Key), p))
			}
		}
		return out
	}
	if redact.FromContext(ctx) != nil && sampledCalls(got.Series) > sampledCalls(want.Series) {
		return fmt.Sprintf("%+v tells reader %v that hidden spans are sampled", req, redact.FromContext(ctx))
	}
	if rollupstest.FoldsRemovedEdges(req, got, want.Series) {
		return ""
	}
	a, b := lines(rollupstest.Comparable(req, got.Series, want.Series)), lines(want.Series)
	if slices.Equal(a, b) {
		return ""
	}
	only := func(a, b []string) string {
		return strings.Join(slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) }), "\n")
	}
	return fmt.Sprintf("%+v, reader %v: has\n%s\nand lacks\n%s", req, redact.FromContext(ctx), only(a, b), only(b, a))
}

func sampledCalls(list []rollups.Series) (n float64) {
	for _, s := range list {
		n += s.Total().Sampled
	}
	return n
}

func minutesRounds(t *testing.T) int { return oracleRounds(t, 6, 20, 1000) }

// TestRollupsOracle queries one querier repeatedly while spans arrive late, twice and in differing copies, are
// flushed, merged, expired and deleted. The cache must never serve an outdated result.
func TestRollupsOracle(t *testing.T) {
	seed, steps := testseed.New(t), map[string]int{}
	for round := range minutesRounds(t) {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := newFleetOfRound(t, rng, round)
		f.varySpans(round)
		var usual []*rollups.Request
		for range 3 {
			usual = append(usual, rollupstest.RandomRequest(rng, minutesBegin))
		}
		for change := range 25 {
			f.change()
			all := f.traces(nil)
			for _, req := range append(usual[:3:3], rollupstest.RandomRequest(rng, minutesBegin)) {
				ctx := t.Context()
				if rng.IntN(5) == 0 {
					ctx = redact.NewContext(ctx, redact.Parse(pick(rng, "n1", "n2")))
				}
				req.Explain, req.Narrow = true, (req.From+req.To)%3 == 0
				got, err := f.querier.Rollups(ctx, tenant.Single, req)
				if err != nil || !got.Completeness.Complete() {
					t.Fatalf("round %d, change %d: %v, %+v", round, change, err, got)
				}
				if how := f.differs(ctx, req, got, all); how != "" {
					t.Fatalf("round %d, change %d: %s", round, change, how)
				}
				for _, s := range got.Plan {
					steps[s.Step]++
				}
			}
		}
	}
	for _, step := range []string{"count", "count from the index", "count from memory", "count copies", "count traces of several sources", "read links", view.MergedStep} {
		if steps[step] == 0 && effort.AtLeast(t, effort.Full) {
			t.Errorf("no query has taken the step %q: %v", step, steps)
		}
	}
}

// TestRollupsOfFailingBlocks makes a block fail after any number of reads. The answer must report the
// block and be exact without it. Once the block is readable, no partial result may come from the cache.
func TestRollupsOfFailingBlocks(t *testing.T) {
	seed, named := testseed.New(t), 0
	for round := 0; round < minutesRounds(t)*2 || named == 0 && round < 200; round++ {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := newFleetOfRound(t, rng, round)
		for range 6 {
			f.push()
			f.cut()
		}
		e := f.someBlock()
		if e == nil || e.OutOfWindow.Traces > 0 { // its parts fail one by one
			continue
		}
		o, reads := f.blocks.objects(e.ID), int64(rng.IntN(1<<rng.IntN(7)))
		o.read = func() { o.fail.Store(o.gets.Load() >= reads) }
		req := rollupstest.RandomRequest(rng, minutesBegin)
		for _, back := range []bool{false, true} {
			got, err := f.querier.Rollups(t.Context(), tenant.Single, req)
			if err != nil || back && !got.Completeness.Complete() {
				t.Fatalf("round %d: %v, %+v", round, err, got)
			}
			all := f.traces(nil)
			if !got.Completeness.Complete() {
				all, named = f.traces(e), named+1
			}
			if how := f.differs(t.Context(), req, got, all); how != "" {
				t.Fatalf("round %d, %v failed: %s", round, got.Completeness.Failed, how)
			}
			o.read = nil
			o.fail.Store(false)
		}
	}
	if named == 0 {
		t.Error("no block has failed")
	}
}

// TestEnvironmentsFromTheIndex checks which blocks answer for environments and stages without reading spans.
func TestEnvironmentsFromTheIndex(t *testing.T) {
	for _, c := range []struct {
		name         string
		environments int
		spanName     string
		req          rollups.Request
		scans        bool
	}{
		{"two", 2, "query", rollups.Request{Environment: new("e1")}, false},
		{"edges of two", 2, "pg.connect", rollups.Request{Subject: rollups.Edges, By: rollups.ByEnvironment}, false},
		{"a busy one of many", 40, "query", rollups.Request{Subject: rollups.Edges, Environment: new("e0")}, false},
		{"a rare one of many", 40, "query", rollups.Request{Environment: new("e9")}, true},
		{"a list of many", 40, "query", rollups.Request{By: rollups.ByEnvironment}, false},
		{"edges of many", 40, "query", rollups.Request{Subject: rollups.Edges, By: rollups.ByEnvironment}, true},
	} {
		f, batch := newFleet(t, rand.New(rand.NewPCG(1, 1))), spans.New()
		for n := range c.environments + 1 { // the first is the busiest, and ties go to the smaller name
			batch.Add(spans.Span{Trace: spans.TraceID(uint64(1 + n)), ID: spans.ID(1), Name: c.spanName, Kind: ptrace.SpanKindClient, Start: minutesBegin, Service: "shop",
				Attributes: spans.Attributes{"db.system": "postgresql"}, Resource: spans.Attributes{"deployment.environment.name": fmt.Sprint("e", n%c.environments)}})
		}
		if _, err := f.live.sets[0].Append(batch.OTLP(), base); err != nil {
			t.Fatal(err)
		}
		f.inLive[0] = [][]byte{batch.OTLP()}
		f.cutWith(0, nil, 0)
		req := &c.req
		req.From, req.To, req.Step, req.Explain = rollups.Of(minutesBegin), rollups.Of(minutesBegin)+1, 1, true
		got, err := f.querier.Rollups(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		scans := slices.ContainsFunc(got.Plan, func(s traceql.PlanStep) bool { return s.Step == "count" })
		if how := f.differs(t.Context(), req, got, f.traces(nil)); how != "" || scans != c.scans || len(got.Series) > rollups.MaxEnvironments+1 && !scans {
			t.Errorf("%s: %d series, plan %v: %s", c.name, len(got.Series), got.Plan, how)
		}
	}
}
