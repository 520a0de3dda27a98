package errorgroups

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/clewtrace/clew/integration/lab"
	"github.com/clewtrace/clew/internal/cluster/querygrpc"
	"github.com/clewtrace/clew/internal/cluster/querygrpc/querygrpctest"
	"github.com/clewtrace/clew/internal/engine/call"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// TestEchoesFromFewBlocks has 30 blocks with the same background of errors. One also has an outage, and one a rare pair.
// A sample that let the outage outweigh the blocks which it leaves out would give the outage three quarters of the echoes.
func TestEchoesFromFewBlocks(t *testing.T) {
	const blocks, background, outage = 30, 40, 1200
	rnd, l := rand.New(rand.NewPCG(testseed.New(t), 0)), fixtureOf(lab.InBucket(t))
	for block := range blocks {
		add := func(n int, root step) {
			for range n {
				l.request(rnd.Uint64(), time.Duration(block)*time.Minute+time.Duration(rnd.Int64N(50e9)), root)
			}
		}
		add(background, in("web", server, "failed", in("web", client, "slow").to("cache")))
		healthy := outage
		switch block {
		case 7:
			add(outage, in("web", server, "failed", in("web", client, "down").to("bank")))
			healthy = 0
		case 19:
			add(3, in("job", server, "rare", in("job", client, "gone").to("disk")))
		}
		add(healthy, in("web", server, "", in("web", client, "").to("bank")))
		l.AddBlock("a", 10_000)
	}
	conn, _ := querygrpctest.Serve(t, l.Querier)
	remote, searched := call.To(querygrpc.NewClient("querier", conn, 1<<30)), 0
	l.via = call.Methods{Runner: call.RunnerFunc(func(ctx context.Context, c call.Call) (any, error) {
		a, err := remote.Run(ctx, c)
		if found, ok := a.(*traceql.SearchAnswer); ok && err == nil {
			searched = max(searched, found.SourcesRead)
		}
		return a, err
	})}
	a := l.find(t.Context(), func(f *finder) { f.Echoes, f.Before, f.drawn = true, 0, 1000 })
	if searched == 0 || searched > blocks/3 || a.Untraced > 0 || a.Spans != 2*(blocks*background+outage+3) {
		t.Errorf("%d blocks were searched for %d spans, and %d groups are untraced", searched, a.Spans, a.Untraced)
	}
	group := func(message string) *Group {
		return a.Groups[slices.IndexFunc(a.Groups, func(g *Group) bool { return g.Message == message })]
	}
	if g := group("rare"); len(g.EchoOf) != 1 || g.EchoOf[0].Count != 3 || g.EchoSample > 0 {
		t.Errorf("the rare pair is not exact: %s", echoes(a))
	}
	g := group("failed")
	for _, o := range g.EchoOf {
		if math.Abs(float64(o.Count)/outage-1) > 0.3 {
			t.Errorf("%s from %d spans, want about %d of each origin", echoes(a), g.EchoSample, outage)
		}
	}
	if len(g.EchoOf) != 2 {
		t.Errorf("%s, want two origins", echoes(a))
	}
}

// TestRareEchoesBeyondFewBlocks has rare groups that are spread over more blocks than a sample has.
func TestRareEchoesBeyondFewBlocks(t *testing.T) {
	const blocks = 30
	rare := map[string][]int{ // the blocks of their errors
		"two": {0, 15}, "three": {1, 11, 21}, "four": {2, 9, 16, 23}, "also four": {3, 10, 17, 24},
		"seven": {4, 8, 12, 18, 22, 26, 29}, "pairs": {5, 5, 13, 13, 19, 19, 27, 27},
	}
	rnd, l := rand.New(rand.NewPCG(testseed.New(t), 0)), fixtureOf(lab.InBucket(t))
	for block := range blocks {
		add := func(root step) {
			l.request(rnd.Uint64(), time.Duration(block)*time.Minute+time.Duration(rnd.Int64N(50e9)), root)
		}
		for range 40 {
			add(in("web", server, "failed", in("web", client, "slow").to("cache")))
		}
		for message, list := range rare {
			for _, b := range list {
				if b == block {
					add(in("job", server, message, in("job", client, "no "+message).to("disk")))
				}
			}
		}
		l.AddBlock("a", 10_000)
	}
	conn, _ := querygrpctest.Serve(t, l.Querier)
	l.via = call.Methods{Runner: call.To(querygrpc.NewClient("querier", conn, 1<<30))}
	a := l.find(t.Context(), func(f *finder) { f.Echoes, f.Before, f.drawn = true, 0, 10 })
	for message, list := range rare {
		g := a.Groups[slices.IndexFunc(a.Groups, func(g *Group) bool { return g.Message == message })]
		if a.Untraced > 0 || len(g.EchoOf) != 1 || g.EchoOf[0].Count != len(list) || len(list) < minTraced && g.EchoSample > 0 {
			t.Errorf("%s from %d spans, with %d untraced groups: %s", message, g.EchoSample, a.Untraced, echoes(a))
		}
	}
}

// TestBlocksCountByTheirChance adds up the errors of many samples, in which the blocks have other names.
func TestBlocksCountByTheirChance(t *testing.T) {
	const samples, count = 2000, 40
	rnd := rand.New(rand.NewPCG(testseed.New(t), 0))
	blocks := make([]errorcount.BlockErrors, count)
	for i := range blocks {
		blocks[i] = errorcount.BlockErrors{Spans: 500 + rnd.IntN(1000), Errors: 10, Share: 0.02 + 0.05*rnd.Float64()}
	}
	blocks[0].Share = 1
	blocks[1].Spans = 1_000_000
	var estimates [count]float64
	for range samples {
		for i := range blocks {
			blocks[i].Name = fmt.Sprint(rnd.Uint64())
		}
		c, read := chooseBlocks(blocks, 100), 0.0
		if _, drawn := c.oneIn[blocks[1].Name]; drawn || c.oneIn[blocks[0].Name] != 1 {
			t.Fatalf("a large block, or the only one of a group, is left to chance: %v", c.oneIn)
		}
		for i, b := range blocks {
			estimates[i] += c.oneIn[b.Name] / samples
			if c.oneIn[b.Name] > 0 {
				read += float64(b.Spans)
			}
		}
		if share := read / (spansOf(blocks) - float64(blocks[1].Spans)); math.Abs(share-1.0/3) > 0.03 {
			t.Fatalf("a sample has a share of %.2f of the spans", share)
		}
	}
	for i, e := range estimates[2:] {
		if math.Abs(e-1) > 0.3 {
			t.Errorf("%+v counts %.2f times on average", blocks[2+i], e)
		}
	}
	if c := chooseBlocks(blocks, 2_000_000); c.oneIn != nil {
		t.Errorf("few spans are sampled: %v", c.oneIn)
	}
}

// TestEchoesOfSplitTracesFromFewBlocks has each cause in the block after that of its echo, which the sample mostly leaves out.
func TestEchoesOfSplitTracesFromFewBlocks(t *testing.T) {
	const blocks, each = 24, 10
	l := fixtureOf(lab.InBucket(t))
	for block := range blocks + 1 {
		for n := range each {
			id := uint64(1 + block*each + n)
			at := l.start.Add(time.Duration(block) * time.Minute)
			if block < blocks {
				l.Next.Join(spans.Span{Trace: spans.TraceID(id), ID: spans.ID(1), Service: "web", Kind: server, Name: "work",
					Start: at, Duration: 2 * time.Minute, Status: spans.ErrorIf(true), Message: "failed"})
			}
			if block > 0 {
				l.Next.Join(spans.Span{Trace: spans.TraceID(id - each), ID: spans.ID(2), Parent: spans.ID(1), Service: "web", Kind: client, Name: "call",
					Start: at, Duration: time.Second, Status: spans.ErrorIf(true), Message: "down"})
			}
		}
		l.AddBlock("a", 10_000)
	}
	a := l.find(t.Context(), func(f *finder) { f.Echoes, f.Before, f.drawn, f.traced = true, 0, 10, 100 })
	if got := echoes(a); got != "failed<down@web 240" || a.Groups[0].EchoSample == 0 {
		t.Errorf("%s from %d spans", got, a.Groups[0].EchoSample)
	}
}
