package compactor

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/versions"
)

// TestUpgrade takes four blocks from format 3 to the newest, to other rules, and back.
func TestUpgrade(t *testing.T) {
	l, _ := newMemoryLab(t, 1)
	id := tenant.ID("shop")
	l.format, l.now = 3, l.now.Truncate(time.Hour) // no hour ends, so nothing is merged
	for range 4 {
		l.add(id, 5)
		l.now = l.now.Add(time.Second)
	}
	blocks := func() []*manifest.Entry {
		return slices.SortedFunc(slices.Values(l.blocks(id)), func(a, b *manifest.Entry) int { return int(a.Committed - b.Committed) })
	}
	before := blocks()
	// pass runs the compactor once, and checks the oldest reader of each block and how many it rewrote.
	pass := func(c *Compactor, rewritten int, want ...uint8) {
		t.Helper()
		was := blocks()
		if err := c.mergeAll(t.Context()); err != nil {
			t.Fatal(err)
		}
		var got []uint8
		for i, e := range blocks() {
			if got = append(got, e.MinReader); e.ID != was[i].ID {
				rewritten--
			}
			if e.Committed != before[i].Committed || e.Rows() != before[i].Rows() {
				t.Fatalf("block %d has changed its age or its spans: %+v", i, e)
			}
		}
		if !slices.Equal(got, want) || rewritten != 0 {
			t.Fatalf("readers %v, want %v; %d fewer rewrites than expected", got, want, rewritten)
		}
	}
	writing := func(c *Compactor, format int) *Compactor {
		c.env.Writes = func() versions.Set { return versions.Set{Block: format} }
		return c
	}
	cfg := DefaultConfig()
	pass(writing(l.compactor(cfg), 3), 0, 2, 2, 2, 2)

	cfg.UpgradeRateBytes = 0
	off := l.compactor(cfg)
	if pass(off, 0, 2, 2, 2, 2); off.backlog().Outdated != 4 {
		t.Errorf("%d blocks are reported as outdated, want 4", off.backlog().Outdated)
	}

	cfg.UpgradeRateBytes = setting.Bytes(before[3].Bytes() / 100) // the newest block takes 100 s
	slow := l.compactor(cfg)
	pass(slow, 1, 2, 2, 2, 7)
	l.now = l.now.Add(99*time.Second - cfg.Interval)
	pass(slow, 0, 2, 2, 2, 7)
	l.now = l.now.Add(3 * time.Second)
	pass(slow, 1, 2, 2, 7, 7)

	c := l.compactor(DefaultConfig())
	pass(c, 2, 7, 7, 7, 7)
	pass(c, 0, 7, 7, 7, 7)
	rules, err := derived.Compile(derived.Config{WeightAttribute: "SampleRate"})
	if err != nil {
		t.Fatal(err)
	}
	c.env.Rules = func(tenant.ID) *derived.Rules { return rules }
	pass(c, 4, 7, 7, 7, 7)
	pass(c, 0, 7, 7, 7, 7)

	pass(writing(c, 3), 0, 7, 7, 7, 7) // a process of an earlier release has joined
	pass(writing(c, 6), 0, 7, 7, 7, 7)
	c.env.PinnedFormat = 6
	pass(c, 4, 6, 6, 6, 6)
	pass(writing(c, 5), 0, 6, 6, 6, 6)
	c.env.PinnedFormat = 5
	pass(c, 4, 5, 5, 5, 5)
	pass(writing(c, 4), 0, 5, 5, 5, 5)
	c.env.PinnedFormat = 4
	pass(c, 4, 4, 4, 4, 4)
	pass(c, 0, 4, 4, 4, 4)
	writing(c, 3).env.PinnedFormat = 3
	if pass(c, 4, 2, 2, 2, 2); c.backlog().Outdated != 0 {
		t.Errorf("%d blocks are still reported as outdated", c.backlog().Outdated)
	}
	l.check(nil)
}

// TestRemovedSpansAcrossFormats thins one trace before an upgrade to format 5 and one after it, and goes back. Each
// span must count once throughout, and an answer must say what it cannot know.
func TestRemovedSpansAcrossFormats(t *testing.T) {
	for _, pinned := range []int{0, 5} {
		t.Run(fmt.Sprint("block_format ", pinned), func(t *testing.T) { removeAcrossFormats(t, pinned) })
	}
}

func removeAcrossFormats(t *testing.T, pinned int) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: [{query: '{}', retention: 1h}]", func(c *Config) { c.RollupRetention = 400 * day })
		expect := func(when string, req rollups.Request, want string, formats ...int) {
			t.Helper()
			if req.To = 1 << 25; req.Step == 0 {
				req.Step = uint32(req.To - req.From)
			}
			a, err := l.q.Rollups(t.Context(), thinned, &req)
			if err != nil {
				t.Fatal(err)
			}
			got := ""
			for _, s := range a.Series {
				got += fmt.Sprintf("%s%s=%v ", s.Environment, s.Stage, s.Total().Calls)
			}
			got += fmt.Sprintf("left out %t, estimated %t", !a.Completeness.Complete(), a.Completeness.Estimated)
			if stored := l.formats(); got != want || !slices.Equal(stored, formats) || l.rows() > 0 {
				t.Errorf("%s, %+v: %s in formats %v, want %s in %v", when, req, got, stored, want, formats)
			}
		}
		byEnvironment, inEnv6 := rollups.Request{By: rollups.ByEnvironment}, rollups.Request{Environment: new("Env6")}
		l.writes(4, 0)
		l.push(namedTrace(1, time.Now()))
		l.at(4 * time.Hour)
		l.at(5 * time.Hour)
		l.writes(5, 0)
		later := inEnv6
		later.From = rollups.Of(time.Now())
		l.push(namedTrace(2, time.Now()))
		l.at(9 * time.Hour)
		l.at(10 * time.Hour)
		check := func(when string, formats ...int) {
			t.Helper()
			expect(when, rollups.Request{}, "=8 left out false, estimated false", formats...)
			expect(when, byEnvironment, "=1 <unknown>=4 Env6=3 left out false, estimated false", formats...)
			// This request has the view in which spans are counted for the next one.
			finest := rollups.Request{To: 1 << 25, Step: 1, By: rollups.ByService | rollups.ByKind | rollups.ByStatus | rollups.ByEnvironment, Durations: true}
			if _, err := l.q.Rollups(t.Context(), thinned, &finest); err != nil {
				t.Fatal(err)
			}
			expect(when, inEnv6, "=3 left out true, estimated false", formats...)
			expect(when, inEnv6, "=3 left out true, estimated false", formats...) // not from the cache
			expect(when, later, "=3 left out false, estimated false", formats...)
			expect(when, rollups.Request{By: rollups.ByStage}, "=7 connect=1 left out false, estimated true", formats...)
			expect(when, rollups.Request{By: rollups.ByNoParent}, "=7 =1 left out false, estimated true", formats...)
			expect(when, rollups.Request{Subject: rollups.Edges}, "=6 left out false, estimated true", formats...)
		}
		check("after the upgrade", 4, 5)
		// The name of shop's span is a bare method, so its route might have been a broad one.
		expect("after the upgrade", rollups.Request{By: rollups.ByOperation, Services: []string{"shop"}}, "=2 left out false, estimated true", 4, 5)
		expect("after the upgrade", rollups.Request{By: rollups.ByOperation, Services: []string{"Bank3"}}, "=2 =2 =2 left out false, estimated false", 4, 5)
		l.writes(4, pinned)
		l.at(3 * day)
		check("merged while an older process is there", 5)
		l.writes(4, 4)
		l.at(4 * day)
		expect("converted", byEnvironment, "<unknown>=8 left out false, estimated false", 4)
		expect("converted", inEnv6, "left out true, estimated false", 4)
	})
}

// TestFactsOfRemovedSpans thins a probe in each format, merges the rollups, and goes back to format 5.
func TestFactsOfRemovedSpans(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: [{query: '{}', retention: 1h}]", func(c *Config) { c.RollupRetention = 400 * day })
		type calls map[derived.Facts]float64
		expect := func(when string, operations, edges calls, formats ...int) {
			t.Helper()
			for subject, want := range []calls{operations, edges} {
				a, err := l.q.Rollups(t.Context(), thinned, &rollups.Request{Subject: rollups.Subject(subject), To: 1 << 25, Step: 1 << 25,
					By: rollups.ByFacts | rollups.ByNoParent | rollups.ByOperation, ExactFacts: true})
				if err != nil {
					t.Fatal(err)
				}
				got := calls{}
				for _, s := range a.Series {
					got[s.Facts&^derived.Routed] += s.Total().Calls
				}
				if !maps.Equal(got, want) || a.Completeness.Estimated || !slices.Equal(l.formats(), formats) || l.rows() > 0 {
					t.Errorf("%s: %v, %+v in formats %v, want %v in %v", when, got, a.Completeness, l.formats(), want, formats)
				}
			}
		}
		for n, format := range []int{4, 5, 6, 7} {
			l.writes(format, 0)
			probe := spans.New()
			probe.Add(spans.Span{Trace: spans.TraceID(uint64(format)), ID: spans.ID(1), Name: "GET /healthz", Kind: ptrace.SpanKindServer, Start: time.Now(),
				Service: "shop", Attributes: spans.Attributes{"user_agent.original": "kube-probe/1.30"}})
			l.push(probe.OTLP())
			l.at(time.Duration(5*n+4) * time.Hour)
			l.at(time.Duration(5*n+5) * time.Hour)
		}
		const exact = derived.HealthPath | derived.ProberAgent
		const guessed = derived.HealthPath | derived.Guessed
		const outdated = exact | derived.Outdated
		operations := calls{guessed: 2, outdated: 1, exact: 1}
		edges := calls{derived.Guessed: 2, outdated: 1, exact: 1}
		expect("upgraded", operations, edges, 4, 5, 6, 7)
		l.writes(5, 0)
		l.at(3 * day)
		expect("merged while an older process is there", operations, edges, 7)
		l.writes(6, 6)
		l.at(4 * day)
		expect("converted to 6", calls{guessed: 2, outdated: 2}, calls{derived.Guessed: 2, outdated: 2}, 6)
		l.writes(5, 5)
		l.at(5 * day)
		expect("converted to 5", calls{guessed: 4}, calls{derived.Guessed: 4}, 5)
	})
}

// TestNewDialect follows one row of the table: from version 2 on, a request in Go that ends with "context canceled" is no
// failure. One such span of each push is kept, and retention rules remove the other.
func TestNewDialect(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newDialectLab(t)
		const failed = derived.Failed
		const cancelled = derived.Cancelled
		const outdated = derived.Outdated
		l.knows(1, 1)
		l.pushCancelled(1)
		l.at(4 * time.Hour)
		l.at(5 * time.Hour)
		l.expect("version 1", false, byOutcome{failed: 2})
		l.expectErrors("version 1", 2, false)

		l.knows(2, 2)
		l.expect("before the new count", false, byOutcome{failed | outdated: 2})
		l.expect("before the new count", true, byOutcome{cancelled: 1, failed | outdated: 1})
		l.expectErrors("before the new count", 1, true)
		l.at(6 * time.Hour)
		l.expect("counted again", false, byOutcome{cancelled: 1, failed | outdated: 1})

		l.pushCancelled(2)
		l.at(10 * time.Hour)
		l.at(11 * time.Hour)
		l.knows(1, 2)
		before := l.blocks(thinned)
		l.at(12 * time.Hour)
		if !slices.EqualFunc(l.blocks(thinned), before, func(a, b *manifest.Entry) bool { return a.ID == b.ID }) {
			t.Error("blocks were counted again while a process knows their version")
		}
		l.expect("an older process has joined", false, byOutcome{cancelled | outdated: 3, failed: 1})
		l.knows(1, 1)
		l.at(13 * time.Hour)
		l.expect("rolled back", false, byOutcome{cancelled | outdated: 1, failed: 3})

		l.at(3 * day) // the rollups of the removed spans are added up under version 1
		l.knows(2, 2)
		l.at(3*day + time.Hour)
		l.expect("upgraded again", false, byOutcome{cancelled: 3, failed | outdated: 1})
		l.expectErrors("upgraded again", 1, true)
		for _, e := range l.blocks(thinned) {
			if e.MinReader != 7 {
				t.Errorf("a block has the format %d", e.MinReader)
			}
		}

		l.cluster.Block = 6 // as for 0.5.0, to which all four are errors
		l.expect("0.5.0 has joined", false, byOutcome{0: 4})
		l.expectErrors("0.5.0 has joined", 4, true)
		l.c.env.PinnedFormat = 6
		l.at(4 * day)
		l.expect("converted", false, byOutcome{0: 4})
		l.expectErrors("converted", 4, false)
	})
}

// TestNewDialectThatRenames follows a row by which the spans named GET have their route in an attribute of their library,
// from version 2 on. Retention rules remove one such span of the service shop, and all spans of the service bank.
func TestNewDialectThatRenames(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newDialectLab(t)
		l.knows(1, 1)
		batch := spans.New()
		for i, s := range []spans.Span{
			{Service: "shop", Name: "GET", Attributes: spans.Attributes{"router.path": "/cart", "kept": true}},
			{Service: "shop", Name: "GET", Attributes: spans.Attributes{"router.path": "/cart"}},
			{Service: "bank", Name: "POST", Attributes: spans.Attributes{"router.path": "/pay"}},
		} {
			s.Trace = spans.TraceID(uint64(1 + i))
			s.ID = spans.ID(1)
			s.Kind = ptrace.SpanKindServer
			s.Start = time.Now()
			batch.Add(s)
		}
		l.push(batch.OTLP())
		l.at(4 * time.Hour)
		l.at(5 * time.Hour)
		l.expectOperations("version 1", "shop", byOperation{"GET": 2}, false)

		l.knows(2, 2)
		for _, when := range []string{"before the new count", "counted again"} {
			l.expectOperations(when, "shop", byOperation{"GET /cart": 1, "GET": 1}, true)
			l.expectOperations(when, "bank", byOperation{"POST": 1}, false) // the row cannot apply to this name
			l.at(6 * time.Hour)
		}
		for _, e := range l.blocks(thinned) {
			if e.MinReader != 7 || !e.RollupsOnly() && e.Dialects != 2 {
				t.Errorf("a block has the format %d and the dialects %d", e.MinReader, e.Dialects)
			}
		}
		l.knows(1, 2)
		l.expectOperations("an older process has joined", "shop", byOperation{"GET": 2}, false)
	})
}

type byOperation map[string]float64

func (l *dialectLab) expectOperations(when, service string, want byOperation, estimated bool) {
	l.t.Helper()
	req := &rollups.Request{To: 1 << 25, Step: 1 << 25, By: rollups.ByOperation, Services: []string{service}}
	a, err := l.q.Rollups(l.t.Context(), thinned, req)
	if err != nil {
		l.t.Fatal(err)
	}
	got := byOperation{}
	for _, s := range a.Series {
		got[s.Operation] += s.Total().Calls
	}
	if !maps.Equal(got, want) || !a.Completeness.Complete() || a.Completeness.Estimated != estimated {
		l.t.Errorf("%s: %s has %v and %+v, want %v, estimated %t", when, service, got, a.Completeness, want, estimated)
	}
}

// dialectLab is a cluster whose compactor, querier and writers count by the same versions.
type dialectLab struct {
	*rulesLab
	cluster versions.Set
}

type byOutcome map[derived.Facts]float64

func newDialectLab(t *testing.T) *dialectLab {
	const rules = `rules: [{query: '{ name = "kept" || span.kept }', retention: 9d}, {query: '{}', retention: 1h}]`
	l := &dialectLab{rulesLab: newRulesLab(t, 1, rules, func(c *Config) { c.RollupRetention = 400 * day }), cluster: versions.Newest()}
	l.c.env.Writes = func() versions.Set { return l.cluster }
	source, err := limits.New(limits.DefaultConfig(), limits.Options{Store: new(backendtest.Memory)})
	if err != nil {
		t.Fatal(err)
	}
	l.c.env.Rules = source.Derived
	cfg := querier.DefaultConfig()
	cfg.MaxMetricsRange = math.MaxInt64
	l.q = querier.New(cfg, noLiveSpans{}, blocklist.New(l.store, l.manifests, blocklist.Options{}), querier.Options{Limits: source})
	return l
}

// knows sets the newest version of the table that all processes know, and that any does.
func (l *dialectLab) knows(all, some int) {
	l.cluster.Dialects = all
	l.counted = l.c.env.Rules(thinned)
	l.c.env.NewestDialects = func() int { return some }
}

func (l *dialectLab) pushCancelled(n uint64) {
	batch := spans.New()
	for i, name := range []string{"kept", "removed"} {
		s := batch.Add(spans.Span{Trace: spans.TraceID(2*n + uint64(i)), ID: spans.ID(1), Name: name, Kind: ptrace.SpanKindServer, Start: time.Now(),
			Service: "shop", Resource: spans.Attributes{"telemetry.sdk.language": "go"}})
		s.Status().SetCode(ptrace.StatusCodeError)
		s.Status().SetMessage("context canceled")
	}
	l.push(batch.OTLP())
}

func (l *dialectLab) ask(req rollups.Request) *rollups.Answer {
	req.To = 1 << 25
	req.Step = 1 << 25
	req.HTTPErrors = true
	a, err := l.q.Rollups(l.t.Context(), thinned, &req)
	if err != nil {
		l.t.Fatal(err)
	}
	return a
}

func (l *dialectLab) expect(when string, exact bool, want byOutcome) {
	l.t.Helper()
	got := byOutcome{}
	for _, s := range l.ask(rollups.Request{By: rollups.ByFacts, ExactFacts: exact}).Series {
		got[s.Facts] += s.Total().Calls
	}
	if !maps.Equal(got, want) {
		l.t.Errorf("%s, exact %t: calls by facts are %x, want %x", when, exact, got, want)
	}
}

// expectErrors checks an answer that has no facts, and so cannot mark any.
func (l *dialectLab) expectErrors(when string, want float64, estimated bool) {
	l.t.Helper()
	a := l.ask(rollups.Request{})
	if len(a.Series) != 1 || a.Series[0].Total().Errors != want || a.Completeness.Estimated != estimated {
		l.t.Errorf("%s: %+v, want %v errors, estimated %t", when, a, want, estimated)
	}
}

// writes sets the format that the cluster writes, and storage.block_format.
func (l *rulesLab) writes(format, pinned int) {
	l.format = format
	l.c.env.PinnedFormat = pinned
	l.c.env.Writes = func() versions.Set { return versions.Set{RPC: 1, Log: 1, Block: format} }
}

// formats returns the sorted formats of the blocks.
func (l *rulesLab) formats() (list []int) {
	for _, e := range l.blocks(thinned) {
		list = append(list, int(e.MinReader))
	}
	slices.Sort(list)
	return list
}
