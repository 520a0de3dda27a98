package rollups_test

import (
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// layer is a CLIENT span for a database. Without a scope it is an INTERNAL span.
type layer struct {
	scope, name, system, host, statement string
	start, duration                      time.Duration
	failed                               bool
	below                                []layer
}

func mapper(statement string, below ...layer) layer {
	return layer{scope: "mapper", system: "postgres", statement: statement, duration: time.Second, below: below}
}

func driver(statement string) layer {
	return layer{scope: "driver", system: "postgresql", host: "db", statement: statement, duration: time.Millisecond}
}

func (l layer) failing() layer { l.failed = true; return l }

func (l layer) later() layer { l.start += 10 * time.Millisecond; return l }

func (l layer) on(host string) layer { l.host = host; return l }

// tally has the calls and the failures of each node.
type tally map[string][2]int

func TestMappers(t *testing.T) {
	connect := driver("")
	connect.name = "pg-pool.connect"
	first, next := driver("a"), driver("b")
	first.duration = 2300 * time.Microsecond
	next.scope, next.start, next.duration = "other driver", 2*time.Millisecond, 900*time.Microsecond
	for name, c := range map[string]struct {
		spans []layer
		want  tally
	}{
		"above the driver":            {[]layer{mapper("a", connect, driver("a"))}, tally{"db": {1, 0}}},
		"with the same host":          {[]layer{mapper("a", driver("a")).on("db")}, tally{"db": {1, 0}}},
		"with a span between":         {[]layer{mapper("a", layer{below: []layer{driver("a")}})}, tally{"db": {1, 0}}},
		"in two layers":               {[]layer{mapper("find", mapper("a", driver("a")))}, tally{"db": {1, 0}}},
		"above a transaction":         {[]layer{mapper("", driver("BEGIN"), driver("a").failing(), driver("ROLLBACK").later()).failing()}, tally{"db": {3, 1}}},
		"above a batch":               {[]layer{mapper("", driver("a"), driver("a").later())}, tally{"db": {2, 0}}},
		"above a retry":               {[]layer{mapper("a", driver("a").failing(), driver("a").later())}, tally{"db": {1, 0}}},
		"failing by itself":           {[]layer{mapper("a", driver("a")).failing()}, tally{"db": {1, 0}}},
		"beside the driver":           {[]layer{mapper("a"), driver("a").later()}, tally{"db": {1, 0}}},
		"beside another server's":     {[]layer{mapper("a").on("other"), driver("a").later()}, tally{"db": {1, 0}, "other": {1, 0}}},
		"with its host respelled":     {[]layer{mapper("a").on("DB:5432"), driver("a").later()}, tally{"db": {1, 0}}},
		"two drivers in turn":         {[]layer{first, next}, tally{"db": {2, 0}}},
		"alone":                       {[]layer{mapper("a", mapper("a"))}, tally{"postgres": {1, 0}}},
		"loading a relation":          {[]layer{mapper("a", mapper("b"))}, tally{"postgres": {2, 0}}},
		"on the local host":           {[]layer{driver("BEGIN").on("localhost"), mapper("a").on("localhost").later()}, tally{"postgresql": {2, 0}}},
		"without a connection":        {[]layer{mapper("a", connect.failing()).failing()}, tally{}},
		"above the driver, beside it": {[]layer{mapper("a", driver("a").failing()).failing(), driver("ROLLBACK").later()}, tally{"db": {2, 1}}},
		"beside a transaction":        {[]layer{mapper("").failing(), driver("a").failing(), driver("ROLLBACK").later()}, tally{"db": {2, 1}}},
	} {
		t.Run(name, func(t *testing.T) { checkLayers(t, c.spans, c.want) })
	}
}

// Mongoose's spans are beside the driver's, and JavaScript's SDK cuts their starts to milliseconds.
func TestMapperBesideDriverWithCoarseClock(t *testing.T) {
	const queries = 1000
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	pause := func() time.Duration { return time.Duration(1 + rng.Int64N(700_000)) }
	var layers []layer
	var now time.Duration
	for range queries {
		outer, inner := mapper(""), driver("a")
		before := pause()
		outer.start, inner.start = now.Truncate(time.Millisecond), (now + before).Truncate(time.Millisecond)
		inner.duration = pause()
		outer.duration = before + inner.duration + pause()
		now += outer.duration + pause()
		layers = append(layers, outer, inner)
	}
	checkLayers(t, layers, tally{"db": {queries, 0}})
}

func addLayers(b *spans.Batch, parent uint64, layers []layer) {
	for _, l := range layers {
		id := uint64(1 + b.SpanCount())
		s := spans.Span{Trace: spans.TraceID(1), ID: spans.ID(id), Parent: spans.ID(parent), Service: "shop", Scope: l.scope, Name: l.name,
			Start: time.Unix(1_700_000_000, 0).Add(l.start), Duration: l.duration, Status: spans.ErrorIf(l.failed)}
		if l.scope != "" {
			s.Kind = ptrace.SpanKindClient
			s.Attributes = spans.Attributes{"db.system.name": l.system, "server.address": l.host, "db.query.text": l.statement}
		}
		b.Add(s)
		addLayers(b, id, l.below)
	}
}

// checkLayers compares both the edges and the calls that the summaries of blocks sample.
func checkLayers(t *testing.T, layers []layer, want tally) {
	t.Helper()
	b := spans.New()
	addLayers(b, 0, []layer{{below: layers}})
	set := columns.New("live", columns.DefaultOptions())
	if _, err := set.Append(b.OTLP(), 1_700_000_000e9); err != nil {
		t.Fatal(err)
	}
	ctx := derivedtest.Context(t)
	batches, err := set.Parts()[0].(storage.Scanner).Batches(ctx)
	if err != nil {
		t.Fatal(err)
	}
	table := rollups.NewTable(rollups.Finest)
	if err := rollups.CountEdges(ctx, batches[0], func(int) *rollups.Table { return table }); err != nil {
		t.Fatal(err)
	}
	edges, sampled := tally{}, tally{}
	for _, s := range table.Series() {
		sum := edges[s.Server.Name]
		edges[s.Server.Name] = [2]int{sum[0] + int(s.Total().Calls), sum[1] + int(s.Total().Errors)}
	}
	err = rollups.EachStoreCall(ctx, batches[0], func(call *rollups.StoreCall) {
		sum := sampled[call.To.Name]
		sum[0]++
		if call.Failed {
			sum[1]++
		}
		sampled[call.To.Name] = sum
	})
	if err != nil || !maps.Equal(edges, want) || !maps.Equal(sampled, want) {
		t.Errorf("the edges have %v and the sample %v, want %v: %v", edges, sampled, want, err)
	}
}
