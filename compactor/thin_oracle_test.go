package compactor

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/compactor/inventory"
	"github.com/clewtrace/clew/compactor/plan"
	"github.com/clewtrace/clew/compactor/thin"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/copiestest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
)

// oracleTrace is what the oracle knows of a trace.
type oracleTrace struct {
	id    trace.ID
	sent  [][]byte
	spans []ptrace.Span // with their copies merged
	last  time.Time     // when it was last pushed
}

func (t *oracleTrace) has(f func(ptrace.Span) bool) bool {
	return slices.ContainsFunc(t.spans, f)
}

func (t *oracleTrace) hasKind(k ptrace.SpanKind) bool {
	return t.has(func(s ptrace.Span) bool { return s.Kind() == k })
}

// oracleRule is a rule with a query in two forms.
type oracleRule struct {
	query   string
	matches func(*oracleTrace) bool
	keep    time.Duration
	percent int
}

var oracleQueries = []oracleRule{
	{query: `{ status = error && name = "put" }`, matches: func(t *oracleTrace) bool {
		return t.has(func(s ptrace.Span) bool { return s.Status().Code() == ptrace.StatusCodeError && s.Name() == "put" })
	}},
	{query: `{ kind = internal } && { kind = server }`, matches: func(t *oracleTrace) bool {
		return t.hasKind(ptrace.SpanKindInternal) && t.hasKind(ptrace.SpanKindServer)
	}},
	{query: `{} | count() < 3`, matches: func(t *oracleTrace) bool { return len(t.spans) < 3 }},
	{query: `{} | count() > 7`, matches: func(t *oracleTrace) bool { return len(t.spans) > 7 }},
}

// oracle pushes random spans to two tenants, of which only one has rules.
type oracle struct {
	*rulesLab
	rules   []oracleRule
	traces  map[trace.ID]*oracleTrace
	waves   []time.Time
	waiting map[int][][]byte // spans, by the hour in which they arrive
	counts  map[string]int
}

// oracleRetention is the retention of traces that match no rule.
const oracleRetention = 4 * day

func newOracle(t *testing.T, seed uint64, counts map[string]int) *oracle {
	o, rng := &oracle{traces: map[trace.ID]*oracleTrace{}, waiting: map[int][][]byte{}, counts: counts}, rand.New(rand.NewPCG(seed, 1))
	text := "tenants:\n  a:\n"
	add := func(r oracleRule, percent int) {
		r.keep, r.percent = []time.Duration{day, 2 * day, 50 * time.Hour, 12 * day, 12 * day, 25 * day}[rng.IntN(6)], percent
		o.rules, text = append(o.rules, r), text+fmt.Sprintf("    - {query: '%s', retention: %v, share: %d%%}\n", r.query, r.keep, percent)
	}
	for _, n := range rng.Perm(len(oracleQueries))[:1+rng.IntN(3)] {
		add(oracleQueries[n], []int{100, 100, 50, 30}[rng.IntN(4)])
	}
	for _, percent := range []int{20, 70, 100} {
		if rng.IntN(2) == 0 {
			add(oracleRule{query: "{}", matches: func(*oracleTrace) bool { return true }}, percent)
		}
	}
	t.Log(text)
	o.rulesLab = newRulesLab(t, seed, text, func(c *Config) {
		c.Retention, c.TenantRetention = 0, map[string]time.Duration{"a": oracleRetention}
		c.RollupRetention = 400 * day
	})
	return o
}

// wave makes some traces. Their spans arrive within 20 hours, some of them twice or in differing copies.
func (o *oracle) wave(hour int) {
	o.waves = append(o.waves, time.Now())
	spans := rollupstest.RandomSpans(o.rng, time.Now(), 10+o.rng.IntN(20))
	if slices.ContainsFunc(spans, func(b []byte) bool { return o.traces[decodeSpan(b).id] != nil }) {
		return // an earlier trace has that ID
	}
	usual := 0
	for _, b := range rollupstest.WithCopies(o.rng, spans, 0, o.rng.IntN(2)*len(spans)) {
		if o.rng.IntN(10) == 0 {
			usual = o.rng.IntN(3)
		}
		for range []int{1, 1, 1, 1, 1, 2}[o.rng.IntN(6)] {
			delay := []int{usual, usual, usual, usual, usual, usual, 1, 20}[o.rng.IntN(8)]
			o.waiting[hour+delay] = append(o.waiting[hour+delay], b)
		}
	}
}

type decodedSpan struct {
	ptrace.Span
	id trace.ID
}

func decodeSpan(b []byte) decodedSpan {
	td, _ := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(b) // RandomSpans has marshalled it
	s := td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0)
	return decodedSpan{s, trace.ID(s.TraceID())}
}

// arrive pushes the spans of an hour, in one or two blocks, of which some are outdated.
func (o *oracle) arrive(hour int) {
	spans := o.waiting[hour]
	for some := range slices.Chunk(spans, 1+len(spans)/2+o.rng.IntN(1+len(spans))) {
		o.counted = []*derived.Rules{nil, nil, nil, otherRules(), otherRules()}[o.rng.IntN(5)]
		o.push(some...)
		o.addRequests("b", some...)
	}
	for _, b := range spans {
		s := decodeSpan(b)
		if o.traces[s.id] == nil {
			o.traces[s.id] = &oracleTrace{id: s.id}
		}
		t := o.traces[s.id]
		t.sent, t.spans, t.last = append(t.sent, b), nil, time.Now()
		for _, merged := range copiestest.Merged(o.t, t.sent...) {
			t.spans = append(t.spans, decodeSpan(merged).Span)
		}
	}
}

// weight returns how often a trace counts at an age, or 0 if it is gone.
func (o *oracle) weight(t *oracleTrace, age time.Duration) uint32 {
	share := uint32(0)
	for percent := range 100 {
		keep := oracleRetention
		if n := slices.IndexFunc(o.rules, func(r oracleRule) bool { return percent < r.percent && r.matches(t) }); n >= 0 {
			keep = o.rules[n].keep
		}
		if keep > age {
			share += retention.All / 100
		}
	}
	if position := retention.Position(&t.id); position < share {
		return retention.Weight(position, share)
	}
	return 0
}

// saysEnvironmentsAreFolded reports whether an answer admits that it is not exact, and that is because the traces have
// more environments than the rollups of removed spans keep.
func (o *oracle) saysEnvironmentsAreFolded(req *rollups.Request, all rollupstest.Traces) bool {
	listed, _ := all.Rollups(o.t.Context(), thinned, &rollups.Request{To: 1 << 25, Step: 1 << 25, By: rollups.ByEnvironment})
	got, err := o.q.Rollups(o.t.Context(), thinned, req)
	return err == nil && len(listed.Series) > rollups.MaxEnvironments && (!got.Completeness.Complete() || got.Completeness.Estimated)
}

// verify compares everything with brute force. idle says that the compactor has done all that is due.
func (o *oracle) verify(idle bool) {
	t, ctx, all := o.t, o.t.Context(), o.all()
	o.checkAllRollups(all)
	for range 2 {
		req := rollupstest.RandomRequest(o.rng, o.waves[o.rng.IntN(len(o.waves))])
		req.Attributes = nil
		if req.View().Needs()&rollups.ByEnvironment != 0 && o.saysEnvironmentsAreFolded(req, all) {
			continue
		}
		o.checkRollups(req, all)
	}
	query := []string{"{} | rate() by (resource.service.name, kind)", `{ name != "get" } | quantile_over_time(duration, .5, .99) by (span:operation)`,
		"{ kind = server } | histogram_over_time(duration) with (extrapolate=true)"}[o.rng.IntN(3)]
	step := []time.Duration{time.Hour, 7 * time.Minute}[o.rng.IntN(2)]
	if got, want := o.metrics(ctx, thinned, query, step), o.metrics(ctx, "b", query, step); fmt.Sprint(got.Series) != fmt.Sprint(want.Series) && !got.Estimated {
		t.Fatalf("%s:\n%v\nwant\n%v", query, got.Series, want.Series)
	} else if !got.Estimated { // the spans with an invalid status or service name make it an estimate
		o.counts["exact TraceQL"]++
	}

	ids := slices.Collect(maps.Keys(o.traces))
	certain, removed, spans, errs := idle, false, 0.0, 0.0
	for n, found := range o.spansOf(ids...) {
		tr := o.traces[ids[n]]
		age := time.Since(tr.last)
		// Ages count from the end of an hour. Merges of small blocks add at most a day to the longer rules.
		late := time.Hour
		if age > 10*day {
			late += day
		}
		most, least := o.weight(tr, age), o.weight(tr, age-late)
		switch {
		case found != 0 && found != len(tr.spans):
			t.Fatalf("after %v, trace %s has %d of %d spans", age, tr.id, found, len(tr.spans))
		case found == 0 && most > 0, found > 0 && least == 0 && idle:
			t.Fatalf("after %v, trace %s has %d spans, and the weight %d", age, tr.id, found, most)
		}
		// Each fragment of a split trace gets its weight an hour after the trace's last one, at the latest.
		certain = certain && most == o.weight(tr, age-late-2*time.Hour)
		o.counts[fmt.Sprint("weight ", min(most, 3))]++
		for _, s := range tr.spans {
			if !s.StartTimestamp().AsTime().Before(o.began) {
				removed = removed || found == 0
				if spans += float64(most); s.Status().Code() == ptrace.StatusCodeError {
					errs += float64(most)
				}
			}
		}
	}
	if !certain {
		return
	}
	o.counts["estimates"]++
	for query, want := range map[string]float64{"{ duration >= 0 } | count_over_time()": spans, "{ status = error && trace:duration >= 0 } | count_over_time()": errs} {
		if got := o.metrics(ctx, thinned, query, time.Hour); totalOf(got) != want || removed && !got.Estimated {
			t.Fatalf("after %v, %s counts %v, want %v: %+v", time.Since(o.began), query, totalOf(got), want, got.Completeness)
		}
	}
	from := rollups.Of(o.began)
	got, err := o.q.Rollups(ctx, thinned, &rollups.Request{From: from, To: from + 1<<16, Step: 1 << 16, Attributes: []storage.Field{{Of: storage.OfResource, Key: "pod"}}})
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range got.Series {
		spans -= s.Total().Calls
	}
	if spans != 0 {
		t.Fatalf("after %v, the estimate by pod lacks %v spans", time.Since(o.began), spans)
	}
}

// powerCut has a new compactor work until a random disk operation, and then loses what was not synced. The
// manifest is sometimes lost too.
func (o *oracle) powerCut() {
	o.store.Close()
	before := o.blocks(thinned)
	fs := cutAtChange(o.mem, 1+o.rng.IntN(80), func(string) { o.counts["power cuts"]++ })
	if store, err := local.Open(fs, "store"); err == nil {
		o.restart(store)
		o.start()
		_ = o.work() // the power cut makes it fail
	}
	o.mem = o.mem.Crash(o.rng)
	o.restart(openStore(o.t, o.mem))
	// A rebuild dates the blocks that no rule has judged by their objects, which the oracle does not know.
	if !slices.ContainsFunc(before, func(e *manifest.Entry) bool { return e.Thinning == nil }) && o.rng.IntN(2) == 0 {
		o.counts["rebuilds"]++
		if _, err := o.manifests.Rebuild(o.t.Context(), thinned, true); err != nil {
			o.t.Fatal(err)
		}
	}
	time.Sleep(time.Second) // the sweep takes only what is older than the process
	o.start()
	if err := o.c.sweep(o.t.Context()); err != nil {
		o.t.Fatal(err)
	}
	o.verify(false)
}

// TestRetentionOracle pushes random traces, which arrive in parts and twice and link to each other. Under
// random rules it merges and thins them, and cuts the power at random disk operations. Rollups must never
// change, each trace must be whole or gone as its rule says, and estimates must be the sums of the weights.
func TestRetentionOracle(t *testing.T) {
	rounds, seed, counts := effort.Rounds(t, 1, 1, 500), testseed.New(t), map[string]int{}
	every := effort.Size(t, 8, 2) // changes between two comparisons
	for round := range rounds {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			testwait.Bubble(t, func(t *testing.T) {
				o := newOracle(t, seed+uint64(round)<<32, counts)
				hours := []int{0, 1 + o.rng.IntN(5), 24 + o.rng.IntN(20)}
				for hour := range 29 * 24 {
					time.Sleep(time.Until(o.began.Add(time.Duration(hour)*time.Hour + 10*time.Minute)))
					if slices.Contains(hours, hour) {
						o.wave(hour)
					}
					o.arrive(hour)
					before := o.blocks(thinned)
					due := len(thin.Due(inventory.Of(before), o.c.tenant(thinned).policy.Known(), plan.Limits{Now: time.Now()})) > 0
					if due && o.rng.IntN(3) == 0 {
						o.powerCut()
					} else if (due || hour < 70 || hour%10 == 9) && o.rng.IntN(4) > 0 { // otherwise it is idle or behind
						o.at(0)
						if !reflect.DeepEqual(before, o.blocks(thinned)) && o.rng.IntN(every) == 0 || hour%(50*every) == 99 {
							o.verify(true)
						}
					}
				}
				o.at(30 * day)
				o.verify(true)
				o.at(31 * day)
				live := o.blocks(thinned)
				if n := len(o.folders(thinned)); n != len(live) || slices.ContainsFunc(live, func(e *manifest.Entry) bool { return !e.RollupsOnly() }) {
					t.Errorf("%d blocks have objects, and %d are live: only rollups should be left", n, len(live))
				}
				if strings.Contains(o.logged.String(), "damaged") {
					t.Error(o.logged.String())
				}
			})
		})
	}
	t.Log(counts)
	if rounds >= 4 && (counts["weight 0"] == 0 || counts["estimates"] == 0 || counts["exact TraceQL"] == 0) {
		t.Errorf("some checks never ran: %v", counts)
	}
}
