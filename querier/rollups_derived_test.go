package querier_test

import (
	"bytes"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/derived/derivedtest"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/rollupstest"
	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/tenant/redact"
	"github.com/clewtrace/clew/storage/trace"
)

// withLimits gives the fleet a querier whose tenants' limits can be changed.
func (f *fleet) withLimits(cfg querier.Config) *limits.Source {
	return f.withLimitsOf(cfg, limits.Options{Store: new(backendtest.Memory)})
}

func (f *fleet) withLimitsOf(cfg querier.Config, o limits.Options) *limits.Source {
	source, err := limits.New(limits.DefaultConfig(), o)
	if err != nil {
		f.t.Fatal(err)
	}
	var recent querier.Recent = f.live
	if f.far != nil {
		recent = remoteRecent{recent, f.far}
	}
	cfg.MaxMetricsRange = 100 * 365 * 24 * time.Hour
	f.querier = querier.New(cfg, recent, f.blocks, querier.Options{Limits: source})
	return source
}

func setRules(t *testing.T, source *limits.Source, id tenant.ID, keys string) {
	if _, _, err := source.Patch(t.Context(), id, []byte(`{"metrics": {`+keys+`}}`)); err != nil {
		t.Fatal(err)
	}
}

// cutWith flushes an ingester's spans as a block that is counted by some rules.
func (f *fleet) cutWith(from int, rules *derived.Rules, groupRows int) *manifest.Entry {
	if len(f.inLive[from]) == 0 {
		return nil
	}
	set := f.live.sets[from]
	set.Seal()
	id, o := f.blocks.create(f.rng)
	m, err := block.Write(f.t.Context(), o, set, set.Order(), block.WriteOptions{ID: id, Tenant: tenant.Single, ClusterID: "c", RowGroupRows: groupRows, Rules: rules})
	if err != nil {
		f.t.Fatal(err)
	}
	e := f.blocks.replace(nil, m)[0]
	f.inBlock[e], f.inLive[from], f.live.sets[from] = f.inLive[from], nil, setOf(f.t, nil)
	return e
}

// TestRollupsWhileRulesChange is TestRollupsOracle for a tenant that changes its operation patterns and its
// attributes for weights and environments. Every answer must follow the current rules, whatever its blocks were counted by.
func TestRollupsWhileRulesChange(t *testing.T) {
	seed, fromIndex := testseed.New(t), 0
	for round := range (minutesRounds(t) + 2) / 3 {
		rng := rand.New(rand.NewPCG(seed, uint64(round)))
		f := newFleet(t, rng)
		o := limits.Options{Store: new(backendtest.Memory)}
		if round%2 == 0 { // the ratios have changed among the spans
			o.Ratios = limits.RecordsRatios
			history := fmt.Appendf(nil, `{"format":1,"current":{"a":0.5},"earlier":[{"until":%d},{"until":%d,"ratios":{"*":0.1,"b":0.2}}]}`,
				minutesBegin.Add(time.Minute).UnixMilli(), minutesBegin.Add(150*time.Second).UnixMilli())
			if err := o.Store.Put(t.Context(), string(tenant.Single)+"/state/sampling_ratios", backend.Seal(history)); err != nil {
				t.Fatal(err)
			}
		}
		source := f.withLimitsOf(querier.DefaultConfig(), o)
		var requests []*rollups.Request
		for _, subject := range []rollups.Subject{rollups.Operations, rollups.Operations, rollups.Edges} {
			r := rollupstest.RandomRequest(rng, minutesBegin)
			r.Subject, r.Attributes, r.Weighted, r.Explain = subject, nil, len(requests) > 0, true
			if r.By &^= rollups.ByOperation; subject == rollups.Operations {
				r.By |= rollups.ByService | rollups.ByOperation
			}
			r.By |= pick(rng, 0, rollups.ByEnvironment)
			requests = append(requests, r)
		}
		for change := range 25 {
			if change%6 == 0 {
				setRules(t, source, tenant.Single, pick(rng,
					`"environment_attribute": `+pick(rng, `null`, `"k8s.namespace.name"`, `"service.version"`),
					`"operation_patterns": `+pick(rng, `null`, `["/users/{name}"]`, `["^(get|put)$ => access", "job {n}"]`),
					`"sampling_ratios": `+pick(rng, `null`, `{"*": 0.25}`),
					`"weight_attribute_is": "one_in_n", "weight_attribute": `+pick(rng, `null`, `"SampleRate"`, `"span.SampleRate"`),
					`"weight_attribute_is": "probability", "weight_attribute": `+pick(rng, `"SampleRate"`, `"resource.SampleRate"`)))
			}
			rules := source.Derived(tenant.Single)
			if f.change(); rng.IntN(3) == 0 {
				f.cutWith(rng.IntN(2), rules, pick(rng, 3, 0))
			}
			all := f.traces(nil)
			for _, req := range requests {
				ctx := t.Context()
				if rng.IntN(8) == 0 {
					ctx = redact.NewContext(ctx, redact.Parse("n1"))
				}
				got, err := f.querier.Rollups(ctx, tenant.Single, req)
				if err != nil || !got.Completeness.Complete() {
					t.Fatalf("round %d, change %d: %v, %+v", round, change, err, got)
				}
				if how := f.differs(derived.NewContext(ctx, rules), req, got, all); how != "" {
					t.Fatalf("round %d, change %d, rules %s: %s", round, change, rules, how)
				}
				if rules.String() != "" && slices.ContainsFunc(got.Plan, func(s storage.PlanStep) bool { return s.Step == "count from the index" }) {
					fromIndex++
				}
			}
		}
	}
	if fromIndex == 0 && effort.AtLeast(t, effort.Full) {
		t.Error("no query with a tenant's rules has used the rollups of a block")
	}
}

func TestTenantsWithDifferentRules(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(1, 1)))
	f.far = nil
	source := f.withLimits(querier.DefaultConfig())
	setRules(t, source, "a", `"operation_patterns": ["/users/{name}"], "weight_attribute": "SampleRate"`)
	setRules(t, source, "b", `"weight_attribute": "SampleRate"`)
	from := rollups.Of(minutesBegin)
	for _, c := range []struct {
		tenants  tenant.ID
		by       rollups.Fields
		weighted bool
		query    string
		says     string
	}{
		{"a|b", rollups.ByService, true, `{ } | rate() with (extrapolate=true)`, ""},
		{"a|b", rollups.ByService | rollups.ByOperation, false, `{ } | rate() by (span:operation)`, "limits.metrics.operation_patterns"},
		{"b|c", rollups.ByService | rollups.ByOperation, false, `{ } | rate() by (span:operation)`, ""},
		{"b|c", rollups.ByService, true, `{ } | rate() with (extrapolate=true)`, "limits.metrics.weight_attribute"},
	} {
		a, err := f.querier.Rollups(t.Context(), c.tenants, &rollups.Request{From: from, To: from + 1, Step: 1, By: c.by, Weighted: c.weighted})
		if err != nil {
			t.Fatal(err)
		}
		b, err := f.querier.QueryMetrics(t.Context(), c.tenants, &traceql.MetricsRequest{Query: parse(t, c.query), Start: base, End: base + 60e9, Step: 60e9})
		if err != nil {
			t.Fatal(err)
		}
		for _, failed := range [][]storage.FailedSource{a.Completeness.Failed, b.Failed} {
			if (len(failed) == 0) != (c.says == "") || !strings.Contains(fmt.Sprint(failed), c.says) {
				t.Errorf("%+v: the answer says %v", c, failed)
			}
		}
	}
	setRules(t, source, "c", `"environment_attribute": "k8s.cluster.name"`)
	for tenants, differ := range map[tenant.ID]bool{"a|b": false, "b|c": true} {
		a, err := f.querier.Rollups(t.Context(), tenants, &rollups.Request{From: from, To: from + 1, Step: 1, Environment: new("production")})
		if err != nil || strings.Contains(fmt.Sprint(a.Completeness.Failed), "limits.metrics.environment_attribute") != differ {
			t.Errorf("one environment of %s: %v, %+v", tenants, err, a)
		}
	}
}

// wordLike returns a different word for each number. No rule recognizes it as an ID.
func wordLike(n int) string {
	word := []byte("ba")
	for ; n > 0; n /= 50 {
		word = append(word, "gklmnprstv"[n%10], "aeiou"[n/10%5])
	}
	return string(word)
}

// noisySpan returns the only span of trace n. The service "words" has IDs that look like words in most of
// its names, "numbers" has numbers in them, and "quiet" has none.
func noisySpan(t *testing.T, n int) []byte {
	service, name := "words", "GET /users/"+wordLike(n)
	switch n % 10 {
	case 0:
		service, name = "quiet", "tick"
	case 1:
		name = "GET /health"
	case 2, 3:
		service, name = "numbers", fmt.Sprint("GET /orders/", n)
	}
	td := ptrace.NewTraces()
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", service)
	s := rs.ScopeSpans().AppendEmpty().Spans().AppendEmpty()
	s.SetName(name)
	s.SetTraceID(pcommon.TraceID{0: byte(n * 7), 13: 1, 14: byte(n >> 8), 15: byte(n)})
	s.SetSpanID(pcommon.SpanID{1})
	s.SetKind(ptrace.SpanKind(2 + n%7/6))
	s.Status().SetCode(ptrace.StatusCode(n % 3))
	s.SetStartTimestamp(pcommon.NewTimestampFromTime(minutesBegin.Add(time.Duration(1+n%170) * time.Second)))
	s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(n)*1e4)
	b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// pushNoisy sends the traces in [from, to) to the first ingester.
func (f *fleet) pushNoisy(from, to int) {
	for n := from; n < to; n++ {
		span := noisySpan(f.t, n)
		if _, err := f.live.sets[0].Append(span, base); err != nil {
			f.t.Fatal(err)
		}
		f.inLive[0] = append(f.inLive[0], span)
	}
}

// checkFolded compares operations, totals and lists of names with the spans that were sent.
func (f *fleet) checkFolded(when string) {
	t, all, from := f.t, f.traces(nil), rollups.Of(minutesBegin)
	ask := func(by rollups.Fields, services ...string) (*rollups.Request, *rollups.Answer) {
		req := &rollups.Request{From: from, To: from + 3, Step: 3, By: by, Services: services, Durations: true}
		got, err := f.querier.Rollups(t.Context(), tenant.Single, req)
		if err != nil || !got.Completeness.Complete() {
			t.Fatalf("%s: %v, %+v", when, err, got)
		}
		return req, got
	}
	exact := func(req *rollups.Request, got *rollups.Answer) {
		if len(got.Series) > 100 { // differs takes quadratic time
			want, _ := all.Rollups(t.Context(), tenant.Single, req)
			if fmt.Sprint(got.Series) != fmt.Sprint(want.Series) {
				t.Fatalf("%s: %+v: the %d series differ from the %d true ones", when, req, len(got.Series), len(want.Series))
			}
		} else if how := f.differs(t.Context(), req, got, all); how != "" {
			t.Fatalf("%s: %s", when, how)
		}
	}
	exact(ask(rollups.ByService | rollups.ByKind | rollups.ByStatus))
	exact(ask(rollups.ByService|rollups.ByOperation, "quiet", "numbers"))
	exact(ask(rollups.ByService | rollups.ByName))

	req, got := ask(rollups.ByService|rollups.ByOperation, "words")
	want, _ := all.Rollups(t.Context(), tenant.Single, req)
	calls := func(a *rollups.Answer) (by map[string]float64, total rollups.Point) {
		by = map[string]float64{}
		for _, s := range a.Series {
			by[s.Operation] += s.Points[0].Calls
			total.Add(&s.Points[0])
		}
		return by, total
	}
	folded, total := calls(got)
	truth, trueTotal := calls(want)
	if len(folded) > rollups.KeptOperations+1 || folded[rollups.OtherOperations] == 0 || fmt.Sprint(total) != fmt.Sprint(trueTotal) {
		t.Errorf("%s: %d operations with the total %v, want %v", when, len(folded), total, trueTotal)
	}
	for operation, n := range folded {
		if operation != rollups.OtherOperations && (n > truth[operation] || n <= 0) || folded["GET /health"] != truth["GET /health"] {
			t.Fatalf("%s: %s has %v calls of %v, and the busiest %v of %v", when, operation, n, truth[operation], folded["GET /health"], truth["GET /health"])
		}
	}

	for _, service := range []string{"words", "numbers", "quiet"} {
		operations, names := map[storage.Operation]bool{}, map[string]bool{}
		named, _ := all.Rollups(t.Context(), tenant.Single, &rollups.Request{From: from, To: from + 3, Step: 3, By: rollups.ByName | rollups.ByKind, Services: []string{service}})
		for _, s := range named.Series {
			operations[storage.Operation{Name: s.Name, Kind: uint8(s.Kind)}], names[s.Name] = true, true
		}
		list, c, err := f.querier.Operations(t.Context(), tenant.Single, service)
		if err != nil || !c.Complete() || len(list) != len(operations) || slices.ContainsFunc(list, func(o storage.Operation) bool { return !operations[o] }) {
			t.Errorf("%s: %s lists %d of %d span names: %v, %+v", when, service, len(list), len(operations), err, c)
		}
		filter := parse(t, `{ resource.service.name = "`+service+`" }`).Pipeline.Stages[0].(*traceql.Filter)
		values, err := f.querier.TagValues(t.Context(), tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Intrinsic: traceql.SpanName}, Filter: filter})
		if err != nil || !slices.EqualFunc(values.Values, slices.Sorted(maps.Keys(names)), func(v traceql.Value, name string) bool { return v.S == name }) {
			t.Errorf("%s: the values of name in %s are not its %d span names: %v", when, service, len(names), err)
		}
	}
}

// TestNamesThatDefeatPatterns follows a service with a name for each span through flushes, duplicates,
// tombstones and a merge.
func TestNamesThatDefeatPatterns(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(1, 2)))
	f.withLimits(querier.DefaultConfig())
	f.pushNoisy(0, 2500)
	f.checkFolded("live")
	f.cutWith(0, nil, 700)
	f.pushNoisy(2300, 2700)
	f.checkFolded("with live duplicates")
	f.cutWith(0, nil, 0)
	f.pushNoisy(2600, 7000)
	f.cutWith(0, nil, 0)
	f.checkFolded("in blocks with duplicates")
	var deleted []trace.ID
	for _, n := range []int{1, 2, 4, 2304, 2655, 6999} {
		deleted = append(deleted, trace.ID{0: byte(n * 7), 13: 1, 14: byte(n >> 8), 15: byte(n)})
	}
	inputs := f.blocks.list()
	merged := f.mergeAll()
	f.checkFolded("merged")

	b, err := f.blocks.Open(tenant.Single, merged)
	if err != nil {
		t.Fatal(err)
	}
	info, err := b.RollupInfo(t.Context())
	if err != nil || !slices.Equal(info.WithoutNames, []string{"numbers", "words"}) || !slices.Equal(info.Folded, []string{"words"}) {
		t.Fatalf("merged from %d blocks: %+v, %v", len(inputs), info, err)
	}
	part, _ := b.Part(false)
	stored, ok, err := part.Rollup(derivedtest.Context(t), rollups.Operations, rollups.View{By: rollups.ByService | rollups.ByOperation, Step: 1})
	entries := 0
	for range stored.Series.Entries {
		entries++
	}
	if !ok || err != nil || entries > 2*rollups.KeptOperations {
		t.Errorf("the block's rollup has %d series: %v, %v", entries, ok, err)
	}
	listed := map[string]bool{}
	if err := part.Operations(t.Context(), func(_, name string, _ uint8) { listed[name] = true }); err != nil || len(listed) != 7000*8/10+2 {
		t.Errorf("the block lists %d span names: %v", len(listed), err)
	}

	f.deleted = deleted
	f.blocks.markDeleted(deleted...)
	f.checkFolded("with tombstones")
}

// mergeAll merges all blocks into one.
func (f *fleet) mergeAll() *manifest.Entry {
	var inputs []*block.Block
	list := f.blocks.list()
	for _, e := range list {
		b, err := f.blocks.Open(tenant.Single, e)
		if err != nil {
			f.t.Fatal(err)
		}
		inputs = append(inputs, b)
	}
	m, err := block.Merge(f.t.Context(), inputs, func() (ulid.ULID, block.Output, error) {
		id, o := f.blocks.create(f.rng)
		return id, o, nil
	}, block.MergeOptions{Tenant: tenant.Single, ClusterID: "c", Level: 1})
	if err != nil {
		f.t.Fatal(err)
	}
	return f.blocks.replace(list, m.Blocks...)[0]
}

func TestListsOfManyNames(t *testing.T) {
	f := newFleet(t, rand.New(rand.NewPCG(1, 3)))
	f.pushNoisy(0, 6000)
	e := f.cutWith(0, nil, 0)
	cfg := querier.DefaultConfig()
	cfg.MaxMemoryBytes = 1 << 20
	f.withLimits(cfg)
	objects := f.blocks.objects(e.ID)

	data := objects.data["data.parquet"]
	objects.data["data.parquet"] = new(bytes.Buffer) // what follows must need only the index
	services, c, err := f.querier.Services(t.Context(), tenant.Single)
	if err != nil || !c.Complete() || !slices.Equal(services, []string{"numbers", "quiet", "words"}) {
		t.Errorf("services %q: %v, %+v", services, err, c)
	}
	values, err := f.querier.TagValues(t.Context(), tenant.Single, &traceql.TagValuesRequest{Field: &traceql.Field{Scope: traceql.ScopeResource, Name: "service.name"}})
	if err != nil || !values.Complete() || len(values.Values) != 3 {
		t.Errorf("values of service.name: %+v, %v", values, err)
	}
	list, c, err := f.querier.Operations(t.Context(), tenant.Single, "quiet")
	if err != nil || !c.Complete() || len(list) != 2 {
		t.Errorf("the quiet service has %v: %v, %+v", list, err, c)
	}
	objects.data["data.parquet"] = data

	first, c, err := f.querier.Operations(t.Context(), tenant.Single, "words")
	if err != nil || !strings.Contains(fmt.Sprint(c.Failed), "querier.max_memory_bytes") {
		t.Fatalf("%d names in little memory: %v, %+v", len(first), err, c)
	}
	f.withLimits(querier.DefaultConfig())
	list, _, err = f.querier.Operations(t.Context(), tenant.Single, "words")
	if err != nil || len(first) < 1000 || len(first) >= len(list) || !slices.Equal(first, list[:len(first)]) {
		t.Errorf("%d of %d names, which are not the first: %v", len(first), len(list), err)
	}
}
