package querier_test

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/snapshot"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/block/blocktest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/copiestest"
	"github.com/clewtrace/clew/storage/tenant"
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

// withUncheckedBlocks returns a querier with some blocks of 0.6.0, of which a query may check one for copies. Each
// has two copies of the span of each job.
func withUncheckedBlocks(t *testing.T, earlier, jobs int) *querier.Querier {
	rng, blocks := rand.New(rand.NewPCG(1, 1)), newMemoryBlocks(nil)
	for b := range earlier {
		var sent []*oSpan
		for n := range jobs {
			started := oSpan{trace: [16]byte{0: byte(b), 1: byte(n >> 8), 2: byte(n), 15: 1}, id: [8]byte{1}, service: "jobs", start: base + uint64(b)}
			ended := started
			ended.end, sent = base+1e9, append(sent, &started, &ended)
		}
		blocks.writeEarlier(t, rng, encode(t, sent))
	}
	cfg := querier.DefaultConfig()
	cfg.MaxReadBytes = 1 << 20 // for the spans of one block
	return querier.New(cfg, sets{}, blocks, querier.Options{})
}

// TestUncheckedBlocksSpareListsAndRareValues asks what needs no check of all blocks.
func TestUncheckedBlocksSpareListsAndRareValues(t *testing.T) {
	q := withUncheckedBlocks(t, 6, 1100)
	if list, c, err := q.Operations(t.Context(), tenant.Single, "jobs"); err != nil || !c.Complete() || len(list) != 1 {
		t.Errorf("the operations are %v, without %v: %v", list, c.Failed, err)
	}
	for _, query := range []string{`{ span.user = "ann" || span.user = "bob" }`, `{ span.user = "ann" && span.plan = "free" }`} {
		a, err := q.SearchTraceQL(t.Context(), tenant.Single, &traceql.SearchRequest{Query: parse(t, query), Limit: 10})
		if err != nil || !a.Complete() || len(a.Traces) > 0 {
			t.Errorf("%s finds %+v, %v", query, a, err)
		}
	}
}

// TestUncheckedBlocksAreNamed has more spans in blocks of 0.6.0 than one query may check for copies.
func TestUncheckedBlocksAreNamed(t *testing.T) {
	const jobs, earlier = 1100, 3
	q := withUncheckedBlocks(t, earlier, jobs)
	for asked := 1; asked <= earlier+1; asked++ {
		req := allMinutes(rollups.Operations)
		req.Explain = true
		a, err := q.Rollups(t.Context(), tenant.Single, req)
		if err != nil {
			t.Fatal(err)
		}
		calls, failed := int(a.Series[0].Total().Calls), a.Completeness.Failed
		checks := slices.ContainsFunc(a.Plan, func(s traceql.PlanStep) bool { return s.Step == snapshot.OutdatedStep })
		saysSo := len(failed) == 1 && failed[0].Kind == storage.FailureUnfinished
		if saysSo != (asked < earlier) || saysSo == (calls == earlier*jobs) || checks != (asked <= earlier) {
			t.Errorf("query %d counts %d calls, lacks %v, and checks a block: %t", asked, calls, failed, checks)
		}
	}
}
