package querier_test

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/copiestest"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// TestReleasedBlockWithCopies reads a block that 0.6.0 has written, with differing copies and parents in links. No later
// release can write it again.
func TestReleasedBlockWithCopies(t *testing.T) {
	files, rng, blocks := blocktest.ReadFolder(t, "testdata/copies-0.6.0"), rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	m, err := block.ParseMeta(files[block.MetaObject])
	if err != nil {
		t.Fatal(err)
	}
	id, o := blocks.create(rng)
	for name, data := range files {
		o.data[name] = bytes.NewBuffer(data)
	}
	pushed := files["pushed.otlp"]
	if spans := len(copiestest.Merged(t, pushed)); m.Block != id || m.Assembly != 0 || int(m.Rows) <= spans {
		t.Fatalf("the block has %d rows for %d spans: %+v", m.Rows, spans, m)
	}
	blocks.replace(nil, m)
	checkAssembly(t, newQuerier(sets{}, blocks), pushed)
	checkAssembly(t, newQuerier(sets{setOf(t, pushed)}, blocks), pushed)
	blocks.merge(t, rng)
	checkAssembly(t, newQuerier(sets{}, blocks), pushed)
}

// withUncheckedBlocks returns a querier with some blocks of 0.6.0, of which a search may check one for copies. Each
// has two copies of the span of each job.
func withUncheckedBlocks(t *testing.T, recent querier.Recent, earlier, jobs int) *querier.Querier {
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	for b := range earlier {
		var sent []*oSpan
		for n := range jobs {
			started := oSpan{trace: [16]byte{0: byte(b), 1: byte(n >> 8), 2: byte(n), 15: 1}, id: [8]byte{1}, service: "jobs", start: base + uint64(b)}
			ended := started
			started.name, ended.name = "starting", "export"
			ended.end, sent = base+1e9, append(sent, &started, &ended)
		}
		blocks.writeEarlier(t, rng, encode(t, sent))
	}
	cfg := querier.DefaultConfig()
	cfg.MaxReadBytes = 1 << 20 // for the spans of one block
	return querier.New(cfg, recent, blocks, querier.Options{})
}

// TestListsNameUncheckedBlocks has more spans in blocks of 0.6.0 than one list may check for copies.
func TestListsNameUncheckedBlocks(t *testing.T) {
	const earlier = 2
	q := withUncheckedBlocks(t, sets{}, earlier, 130)
	for asked := 1; asked <= earlier; asked++ {
		list, c, err := q.Operations(t.Context(), tenant.Single, "jobs")
		isExact := fmt.Sprint(list) == "[{export 0}]"
		if err != nil || c.Complete() != isExact || isExact != (asked == earlier) {
			t.Errorf("list %d is %v, without %v: %v", asked, list, c.Failed, err)
		}
	}
}

// TestUncheckedBlocksSpareRareValues asks what needs no check of all blocks.
func TestUncheckedBlocksSpareRareValues(t *testing.T) {
	q := withUncheckedBlocks(t, sets{}, 6, 1100)
	for _, query := range []string{`{ span.user = "ann" || span.user = "bob" }`, `{ span.user = "ann" && span.plan = "free" }`} {
		a, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, query), Limit: 10})
		if err != nil || !a.Complete() || len(a.Traces) > 0 {
			t.Errorf("%s finds %+v, %v", query, a, err)
		}
	}
}

// TestScansCheckAllBlocks has more spans in blocks of 0.6.0 than a query may check without scanning them.
func TestScansCheckAllBlocks(t *testing.T) {
	const jobs, earlier = 1100, 3
	q := withUncheckedBlocks(t, sets{}, earlier, jobs)
	for asked := 1; asked <= 2; asked++ {
		req := allMinutes(rollups.Operations)
		req.Explain = true
		a, err := q.Rollups(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		calls := int(a.Series[0].Total().Calls)
		checks := slices.ContainsFunc(a.Plan, func(s traceql.PlanStep) bool { return s.Step == snapshot.OutdatedStep })
		if !a.Completeness.Complete() || calls != earlier*jobs || checks != (asked == 1) {
			t.Errorf("query %d counts %d calls, lacks %v, and checks a block: %t", asked, calls, a.Completeness.Failed, checks)
		}
	}
}

// TestUncheckedBlocksAreNamed has more spans in blocks of 0.6.0 than one search may check for copies.
func TestUncheckedBlocksAreNamed(t *testing.T) {
	const earlier = 3
	q := withUncheckedBlocks(t, sets{}, earlier, 1100)
	for asked := 1; asked <= earlier; asked++ {
		a, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, `{ kind = consumer }`), Limit: 10})
		if err != nil {
			t.Fatal(err)
		}
		if saysSo := len(a.Failed) == 1 && a.Failed[0].Kind == storage.FailureUnfinished; saysSo != (asked < earlier) {
			t.Errorf("search %d lacks %v", asked, a.Failed)
		}
	}
}

// slowIngesters have no spans, and take some time to say so.
type slowIngesters time.Duration

func (d slowIngesters) Recent(context.Context, tenant.ID, uint64) (r storage.Recent, newer uint64) {
	time.Sleep(time.Duration(d))
	return r, 0
}

// TestEnumerationFailsUncheckedBlocks leaves a round no time to check a block. A deletion must try it again, and must
// not match a copy that does not count.
func TestEnumerationFailsUncheckedBlocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := withUncheckedBlocks(t, slowIngesters(time.Second), 1, 5)
		for _, c := range []struct {
			timeout          time.Duration
			searched, traces int
		}{{1100 * time.Millisecond, 0, 0}, {time.Minute, 1, 5}} {
			ctx, cancel := context.WithTimeout(t.Context(), c.timeout)
			found := map[trace.ID]bool{}
			round, err := q.Enumerate(ctx, tenant.Single, parse(t, `{ duration > 0 }`), &search.Enumeration{For: time.Hour,
				Found: func(_ context.Context, ids []trace.ID) error {
					for _, id := range ids {
						found[id] = true
					}
					return nil
				}})
			cancel()
			if err != nil || len(round.Searched) != c.searched || len(round.Failed) != 1-c.searched || round.MissingLive || len(found) != c.traces {
				t.Errorf("within %s a round finds %d traces: %+v, %v", c.timeout, len(found), round, err)
			}
		}
	})
}
