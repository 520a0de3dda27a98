package compactor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/job"
	"github.com/clewtrace/clew/frontend/ruler/objective"
	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/storeclock"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	unset, failure = ptrace.StatusCodeUnset, ptrace.StatusCodeError

	exampleRules = `
rules:
  - {query: '{ status = error }', retention: 90d}
  - {query: '{}', share: 10%, retention: 30d}
  - {query: '{}', retention: 3d}`
)

// pushMany stores a block with traces of two spans, from number first on. Every twentieth has an error.
func (l *rulesLab) pushMany(first, n int) {
	var spans [][]byte
	for i := first; i < first+n; i++ {
		spans = append(spans, spanOf(i, 1, "get", unset), spanOf(i, 2, "get", map[bool]ptrace.StatusCode{true: failure}[i%20 == 0]))
	}
	l.push(spans...)
}

// sampled returns how many traces of pushMany have an error, and how many others are in a share of 10 %.
func sampled(first, n int) (errs, others int) {
	for i := first; i < first+n; i++ {
		if i%20 == 0 {
			errs++
		} else if retention.Position(new(numbered(i))) < retention.All/10 {
			others++
		}
	}
	return errs, others
}

func (l *rulesLab) rows() (n int) {
	for _, e := range l.blocks(thinned) {
		n += int(e.Rows())
	}
	return n
}

// TestThinning follows a day of traffic through 14 months.
func TestThinning(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, exampleRules, func(c *Config) { c.RollupRetention = 396 * day })
		const hours, each = 6, 100
		for h := range hours {
			l.at(time.Duration(h)*time.Hour + time.Minute)
			l.pushMany(1+h*each, each)
		}
		errs, others := sampled(1, hours*each)
		all, ctx := l.all(), t.Context()
		exact := fmt.Sprint(l.metrics(ctx, thinned, "{} | quantile_over_time(duration, .5, .9) by (resource.service.name)", time.Hour).Series)
		for _, step := range []struct {
			at           time.Duration
			spans, count int
		}{
			{3 * day, 2 * hours * each, 2 * hours * each},
			{5 * day, 2 * (errs + others), 2 * (errs + 10*others)},
			{32 * day, 2 * errs, 2 * errs},
			{92 * day, 0, 0},
			{395 * day, 0, 0},
		} {
			l.at(step.at)
			l.checkAllRollups(all)
			if a := l.metrics(ctx, thinned, "{} | quantile_over_time(duration, .5, .9) by (resource.service.name)", time.Hour); fmt.Sprint(a.Series) != exact || a.Estimated {
				t.Errorf("after %v, the percentiles are %v, want %v: %+v", step.at, a.Series, exact, a.Completeness)
			}
			a := l.metrics(ctx, thinned, "{ duration > 0 } | count_over_time()", time.Hour)
			if l.rows() != step.spans || totalOf(a) != float64(step.count) || a.Estimated != (step.at > 3*day) {
				t.Errorf("after %v: %d spans that count %v, want %d and %d: %+v", step.at, l.rows(), totalOf(a), step.spans, step.count, a.Completeness)
			}
			checkCountsAtAnyTimes(l, 2*hours*each, step.at > 3*day)
			if step.at == 5*day {
				checkEstimates(l, errs, others)
			}
		}
		// The errors were rewritten when the first rule ended, and the end of the sample rewrote nothing.
		if got := l.metric("thinning_rewritten_spans_total"); got != float64(2*(errs+others)) || l.metric("thinned_spans_total") != 2*hours*each {
			t.Errorf("%v spans were rewritten, want %d; %v were removed", got, 2*(errs+others), l.metric("thinned_spans_total"))
		}
		if n := len(l.blocks(thinned)); n != 3 {
			t.Errorf("%d blocks of rollups, want one for each rule", n)
		}
		if l.at(398 * day); len(l.blocks(thinned)) > 0 {
			t.Error("the rollups have not expired")
		}
	})
}

// checkCountsAtAnyTimes counts the spans of the first hours in a range whose ends are not whole minutes. Only steps
// that divide a minute of removed spans make that an estimate.
func checkCountsAtAnyTimes(l *rulesLab, spans float64, removed bool) {
	query, _ := traceql.Parse("{} | count_over_time()")
	start := uint64(l.began.Add(10 * time.Second).UnixNano())
	for _, step := range []time.Duration{0, 45 * time.Second} {
		req := &traceql.MetricsRequest{Query: query, Start: start, End: start + uint64(7*time.Hour), Step: uint64(step), Instant: step == 0}
		a, err := l.q.QueryMetrics(l.t.Context(), thinned, req)
		if err != nil {
			l.t.Fatal(err)
		}
		if totalOf(a) != spans || a.Estimated != (removed && !req.Instant) {
			l.t.Errorf("after %v, in steps of %v: %v spans, want %v: %+v", time.Since(l.began), step, totalOf(a), spans, a.Completeness)
		}
	}
}

// checkEstimates checks each kind of answer on traces that the example rules have thinned once.
func checkEstimates(l *rulesLab, errs, others int) {
	t, ctx := l.t, l.t.Context()
	if n := len(l.blocks(thinned)); n != 3 {
		t.Errorf("%d blocks, want one for each weight and one of rollups", n)
	}
	s, _ := l.manifests.Read(ctx, thinned, 0)
	usage, err := retention.Usage(ctx, l.store, thinned, s)
	if err != nil || len(usage) != 4 || usage[0].Traces != uint64(errs) || usage[1].Traces != uint64(others) || usage[2].Bytes != 0 || usage[3].Kind != retention.KindRollups {
		t.Errorf("usage %+v, %v: want %d and %d traces", usage, err, errs, others)
	}
	traces, seconds := float64(errs+10*others), 0.0
	for i := 1; i <= 600; i++ {
		if e, o := sampled(i, 1); e+o > 0 {
			seconds += float64((e+10*o)*i) / 1000
		}
	}
	for query, want := range map[string]float64{
		"{ nestedSetParent < 0 } | count_over_time()":                                         traces,
		"{} > {} | count_over_time() with (extrapolate=true)":                                 traces,
		"{ nestedSetParent < 0 } | histogram_over_time(duration)":                             traces,
		"{ nestedSetParent < 0 } | sum_over_time(duration)":                                   seconds,
		`{ resource.service.name = "service1" && duration = 20ms } | max_over_time(duration)`: 0.02,
	} {
		if a := l.metrics(ctx, thinned, query, day); totalOf(a) < want-1e-9 || totalOf(a) > want+1e-9 || !a.Estimated {
			t.Errorf("%s: %v, want %v: %+v", query, totalOf(a), want, a.Completeness)
		}
	}
	median := l.metrics(ctx, thinned, "{ duration > 0 } | quantile_over_time(duration, .5)", day)
	if got := totalOf(median); got < 0.25 || got > 0.35 {
		t.Errorf("the median is %v, want about 0.3", got)
	}
	compared := l.metrics(ctx, thinned, "{} | compare({ status = error })", day)
	compared.Series = slices.DeleteFunc(compared.Series, func(s traceql.Series) bool {
		return !strings.Contains(fmt.Sprint(s.Labels), "service1") || strings.Contains(fmt.Sprint(s.Labels), "root")
	})
	if totalOf(compared) != traces {
		t.Errorf("compare() counts %v, want %v", compared.Series, traces)
	}
	for text, want := range map[string]float64{"{} | count_over_time()": 1200, "{ duration > 0 } | count_over_time()": 2 * traces} {
		query, _ := traceql.Parse(text)
		for n := range uint32(3) {
			a, err := l.q.QueryMetrics(ctx, thinned, &traceql.MetricsRequest{Query: query, Start: uint64(l.began.UnixNano()), End: uint64(l.began.Add(day).UnixNano()),
				Step: uint64(time.Hour), Shard: storage.Shard{N: n, Of: 3}})
			if err != nil {
				t.Fatal(err)
			}
			want -= totalOf(a)
		}
		if want != 0 {
			t.Errorf("%s: the shards lack %v spans", text, want)
		}
	}
	query, _ := traceql.Parse("{ nestedSetParent < 0 } | select(span:weight)")
	found, err := l.q.SearchTraceQL(ctx, thinned, &traceql.SearchRequest{Query: query, Limit: 1000, SpansPerSpanset: 1})
	if err != nil || !found.Estimated {
		t.Fatal(err, found)
	}
	for _, m := range found.Traces {
		for _, a := range m.Spansets[0].Spans[0].Attributes {
			traces -= a.Value.F
		}
	}
	if traces != 0 {
		t.Errorf("the weights of a search lack %v traces", traces)
	}
}

// finished returns a copy of the result of spanOf that ends later.
func finished(b []byte) []byte {
	td, _ := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(b) // spanOf has marshalled it
	s := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
	s.SetEndTimestamp(s.EndTimestamp() + 1e9)
	b, _ = new(ptrace.ProtoMarshaler).MarshalTraces(td)
	return b
}

// TestCutTraceCountsRemovedCopies removes the first block of a trace that never ends. It has both copies of one span, and
// one of another.
func TestCutTraceCountsRemovedCopies(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: [{query: '{}', retention: 2d}]", func(c *Config) { c.UpgradeRateBytes = 0 })
		gone, stays := spanOf(1, 1, "gone", unset), spanOf(1, 2, "stays", unset)
		l.earlier = true
		l.push(gone, finished(gone), stays)
		l.earlier = false
		l.at(day)
		l.push(finished(stays))
		for n := 2; n <= 9; n++ {
			l.at(time.Duration(n) * day)
			l.push(spanOf(1, n+1, "step", unset))
		}
		l.at(9*day + 12*time.Hour)
		l.expect(map[int]int{1: 9})
		l.checkRollups(&rollups.Request{Subject: rollups.Operations, To: 1 << 25, Step: 1, By: rollups.ByAll}, l.all())
	})
}

// TestRulesJudgeMergedSpans has copies in two blocks that are not merged, or in one of 0.6.0 that is not rewritten.
func TestRulesJudgeMergedSpans(t *testing.T) {
	for _, earlier := range []bool{false, true} {
		testwait.Bubble(t, func(t *testing.T) {
			l := newRulesLab(t, 1, `
rules:
  - {query: '{ name = "starting" }', retention: 20d}
  - {query: '{ name = "job" && status = error }', retention: 10d}
  - {query: '{}', retention: 2d}`, func(c *Config) { c.UpgradeRateBytes = 0 })
			l.earlier = earlier
			first := [][]byte{spanOf(1, 1, "starting", unset), spanOf(2, 1, "starting", failure), spanOf(1, 2, "step", unset)}
			last := [][]byte{finished(spanOf(1, 1, "job", unset)), finished(spanOf(2, 1, "job", unset))}
			if earlier {
				l.push(append(first, last...)...)
			} else {
				l.push(first...)
				l.at(day)
				l.push(last...)
			}
			for _, step := range []struct {
				days  time.Duration
				spans map[int]int
			}{{4, map[int]int{1: 0, 2: 1}}, {12, map[int]int{2: 0}}} {
				l.at(step.days * day)
				l.expect(step.spans)
				l.checkAllRollups(l.all())
			}
		})
	}
}

func TestRulesJudgeWholeTraces(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, `
rules:
  - {query: '{ name = "health" }', retention: 2d}
  - {query: '{ status = error }', retention: 20d}
  - {query: '{ name = "short" }', retention: 5d}`, nil)
		l.push(spanOf(1, 1, "short", unset), spanOf(2, 1, "health", failure), spanOf(3, 1, "get", unset), spanOf(4, 1, "short", unset), spanOf(5, 1, "short", unset))
		l.at(day)
		l.push(spanOf(1, 2, "get", failure), spanOf(2, 2, "get", unset), spanOf(4, 2, "get", unset), spanOf(6, 1, "get", unset))
		for _, step := range []struct {
			days  float64
			spans map[int]int
		}{
			{2.5, map[int]int{2: 2}}, // it is as old as its newest span
			{3.5, map[int]int{2: 0}}, // although its second span matches no rule
			{5.5, map[int]int{1: 2, 4: 2, 5: 0}},
			{6.5, map[int]int{1: 2, 3: 1, 4: 0}},
			{14.5, map[int]int{1: 2, 3: 0, 6: 1}},
			{19.5, map[int]int{1: 2, 6: 0}},
		} {
			l.at(time.Duration(step.days * float64(day)))
			l.expect(step.spans)
			l.checkAllRollups(l.all())
		}
	})
}

func TestTraceThatNeverEnds(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: [{query: '{}', retention: 2d}]", nil)
		for k := 1; k <= 12; k++ {
			l.push(spanOf(1, k, "get", unset))
			l.at(time.Duration(k)*day + time.Hour/2)
			l.checkAllRollups(l.all())
		}
		l.expect(map[int]int{1: 9}) // those of two days, and of seven more
	})
}

func TestShorterRulesTakeEffectAfterADay(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: [{query: '{ status = error }', retention: 90d}]", func(c *Config) { c.RetentionRulesDelay = day })
		pending := func(want bool) {
			t.Helper()
			warned := strings.Contains(l.logged.String(), "may delete traces earlier")
			if got := l.metric("retention_rules_pending_timestamp_seconds") > 0; got != want || warned != want || l.c.Status().Tenants[0].RulesPendingUntil.IsZero() == want {
				t.Errorf("after %v: pending %t, want %t: %s", time.Since(l.began), got, want, l.logged.String())
			}
			l.logged.Reset()
		}
		l.push(spanOf(1, 1, "get", unset), spanOf(2, 1, "get", failure), spanOf(3, 1, "put", failure))
		l.at(time.Hour)
		pending(false)
		l.at(15 * day)
		l.expect(map[int]int{1: 0, 2: 1, 3: 1})

		// A mistake that is corrected within the day deletes nothing. Nor does a file that cannot be read.
		for i, text := range []string{"", "rules: [{query: '{ status = eror }', retention: 1d}]", "rules: [{query: '{ status = error }', retention: 90d}]"} {
			l.setRules(text)
			l.at(15*day + time.Duration(i+1)*7*time.Hour)
			if invalid := l.metric("retention_rules_invalid") == 1; invalid != (i == 1) || invalid && !strings.Contains(l.logged.String(), "rule 1: query") {
				t.Errorf("%q: invalid is %t: %s", text, invalid, l.logged.String())
			}
			pending(i < 2)
		}
		l.at(17 * day)
		l.expect(map[int]int{2: 1, 3: 1})

		l.setRules(`rules: [{query: '{ name = "put" }', retention: 90d}]`)
		l.at(18 * day)
		l.start() // a restart neither ends the delay nor begins it again
		l.at(19*day - time.Hour)
		pending(true)
		l.expect(map[int]int{2: 1, 3: 1})
		l.at(19*day + time.Minute)
		pending(false)
		l.expect(map[int]int{2: 0, 3: 1})

		// Without the record of the rules in effect, what they have kept stays until a day after a retention is set.
		if err := l.store.Put(t.Context(), retention.Key(thinned), []byte("{")); err != nil {
			t.Fatal(err)
		}
		l.cfg.RetentionRulesFile = ""
		l.start()
		l.at(20 * day)
		l.at(22 * day)
		setKeys(&l.cfg, "retention")
		l.start()
		l.at(23 * day)
		l.expect(map[int]int{3: 1})
		l.at(25 * day)
		if len(l.blocks(thinned)) > 0 {
			t.Error("the default retention does not apply again")
		}
	})
}

// TestThinningCrashes cuts the power at each disk operation of a thinning. Half of the time the manifest is lost too.
func TestThinningCrashes(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, exampleRules, nil)
		l.pushMany(1, 40)
		l.at(time.Hour)
		l.push(spanOf(1, 3, "get", unset)) // its first spans have to wait
		l.at(3*day + time.Hour/2)
		l.store.Close()
		time.Sleep(time.Hour)
		start, all, stride := l.mem, l.all(), effort.Size(t, 5, 1)
		errs, others := sampled(1, 40)
		for cut, left := 1, 0; left <= 0; cut += stride {
			l.mem, left = start.Crash(l.rng), cut
			var mu sync.Mutex
			store, err := local.Open(&vfs.Faulty{FS: l.mem, Hook: func(op, _ string) (int, error) {
				mu.Lock()
				defer mu.Unlock()
				if !slices.Contains([]string{"Open", "ReadAt", "ReadDir", "Stat", "Close", "Free", "Write"}, op) {
					left--
				}
				if left > 0 {
					return 0, nil
				}
				return 0, errors.New("power cut")
			}}, "store")
			if err == nil {
				l.restart(store)
				l.start()
				l.c.env.Clock = storeclock.New(store, storeclock.Options{Trusted: true})
				_ = l.c.mergeAll(t.Context()) // the power cut makes it fail
			}
			l.restart(openStore(t, l.mem.Crash(l.rng)))
			if cut/stride%2 == 0 {
				if _, err := l.manifests.Rebuild(t.Context(), thinned, true); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second)
			l.start()
			l.checkAllRollups(all)
			thinnedRows := 2*(errs+others) + 3
			if n := l.rows(); n != 81 && n != thinnedRows || left > 0 && n != thinnedRows {
				t.Fatalf("cut %d: %d spans, want 81 or %d", cut, n, thinnedRows)
			}
			l.c.env.Clock = storeclock.New(l.store, storeclock.Options{Trusted: true})
			if err := errors.Join(l.c.sweep(t.Context()), l.work()); err != nil || l.rows() != thinnedRows {
				t.Fatalf("cut %d: %d spans after the restart: %v", cut, l.rows(), err)
			}
			l.checkAllRollups(all)
			if left > 0 {
				t.Logf("a thinning takes %d operations", cut-left)
			}
		}
	})
}

func TestThinningWithDeletionAndUpgrade(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, exampleRules, nil)
		l.pushMany(1, 100)
		kept := 2
		for _, o := sampled(kept, 1); o == 0; _, o = sampled(kept, 1) {
			kept++
		}
		var deleted []trace.ID
		errs, others := sampled(2, 99)
		check := func() {
			t.Helper()
			l.checkAllRollups(slices.DeleteFunc(l.all(), func(tr *trace.Trace) bool { return slices.Contains(deleted, tr.ID) }))
			if got := totalOf(l.metrics(t.Context(), thinned, "{ duration > 0 } | count_over_time()", day)); got != float64(2*(errs+10*others)) {
				t.Errorf("after %v, the estimate is %v, want %d", time.Since(l.began), got, 2*(errs+10*others))
			}
		}
		remove := func(n int) {
			deleted = append(deleted, numbered(n))
			if err := l.commit(thinned, manifest.AddTombstone{ID: job.NewID(time.Now()), Traces: []trace.ID{numbered(n)}}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(4 * day)
		remove(1) // before it is thinned away, so the rollups lose it
		l.at(0)
		check()
		remove(kept)
		others--
		check()
		l.at(5 * day)
		check()

		// A release that knows no thinning has rewritten the manifest.
		for _, e := range l.blocks(thinned) {
			e.Thinning, e.Rules, e.Removed = nil, 0, 0
		}
		l.at(6 * day)
		check()

		rules, err := derived.Compile(derived.Config{OperationPatterns: []string{"/users/{name}"}})
		if err != nil {
			t.Fatal(err)
		}
		l.c.env.Rules = func(tenant.ID) *derived.Rules { return rules }
		before := l.metric("upgraded_blocks_total")
		if l.at(7 * day); l.metric("upgraded_blocks_total") == before {
			t.Error("no block was upgraded")
		}
		check()

		others = 0
		l.at(41 * day)
		check()
	})
}

func TestThinningWithSizeLimit(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, exampleRules, nil)
		l.pushMany(1, 100)
		l.at(2 * day)
		l.pushed = nil
		l.pushMany(101, 100)
		l.at(6 * day)
		l.cfg.RetentionBytes = setting.SizeLimit(inventory.Of(l.blocks(thinned)).Totals().Bytes - 1)
		l.start()
		l.at(7 * day)
		// The first day has gone with its rollups, and the other is whole.
		l.expect(map[int]int{20: 0, 120: 2})
		l.checkAllRollups(l.all())
		if got := l.metric("configured_retention_seconds"); got != (90 * day).Seconds() {
			t.Errorf("the configured retention is %v s", got)
		}
	})
}

func TestThinningBesideADamagedBlock(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, exampleRules, nil)
		l.pushMany(1, 20)
		time.Sleep(day)
		l.pushMany(21, 20)
		if err := l.store.Delete(t.Context(), backend.BlockPrefix(thinned, l.blocks(thinned)[1].ID)+block.IndexObject); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * day)
		if err := l.work(); err == nil || l.rows() != 80 {
			t.Fatalf("%d spans are left after a thinning that could not read a block: %v", l.rows(), err)
		}
		errs, others := sampled(1, 20)
		if l.at(7 * day); l.rows() != 40+2*(errs+others) || len(l.c.damaged()) != 1 {
			t.Errorf("%d spans are left, and %d blocks are damaged", l.rows(), len(l.c.damaged()))
		}
	})
}

// A namespace-restricted user gets from removed spans only what it could see of all spans.
func TestRemovedSpansOfOtherNamespaces(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, "rules: [{query: '{}', retention: 1d}]", nil)
		td, _ := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(spanOf(1, 2, "GET", unset))
		rs := td.ResourceSpans().At(0)
		rs.Resource().Attributes().PutStr("service.namespace", "secret")
		s := rs.ScopeSpans().At(0).Spans().At(0)
		s.SetKind(ptrace.SpanKindClient)
		_ = s.Attributes().FromRaw(map[string]any{"db.system": "postgresql", "db.name": "secret", "http.route": "/secret", "url.template": "/secret"})
		call, _ := new(ptrace.ProtoMarshaler).MarshalTraces(td)
		l.push(spanOf(1, 1, "get", unset), call)
		l.at(2 * day)
		restricted := redact.NewContext(t.Context(), redact.Parse("other"))
		for _, c := range []struct {
			subject rollups.Subject
			by      rollups.Fields
			series  int
			exact   bool
		}{
			{rollups.Operations, rollups.ByAll, 2, true},
			{rollups.Operations, rollups.ByAll | rollups.ByNamespace | rollups.ByOperation, 0, false},
			{rollups.Edges, rollups.ByAll | rollups.ByNamespace, 1, false},
		} {
			req := &rollups.Request{Subject: c.subject, To: 1 << 25, Step: 1 << 25, By: c.by}
			full, err := l.q.Rollups(t.Context(), thinned, req)
			if err != nil || !c.exact && !strings.Contains(fmt.Sprint(full.Series), "secret") {
				t.Fatal(full, err)
			}
			got, err := l.q.Rollups(restricted, thinned, req)
			if err != nil || len(got.Series) != c.series || got.Completeness.Estimated == c.exact || strings.Contains(fmt.Sprint(got), "secret") {
				t.Errorf("%+v: %+v, %v", c, got, err)
			}
		}
	})
}

// Rollups implements objective.Source.
func (l *rulesLab) Rollups(ctx context.Context, req *rollups.Request) ([]rollups.Series, string, error) {
	a, err := l.q.Rollups(ctx, thinned, req)
	if err != nil {
		return nil, "", err
	}
	return a.Series, "", nil
}

// Select implements objective.Source.
func (l *rulesLab) Select(_ context.Context, service string, _ *string, _, _ rollups.Minute, condition string, _ bool) (string, error) {
	return fmt.Sprintf("{ resource.service.name = %q && %s }", service, condition), nil
}

// TraceQL implements objective.Source.
func (l *rulesLab) TraceQL(ctx context.Context, req *traceql.MetricsRequest) ([]traceql.Series, string, error) {
	a, err := l.q.QueryMetrics(ctx, thinned, req)
	if err != nil {
		return nil, "", err
	}
	return a.Series, "", nil
}

func TestObjectivesAfterThinning(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		l := newRulesLab(t, 1, exampleRules, nil)
		l.pushMany(1, 400)
		count := func(ledger *objective.Ledger, threshold time.Duration) objective.Count {
			i, now := &objective.Indicator{Service: "service2", FasterThan: threshold}, rollups.Of(time.Now())
			ledger.Update(t.Context(), l, i, 30*day, now, false, time.Hour)
			if err := ledger.Decide(t.Context(), l, i, func() bool { return true }); err != nil {
				t.Fatal(err)
			}
			c := ledger.Count(now, 30*day)
			c.From = time.Time{}
			return c
		}
		// A threshold that is no bound of a bucket is counted from spans.
		const round, odd = 300 * time.Millisecond, 333 * time.Millisecond
		var earlier objective.Ledger
		l.at(day)
		wantRound, wantOdd := count(new(objective.Ledger), round), count(&earlier, odd)
		l.at(5 * day)
		if gotRound, gotOdd := count(new(objective.Ledger), round), count(&earlier, odd); gotRound != wantRound || gotOdd != wantOdd || wantOdd.Calls != 400 || l.rows() > 200 {
			t.Errorf("%+v and %+v, want %+v and %+v", gotRound, gotOdd, wantRound, wantOdd)
		}
	})
}
