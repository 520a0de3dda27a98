package deleter

import (
	"context"
	"encoding/binary"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
	"uuid"

	"github.com/klauspost/compress/s2"
	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/ingester"
	"github.com/clewtrace/clew/ingester/ingestertest"
	"github.com/clewtrace/clew/internal/cluster/portion"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/querier"
	"github.com/clewtrace/clew/querier/recent"
	"github.com/clewtrace/clew/querier/search"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

const acme tenant.ID = "acme"

// base is the start of the hour in which the spans of the tests start.
var base = time.Now().Add(-2 * time.Hour).Truncate(time.Hour)

func at(second int) uint64 { return uint64(base.Add(time.Duration(second) * time.Second).UnixNano()) }

// span lasts a second. Its user is the value of the attribute user, and part of its name and of another key.
type span struct {
	trace, id, parent int
	service, user     string
	second            int
	unfinished        bool // it is a copy that ends at its start
}

func traceID(n int) (id trace.ID) {
	binary.BigEndian.PutUint64(id[:], uint64(n+1)*0x9e3779b97f4a7c15)
	binary.BigEndian.PutUint64(id[8:], uint64(n))
	return id
}

// environmentOf returns the same for all spans of a service. The service of bob has none.
func environmentOf(s span) string {
	return map[string]string{"service of alice": "prod", "service of carol": "prod", "service of dave": "test"}[s.service]
}

func encode(spans []span) []byte {
	td, scopes := ptrace.NewTraces(), map[string]ptrace.SpanSlice{}
	for _, s := range spans {
		if _, ok := scopes[s.service]; !ok {
			rs := td.ResourceSpans().AppendEmpty()
			rs.Resource().Attributes().PutStr("service.name", s.service)
			rs.Resource().Attributes().PutStr("deployment.environment.name", environmentOf(s))
			scopes[s.service] = rs.ScopeSpans().AppendEmpty().Spans()
		}
		out := scopes[s.service].AppendEmpty()
		out.SetTraceID(pcommon.TraceID(traceID(s.trace)))
		out.SetSpanID(pcommon.SpanID{7: byte(s.id)})
		out.SetParentSpanID(pcommon.SpanID{7: byte(s.parent)})
		out.SetName("for " + s.user)
		out.SetKind(ptrace.SpanKindServer + ptrace.SpanKind(s.id%2))
		out.SetStartTimestamp(pcommon.Timestamp(at(s.second)))
		out.SetEndTimestamp(pcommon.Timestamp(at(s.second + 1)))
		if s.unfinished {
			out.SetEndTimestamp(out.StartTimestamp())
		}
		out.Attributes().PutStr("user", s.user)
		out.Attributes().PutBool("is."+s.user, true)
	}
	return must((&ptrace.ProtoMarshaler{}).MarshalTraces(td))
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

// lab is a real ingester on a store in memory.
type lab struct {
	*testing.T
	store *backendtest.Memory
	in    *ingestertest.Instance
}

func newLab(t *testing.T) *lab { return labOn(t, new(backendtest.Memory)) }

func labOn(t *testing.T, store *backendtest.Memory) *lab {
	l := &lab{T: t, store: store, in: must(ingestertest.OpenOn(t, vfs.NewMemory(), "data", ingester.DefaultConfig(), store))}
	t.Cleanup(l.in.Stop)
	return l
}

func (l *lab) check(err error) {
	l.Helper()
	if err != nil {
		l.Fatal(err)
	}
}

func (l *lab) push(spans []span) {
	if len(spans) > 0 {
		b, stream := encode(spans), portion.Stream{Tenant: acme, Boot: uuid.New(), Builder: l.in.Identity()}
		must(l.in.Push(l.Context(), &portion.Portion{Stream: stream, Seq: 1, Payload: s2.Encode(nil, b), RawSize: len(b), ReceivedUnixNano: uint64(time.Now().UnixNano())}))
	}
}

func (l *lab) pushBlock(spans []span) {
	l.push(spans)
	l.check(l.in.Flush(l.Context()))
}

// process is a querier with its deleter. It has its own manifests and caches.
type process struct {
	*Deleter
	q *querier.Querier
	// afterRound is called after each round of matching. It may be nil.
	afterRound func(*search.Round)
	// liveFails makes the ingester unreachable.
	liveFails bool
	recent    querier.Recent
	log       strings.Builder
}

// start returns a new process whose requests to the store pass through around, which may be nil. It makes a
// checkpoint after each block.
func (l *lab) start(around func(op, key string, do func() error) error) *process {
	store := l.store.Client(around)
	lists, cfg := must(manifest.Open(store, manifest.Options{})), querier.DefaultConfig()
	cfg.Concurrency = 1
	p := &process{recent: recent.Alone(l.in.Identity(), l.in)}
	p.q = querier.New(cfg, p, blocklist.New(store, lists, blocklist.Options{}), querier.Options{})
	p.Deleter = New(deletion.DefaultConfig(), Options{Store: store, Manifests: lists, Querier: p, Logger: slog.New(slog.NewTextHandler(&p.log, nil))})
	p.roundTime = 0
	return p
}

func (p *process) Recent(ctx context.Context, id tenant.ID, version uint64) (storage.Recent, uint64) {
	if p.liveFails {
		return storage.Recent{Failed: []storage.FailedSource{{Name: "ingester i", Reason: "it does not answer"}}}, 0
	}
	return p.recent.Recent(ctx, id, version)
}

func (p *process) Enumerate(ctx context.Context, id tenant.ID, q *traceql.Query, e *search.Enumeration) (*search.Round, error) {
	round, err := p.q.Enumerate(ctx, id, q, e)
	if err == nil && p.afterRound != nil {
		p.afterRound(round)
	}
	return round, err
}

func (p *process) job(id ulid.ULID) *job {
	return &job{Deleter: p.Deleter, jobKey: jobKey{acme, id}, log: p.o.Logger}
}

// request stores a record as a frontend does.
func (l *lab) request(r deletion.Record, traces ...int) ulid.ULID {
	r.ID, r.Tenant, r.Created = ulid.Make(), acme, time.Now()
	b := must(deletion.NewBuilder(l.Context(), l.store, acme, r.ID, deletion.IDs{}))
	for _, n := range traces {
		l.check(b.Add(l.Context(), []trace.ID{traceID(n)}))
	}
	r.Traces = must(b.Save(l.Context()))
	l.check(deletion.Create(l.Context(), l.store, &r))
	return r.ID
}

func byQuery(query string) deletion.Record {
	return deletion.Record{Kind: deletion.ByQuery, Query: query}
}

func (l *lab) record(id ulid.ULID) *deletion.Record {
	return must(deletion.Get(l.Context(), l.store, acme, id))
}

// delete stores a request, and has a process match it.
func (l *lab) delete(p *process, r deletion.Record, traces ...int) *deletion.Record {
	l.Helper()
	id := l.request(r, traces...)
	l.check(p.job(id).attempt(l.Context()))
	return l.record(id)
}

func (l *lab) manifests() *manifest.Manifests {
	return must(manifest.Open(l.store, manifest.Options{}))
}

func (l *lab) manifest() *manifest.State { return must(l.manifests().Read(l.Context(), acme, 0)) }

// merge replaces the first n blocks by one. With apply it leaves deleted traces out, as the compactor does.
func (l *lab) merge(lists *manifest.Manifests, n int, apply bool) {
	ctx := l.Context()
	s := must(lists.Read(ctx, acme, 0))
	r := manifest.Replace{Job: ulid.Make(), Why: manifest.Merged, BegunAt: s.Version}
	var inputs []*block.Block
	committed := int64(0)
	for _, e := range s.Blocks[:min(n, len(s.Blocks))] {
		inputs = append(inputs, must(block.Open(ctx, backend.BlockObjects(l.store, acme, e.ID), e.Meta(acme), nil)))
		r.Inputs, committed = append(r.Inputs, e.ID), max(committed, e.Committed)
	}
	if len(inputs) == 0 {
		return
	}
	o, deleted := block.MergeOptions{Tenant: acme, Level: 1, Lineage: r.Inputs}, deletion.Deleted(l.store, nil, acme, s.Tombstones, 0).Cursor(ctx)
	if apply {
		o.Hidden = deleted.Has
	}
	merged := must(block.Merge(ctx, inputs, func() (ulid.ULID, block.Output, error) {
		id := ulid.Make()
		return id, backend.BlockOutput(ctx, l.store, acme, id), nil
	}, o))
	l.check(deleted.Err())
	for _, m := range merged.Blocks {
		e := manifest.NewEntry(m, time.Unix(0, committed))
		if r.Outputs = append(r.Outputs, e); apply {
			e.AppliedTombstones = s.LastTombstone
		}
	}
	must(lists.Commit(ctx, acme, r))
}

// answers asks a querier every kind of question about the first few traces, and about all.
func answers(t *testing.T, q *querier.Querier) map[string]string {
	t.Helper()
	ctx, out := t.Context(), map[string]string{}
	add := func(name string, c storage.Completeness, err error, value ...any) {
		if err != nil || !c.Complete() {
			t.Fatalf("%s: %v, %+v", name, err, c)
		}
		out[name] = fmt.Sprint(value...)
	}
	ids := make([]trace.ID, 40)
	for n := range ids {
		ids[n] = traceID(n)
	}
	traces, c, err := q.Traces(ctx, acme, ids, storage.TimeRange{})
	spans := make([]int, len(traces))
	for n, tr := range traces {
		if tr != nil {
			spans[n] = len(tr.Spans)
		}
	}
	add("lookups", c, err, spans)
	services, c, err := q.Services(ctx, acme)
	add("services", c, err, services)
	for _, service := range services {
		operations, c, err := q.Operations(ctx, acme, service)
		add("operations of "+service, c, err, operations)
	}
	found, c, err := q.Search(ctx, acme, &storage.Query{Start: at(0), End: at(3600)}, 15)
	add("Jaeger's search", c, err, found)
	for _, text := range []string{`{ }`, `{ .user = "alice" }`, `{ } >> { }`, `{ } | count() > 1 | order by duration`} {
		a := must(q.SearchTraceQL(ctx, acme, &traceql.SearchRequest{Query: must(traceql.Parse(text)), Limit: 15, SpansPerSpanset: 1}))
		var sums []storage.Summary
		for _, m := range a.Traces {
			sums = append(sums, m.Summary)
		}
		add(text, a.Completeness.Completeness, nil, sums)
	}
	for _, text := range []string{`{ } | count_over_time() by (name)`, `{ } | count_over_time() by (span.user)`, `{ } > { } | count_over_time()`} {
		a := must(q.QueryMetrics(ctx, acme, &traceql.MetricsRequest{Query: must(traceql.Parse(text)), Start: at(0), End: at(3600), Step: uint64(10 * time.Minute)}))
		add(text, a.Completeness.Completeness, nil, a.Series)
	}
	for _, subject := range []rollups.Subject{rollups.Operations, rollups.Edges} {
		a := must(q.Rollups(ctx, acme, &rollups.Request{Subject: subject, From: rollups.Of(base), To: rollups.Of(base) + 60, Step: 60}))
		add(fmt.Sprint("rollups ", subject), a.Completeness, nil, a.Series)
	}
	names := must(q.TagNames(ctx, acme, &traceql.TagNamesRequest{Scope: traceql.ScopeSpan, Limit: 100}))
	add("tag names", names.Completeness.Completeness, nil, names.Scopes)
	for _, f := range []traceql.Field{{Scope: traceql.ScopeSpan, Name: "user"}, {Intrinsic: traceql.SpanName}, {Scope: traceql.ScopeResource, Name: "service.name"}} {
		a := must(q.TagValues(ctx, acme, &traceql.TagValuesRequest{Field: &f, Limit: 100}))
		add("values of "+f.String(), a.Completeness.Completeness, nil, a.Values)
	}
	return out
}

// answersFor returns the answers of a querier that has only ever had these spans.
func answersFor(t *testing.T, spans []span) map[string]string {
	l := newLab(t)
	l.push(spans)
	return answers(t, l.start(nil).q)
}

func (l *lab) expect(when string, p *process, want map[string]string) {
	l.Helper()
	got := answers(l.T, p.q)
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want))) {
		if got[name] != want[name] {
			l.Fatalf("%s: %s:\n got %.1500s\nwant %.1500s", when, name, got[name], want[name])
		}
	}
}

func without(spans []span, deleted func(span) bool) []span {
	return slices.DeleteFunc(slices.Clone(spans), deleted)
}

// callsOf returns a call from shop to bank for each of the traces [from, to). Every third is alice's.
func callsOf(from, to int) (spans []span) {
	for n := from; n < to; n++ {
		user := []string{"alice", "bob", "carol"}[n%3]
		spans = append(spans, span{n, 1, 0, "shop", user, n % 3000, false}, span{n, 2, 1, "bank of " + user, user, n % 3000, false})
	}
	return spans
}

func isAlice(s span) bool { return s.user == "alice" }

// holding returns the keys of the objects under a prefix that contain a text.
func (l *lab) holding(prefix, text string) (keys []string) {
	l.check(l.store.List(l.Context(), prefix, func(o backend.Object) error {
		b, _, err := l.store.Read(l.Context(), o.Key, "")
		if strings.Contains(string(b), text) {
			keys = append(keys, o.Key)
		}
		return err
	}))
	return keys
}
