package importer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"

	it "github.com/clewtrace/clew/internal/transfer/importer/importertest"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/block"
	"github.com/clewtrace/clew/storage/blocklist"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/retention"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/tenant/limits"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	acme = tenant.ID("acme")
	day  = 24 * time.Hour
	// maxTrace is the largest number of a trace that the tests look for.
	maxTrace = 60
)

var now = time.Date(2030, 5, 20, 12, 30, 0, 0, time.UTC)

// fixture is a store, with the options and the output of imports into it.
type fixture struct {
	*testing.T
	Options
	reports []string
	reads   []string // the names of the units that were read
	printed bytes.Buffer
}

func newFixture(t *testing.T) *fixture {
	store := it.Must(local.Open(vfs.NewMemory(), "store"))
	t.Cleanup(func() { store.Close() })
	f := &fixture{T: t}
	f.Options = Options{Store: store, Manifests: it.Must(manifest.Open(store, manifest.Options{})), Tenant: acme, Now: now, Range: Always,
		Limits: it.Must(limits.Load(t.Context(), limits.DefaultConfig(), store, acme)), Policy: &retention.Policy{Default: 14 * day},
		MemoryBytes: 64 << 20, Checkpoint: time.Hour, Report: func(text string) { f.reports = append(f.reports, text) }}
	return f
}

// ago returns a request with the one span of a trace.
func ago(traceID uint64, d time.Duration) []byte {
	return it.Request("shop", it.Span(traceID, 1, now.Add(-d)))
}

// unit returns a unit that has a part for each request, and knows its times.
func (f *fixture) unit(name string, parts ...[]byte) Unit {
	u, spans := Unit{Key: name, Name: name, Times: Range{Always.To, 0}}, int64(0)
	EachSpan(slices.Concat(parts...), func(_, span []byte) {
		u.Times, spans = Range{min(u.Times.From, StartOf(span)), max(u.Times.To, StartOf(span)+1)}, spans+1
	})
	u.Count = func(context.Context) (int64, error) { return spans, nil }
	u.Read = func(_ context.Context, _ Range, out Output) error {
		f.reads = append(f.reads, name)
		for n, otlp := range parts {
			done, err := out.Part(n)
			if err == nil && !done {
				err = out.Spans(otlp)
			}
			if err != nil {
				return err
			}
		}
		return nil
	}
	return u
}

// then returns a unit that calls a function after it has been read.
func then(u Unit, after func() error) Unit {
	read := u.Read
	u.Read = func(ctx context.Context, wanted Range, out Output) error {
		if err := read(ctx, wanted, out); err != nil {
			return err
		}
		return after()
	}
	return u
}

func (f *fixture) try(units ...Unit) (Result, error) {
	f.reads, f.reports = nil, nil
	j, err := New(f.Context(), f.Options)
	if err != nil {
		return Result{}, err
	}
	j.Select(units)
	f.printed.Reset()
	p := &Printer{Out: &f.printed, Unit: "block", Watched: "alerts"}
	p.Plan(j)
	f.printed.WriteString("--- begins\n")
	r, err := j.Run(f.Context())
	p.Result(j, &r, 0)
	return r, err
}

func (f *fixture) run(units ...Unit) Result { return it.Must(f.try(units...)) }

func (f *fixture) state() *manifest.State { return it.Must(f.Manifests.Read(f.Context(), acme, 0)) }

// stored returns the spans in the blocks themselves, without the tombstones that queries would apply.
func (f *fixture) stored() (otlp []byte) {
	list := blocklist.New(f.Store, f.Manifests, blocklist.Options{})
	for _, e := range f.state().Blocks {
		for _, part := range it.Must(it.Must(list.Open(acme, e)).Parts(f.Context())) {
			for n := range uint64(maxTrace) {
				fragment, _, err := part.Fragment(f.Context(), nil, trace.ID(it.TraceID(n+1)))
				otlp = append(otlp, it.Must(fragment, err)...)
			}
		}
	}
	return otlp
}

func (f *fixture) keys(prefix string) (keys []string) {
	it.Must(0, f.Store.List(f.Context(), prefix, func(o backend.Object) error { keys = append(keys, o.Key); return nil }))
	return keys
}

// says checks that the output has some texts in this order.
func (f *fixture) says(texts ...string) {
	f.Helper()
	rest := f.printed.String()
	for _, text := range texts {
		var found bool
		if _, rest, found = strings.Cut(rest, text); !found {
			f.Fatalf("%q is missing or too early in:\n%s", text, &f.printed)
		}
	}
}

func TestSpansAgeFromTheirStart(t *testing.T) {
	f := newFixture(t)
	all := [][]byte{ago(1, 10*day), ago(2, 10*day+time.Minute), ago(3, 10*day+time.Hour), ago(4, time.Minute)}
	r := f.run(f.unit("old", all[2]), f.unit("mixed", slices.Concat(all[0], all[3])), f.unit("middle", all[1], all[0]))
	if want := []string{"mixed", "middle", "old"}; !slices.Equal(f.reads, want) {
		t.Errorf("read %v, want the newest first: %v", f.reads, want)
	}
	if r.Imported != 4 || r.Duplicates != 1 {
		t.Errorf("%+v", r)
	}
	f.says("Clew has 0 spans in 0 blocks", "--- begins", "Clew has 4 spans in 3 blocks")
	it.SameSpans(t, f.stored(), slices.Concat(all...))
	check := func(s *manifest.State) {
		var ages []time.Duration
		for _, e := range s.Blocks {
			if ages = append(ages, now.Sub(time.Unix(0, e.Committed))); e.OutOfWindow.Rows > 0 {
				t.Errorf("block %s has out-of-window spans, which are slow to query", e.ID)
			}
		}
		if slices.Sort(ages); !slices.Equal(ages, []time.Duration{time.Minute, 10 * day, 10*day + time.Hour}) {
			t.Errorf("retention takes the blocks to be %v old", ages)
		}
	}
	check(f.state())
	check(it.Must(f.Manifests.Rebuild(t.Context(), acme, true)))
}

func TestLeavesOutAndSaysSoFirst(t *testing.T) {
	f := newFixture(t)
	f.RecentFrom, f.Range.To = now.Add(-time.Hour), Nanos(now.Add(day))
	f.Policy.Lists = []retention.Rules{{Rollups: 400 * day}}
	kept := ago(1, 14*day-time.Second)
	r := f.run(f.unit("mixed", slices.Concat(kept, ago(2, 14*day+time.Second), ago(3, time.Minute), ago(4, -time.Hour), ago(5, -2*day))),
		f.unit("expired", ago(6, 20*day), ago(7, 21*day)))
	if want := ([Reasons]int64{PastRetention: 3, Recent: 1, Future: 1, OutsideRange: 1}); r.LeftOut != want || !slices.Equal(f.reads, []string{"mixed"}) {
		t.Errorf("left out %v, want %v; read %v", r.LeftOut, want, f.reads)
	}
	it.SameSpans(t, f.stored(), kept)
	f.says("before 2030-05-06T12:30:00Z: they are past retention", "from 2030-05-20T11:30:00Z on: they would change alerts", "1 block: past retention",
		"--- begins", "3 spans: past retention", "1 span: too recent")
}

func TestSpanWithoutAStartIsNotPastRetention(t *testing.T) {
	f := newFixture(t)
	r := f.run(f.unit("mixed", slices.Concat(ago(1, day), ago(2, now.Sub(time.Unix(0, 0))))))
	if want := ([Reasons]int64{Invalid: 1}); r.LeftOut != want || r.Imported != 1 {
		t.Errorf("imported %d and left out %v, want 1 and %v", r.Imported, r.LeftOut, want)
	}
}

func TestRunsAgainWithoutCountingTwice(t *testing.T) {
	f := newFixture(t)
	all := [][]byte{ago(1, 3*day), ago(2, 2*day), ago(3, day), ago(4, 5*day)}
	units := []Unit{f.unit("a", all[0], slices.Concat(all[1], all[2])), f.unit("b", all[3])}
	for _, step := range []struct {
		end              time.Duration
		imported, before int64
		reads            []string
	}{{36 * time.Hour, 3, 0, []string{"a", "b"}}, {36 * time.Hour, 0, 3, nil}, {0, 1, 3, []string{"a"}}, {0, 0, 4, nil}} {
		f.Now = f.Now.Add(time.Minute)
		f.Range.To = Nanos(now.Add(-step.end))
		if r := f.run(units...); r.Imported != step.imported || r.LeftOut[ImportedBefore] != step.before || !slices.Equal(f.reads, step.reads) {
			t.Errorf("%+v: got %+v, and read %v", step, r, f.reads)
		}
	}
	it.SameSpans(t, f.stored(), slices.Concat(all...))

	f.Again = true
	if r := f.run(units...); r.Imported != 4 || len(it.Identities(f.stored())) != 4 {
		t.Errorf("--again must write duplicates that are recognized as such: %+v", r)
	}
}

// Another backend does not return a span exactly as Clew has received it.
func TestOverlappingSpansCountOnce(t *testing.T) {
	f := newFixture(t)
	received := ago(1, day)
	td := it.Must(new(ptrace.ProtoUnmarshaler).UnmarshalTraces(received))
	td.ResourceSpans().At(0).ScopeSpans().At(0).Spans().At(0).Attributes().PutStr("internal.span.format", "otlp")
	returned := it.Must(new(ptrace.ProtoMarshaler).MarshalTraces(td))
	f.run(f.unit("received", received))
	f.run(f.unit("returned", returned))
	it.SameSpans(t, it.Must(trace.Assemble(f.stored())).Wire(), returned)
}

func TestUnitWithoutKeyIsAlwaysRead(t *testing.T) {
	f := newFixture(t)
	for n := range uint64(2) {
		pipe := f.unit("pipe", ago(n+1, day))
		pipe.Key = ""
		if r := f.run(pipe); r.Imported != 1 {
			t.Errorf("run %d: %+v", n+1, r)
		}
	}
	if keys := f.keys(string(acme) + "/state/imports/"); len(keys) > 0 {
		t.Errorf("progress is recorded in %q", keys)
	}
}

// TestUnitsThatAreFoundLater stops a run after the unit that leads to two others is committed.
func TestUnitsThatAreFoundLater(t *testing.T) {
	f := newFixture(t)
	outage := ErrSourceDown
	lead := f.unit("lead", ago(1, 2*day))
	lead.More = func() ([]Unit, bool, error) {
		return []Unit{then(f.unit("older", ago(2, 4*day)), func() error { return outage }), f.unit("newer", ago(3, day))}, true, nil
	}
	units := []Unit{lead, f.unit("other", ago(4, 3*day))}
	if _, err := f.try(units...); !errors.Is(err, ErrSourceDown) || !slices.Equal(f.reads, []string{"lead", "newer", "other", "older"}) {
		t.Errorf("read %q: %v", f.reads, err)
	}
	outage = nil
	if r := f.run(units...); !slices.Equal(f.reads, []string{"lead", "older"}) || r.LeftOut[ImportedBefore] != 3 {
		t.Errorf("resumed with %q: %+v", f.reads, r)
	}
	if r := f.run(units...); r.Imported != 0 || r.LeftOut[ImportedBefore] != 4 {
		t.Errorf("repeated: %+v", r)
	}
}

func TestJournalIsMergedAndSurvivesDamage(t *testing.T) {
	f := newFixture(t)
	var units []Unit
	for n := range uint64(maxRecords + 2) {
		units = append(units, f.unit(fmt.Sprint(n), ago(n+1, time.Duration(n+1)*time.Hour)))
	}
	f.run(units...)
	it.Must(0, f.Store.Put(t.Context(), f.keys("acme/state/")[0], []byte("{")))
	if f.run(units...); len(f.reads) != 1 || len(f.keys("acme/state/")) != 2 {
		t.Errorf("read %v, and the journal has %v", f.reads, f.keys("acme/state/"))
	}
	if f.run(units...); len(f.reads) > 0 {
		t.Errorf("read %v", f.reads)
	}
}

// dying is a store whose process is killed after some writes.
type dying struct {
	backend.Store
	writes *int
}

var errKilled = errors.New("killed")

// write applies the last write without confirming it, and no later one.
func (d dying) write(do func() error) error {
	if *d.writes--; *d.writes > 0 {
		return do()
	} else if *d.writes == 0 {
		_ = do()
	}
	return errKilled
}

func (d dying) Put(ctx context.Context, key string, b []byte) error {
	return d.write(func() error { return d.Store.Put(ctx, key, b) })
}

func (d dying) Delete(ctx context.Context, keys ...string) error {
	return d.write(func() error { return d.Store.Delete(ctx, keys...) })
}

func (d dying) Create(ctx context.Context, key string) (w backend.Writer, err error) {
	if err := d.write(func() error { return nil }); err != nil {
		return nil, err
	}
	return d.Store.Create(ctx, key)
}

func (d dying) Swap(ctx context.Context, key string, b []byte, old backend.Tag) (tag backend.Tag, err error) {
	err = d.write(func() (err error) { tag, err = d.Store.Swap(ctx, key, b, old); return err })
	return tag, err
}

func TestResumesAfterKillAtEveryWrite(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) { // the manifest waits between its retries
		all := [][]byte{ago(1, day), ago(2, day+time.Second), ago(3, 2*day), ago(4, 3*day)}
		resumedInUnit := false
		for kill := 1; ; kill++ {
			f, writes := newFixture(t), kill
			units := []Unit{f.unit("a", all[0], all[1]), f.unit("b", slices.Concat(all[2], all[3]))}
			store := f.Store
			f.Checkpoint, f.Store = 0, dying{store, &writes}
			f.Manifests = it.Must(manifest.Open(f.Store, manifest.Options{}))
			_, err := f.try(units...)
			if writes > 0 {
				if err != nil || kill < 20 || !resumedInUnit {
					t.Errorf("after %d writes: %v; resumed within a unit: %v", kill, err, resumedInUnit)
				}
				return
			}
			f.Store, f.Manifests = store, it.Must(manifest.Open(store, manifest.Options{}))
			r := f.run(units...)
			resumedInUnit = resumedInUnit || r.LeftOut[ImportedBefore] == 1
			if got := slices.SortedFunc(maps.Keys(it.Identities(f.stored())), compareIdentities); !slices.Equal(got, slices.SortedFunc(maps.Keys(it.Identities(slices.Concat(all...))), compareIdentities)) {
				t.Errorf("killed at write %d: %d distinct spans are stored", kill, len(got))
			}
			for _, key := range f.keys("acme/blocks/") {
				if path := strings.Split(key, "/"); path[3] == block.MetaObject && f.state().Block(ulid.MustParse(path[2])) == nil {
					t.Errorf("killed at write %d: %s is of a complete block that nothing will delete", kill, key)
				}
			}
		}
	})
}

func compareIdentities(a, b [32]byte) int { return bytes.Compare(a[:], b[:]) }

func TestDeletedStaysDeleted(t *testing.T) {
	f, ctx := newFixture(t), t.Context()
	many := manifest.AddTombstone{ID: ulid.Make()}
	ids := it.Must(deletion.NewBuilder(ctx, f.Store, acme, many.ID, deletion.IDs{}))
	list := []trace.ID{trace.ID(it.TraceID(2))}
	for n := range uint64(2 * deletion.MaxInline) {
		list = append(list, trace.ID(it.TraceID(1000+n)))
	}
	it.Must(0, ids.Add(ctx, list))
	many.Runs = it.Must(ids.Save(ctx)).Runs
	for _, op := range []manifest.AddTombstone{
		many,
		{ID: ulid.Make(), Traces: []trace.ID{trace.ID(it.TraceID(1))}},
		{ID: ulid.Make(), StoredBefore: now.Add(-5 * day).UnixNano()},
		{ID: ulid.Make(), Attribute: "span.password", StartedBefore: Nanos(now.Add(-2 * day))},
		{ID: ulid.Make(), Attribute: "span.card", Traces: []trace.ID{trace.ID(it.TraceID(5))}},
	} {
		it.Must(f.Manifests.AddTombstone(ctx, acme, op))
	}
	password, card := it.Text("password", "hunter2"), it.Text("card", "4111")
	first := f.unit("first", ago(1, day), ago(2, day), ago(3, 6*day),
		it.Request("shop", it.Span(4, 1, now.Add(-3*day), password, card), it.Span(5, 1, now.Add(-day), password, card)))
	r := f.run(then(first, func() error { // a deletion during the import
		_, err := f.Manifests.AddTombstone(ctx, acme, manifest.AddTombstone{ID: ulid.Make(), Traces: []trace.ID{trace.ID(it.TraceID(6))}})
		return err
	}), f.unit("second", ago(6, 4*day)))
	if want := ([Reasons]int64{Deleted: 3, TenantDeleted: 1}); r.LeftOut != want {
		t.Errorf("left out %v, want %v", r.LeftOut, want)
	}
	it.SameSpans(t, f.stored(), it.Request("shop", it.Span(4, 1, now.Add(-3*day), card), it.Span(5, 1, now.Add(-day), password)))
	for _, e := range f.state().Blocks {
		if e.AppliedTombstones != 0 {
			t.Errorf("block %s would escape a deletion that came while it was written", e.ID)
		}
	}
	f.says("when the tenant was deleted", "5 deletions", "--- begins", "3 spans: in deleted traces")
}

func TestTenantIsDeletedDuringImport(t *testing.T) {
	f := newFixture(t)
	r := f.run(then(f.unit("a", ago(1, day)), func() error {
		_, err := f.Manifests.AddTombstone(t.Context(), acme, manifest.AddTombstone{ID: ulid.Make(), StoredBefore: now.UnixNano()})
		return err
	}))
	if r.Imported != 0 || r.Problems != 1 || len(f.keys("acme/blocks/")) > 0 {
		t.Errorf("%+v; objects: %v", r, f.keys("acme/blocks/"))
	}
}

func TestAppliesTenantLimits(t *testing.T) {
	f := newFixture(t)
	it.Must(it.Must(limits.New(limits.DefaultConfig(), limits.Options{Store: f.Store})).Replace(t.Context(), acme,
		[]byte(`{"ingest": {"drop_attributes": ["span.password"], "max_span_age": "1h"}}`), ""))
	f.Limits = it.Must(limits.Load(t.Context(), limits.DefaultConfig(), f.Store, acme))
	f.run(f.unit("a", it.Request("shop", it.Span(1, 1, now.Add(-day), it.Text("password", "hunter2")))))
	if got := f.stored(); len(it.Identities(got)) != 1 || bytes.Contains(got, []byte("hunter2")) {
		t.Errorf("stored %v", it.Decode(got))
	}
	it.Must(0, f.Store.Put(t.Context(), "acme/overrides.json", []byte(`{"ingest": {"drop_att`)))
	if _, err := limits.Load(t.Context(), limits.DefaultConfig(), f.Store, acme); err == nil {
		t.Error("damaged overrides are replaced by the defaults")
	}
}

func TestLeavesOutLogRecords(t *testing.T) {
	f := newFixture(t)
	span := it.Span(1, 1, now.Add(-day))
	span.Events = []*tracepb.Span_Event{{Name: "retry", Attributes: []*commonpb.KeyValue{it.Text("log.body", "clew.log")}}}
	sent := it.Request("shop", span)
	span.Events = append(span.Events, &tracepb.Span_Event{Name: "log", Attributes: []*commonpb.KeyValue{it.Text("clew.log", "log")}})
	f.run(f.unit("downloaded", it.Request("shop", span)))
	it.SameSpans(t, f.stored(), sent)
}

func TestDamageCostsOnlyItself(t *testing.T) {
	f := newFixture(t)
	noID := it.Span(0, 1, now.Add(-day))
	units := []Unit{then(f.unit("cut", ago(1, day)), func() error { return errors.New("it ends early") }),
		f.unit("odd", it.Request("shop", noID, it.Span(2, 1, now.Add(-2*day)))), f.unit("garbled", ago(3, 3*day), []byte{0x0a, 0x7f})}
	r := f.run(units...)
	if r.Problems != 3 || r.LeftOut[Invalid] != 1 {
		t.Errorf("%+v", r)
	}
	for _, want := range []string{"cannot read cut: it ends early", "cannot read odd: 1 of its spans: invalid_trace_id", "cannot read garbled: malformed"} {
		if !strings.Contains(strings.Join(f.reports, "\n"), want) {
			t.Errorf("%q is not in %q", want, f.reports)
		}
	}
	it.SameSpans(t, f.stored(), slices.Concat(ago(1, day), ago(2, 2*day), ago(3, 3*day)))
	if f.run(units...); !slices.Equal(f.reads, []string{"cut", "garbled"}) {
		t.Errorf("the next run reads %v", f.reads)
	}
}

func TestStopsWhenSourceIsDown(t *testing.T) {
	f := newFixture(t)
	_, err := f.try(f.unit("a", ago(1, day)), then(f.unit("b", ago(2, day+time.Second)), func() error { return ErrSourceDown }), f.unit("c", ago(3, 3*day)))
	if !errors.Is(err, ErrSourceDown) || len(f.reads) != 2 || len(it.Identities(f.stored())) != 2 {
		t.Errorf("%v, after reading %v", err, f.reads)
	}
}

func TestMemoryIsBounded(t *testing.T) {
	f := newFixture(t)
	f.MemoryBytes = 4 << 20
	j := it.Must(New(t.Context(), f.Options))
	j.Select([]Unit{{Times: Always, Read: func(_ context.Context, _ Range, out Output) error {
		for n := range uint64(200) {
			value := strings.Repeat(fmt.Sprintf("%04d", n), 16<<10)
			it.Must(0, out.Spans(it.Request("shop", it.Span(n+1, 1, now.Add(-time.Duration(1+n%3)*day), it.Text("text", value)))))
			total := int64(0)
			for _, h := range j.hours {
				if h.set != nil {
					total += h.set.Bytes()
				}
			}
			if total > f.MemoryBytes {
				t.Fatalf("%d bytes in memory", total)
			}
		}
		return nil
	}}})
	if r := it.Must(j.Run(t.Context())); r.Imported != 200 || r.Blocks <= 3 {
		t.Errorf("%+v", r)
	}
}

func TestProgressWhileItRuns(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		f := newFixture(t)
		slow := func() error { time.Sleep(4 * time.Second); return nil }
		j := it.Must(New(t.Context(), f.Options))
		j.Select([]Unit{then(f.unit("a", ago(1, day), ago(2, day)), slow), then(f.unit("b", ago(3, 2*day)), slow), then(f.unit("c", ago(4, 3*day)), slow)})
		stop := (&Printer{Progress: &f.printed, Unit: "block"}).Follow(j, 5*time.Second)
		it.Must(j.Run(t.Context()))
		stop()
		f.says("5s: 1 of 3 blocks; 3 spans read", "2 imported\n10s: 2 of 3 blocks; 4 spans read", "3 imported\n12s: 3 of 3 blocks; 4 spans read", "4 imported\n")
	})
}

func TestDryRunWritesNothing(t *testing.T) {
	f := newFixture(t)
	f.DryRun = true
	if r := f.run(f.unit("a", ago(1, day), ago(2, 20*day))); r.Imported != 1 || r.LeftOut[PastRetention] != 1 || len(f.keys("")) > 0 {
		t.Errorf("%+v; objects: %v", r, f.keys(""))
	}
}

func TestRecentFrom(t *testing.T) {
	f := newFixture(t)
	it.Must(0, f.Store.Put(t.Context(), "acme/state/remote_write.main", []byte("state")))
	saved := it.Must(f.Store.Stat(t.Context(), "acme/state/remote_write.main")).Modified
	for _, c := range []struct {
		Watchers
		id          tenant.ID
		since, want time.Duration // since the state was saved; before now
		what        string
	}{
		{Watchers{}, "other", 0, 0, ""},
		{Watchers{}, acme, day, 0, ""}, // remote write was turned off
		{Watchers{Alerts: true}, "other", 0, 73 * time.Hour, "alerts"},
		{Watchers{RemoteWrite: true, MaxLateness: day}, "other", 0, time.Hour, "the counters of remote write"},
		{Watchers{MaxLateness: day}, acme, 0, 26 * time.Hour, "the counters of remote write"},
		{Watchers{RemoteWrite: true, MaxLateness: day}, acme, day, 50 * time.Hour, "the counters of remote write"},
		{Watchers{Alerts: true, RemoteWrite: true, MaxLateness: day}, acme, 0, 73 * time.Hour, "alerts or the counters of remote write"},
		{Watchers{Alerts: true, RemoteWrite: true, MaxLateness: 30 * day}, acme, 0, 7*day + 2*time.Hour, "alerts or the counters of remote write"},
	} {
		at := saved.Add(c.since)
		from, what, err := c.RecentFrom(t.Context(), f.Store, c.id, f.Policy, at)
		if err != nil || what != c.what || from.IsZero() != (c.want == 0) || c.want != 0 && at.Sub(from) != c.want {
			t.Errorf("%+v: %v before now, for %q, %v", c, at.Sub(from), what, err)
		}
	}
}

func TestLeavesOutSpanWithTooManyParts(t *testing.T) {
	f := newFixture(t)
	good := it.Span(1, 1, now.Add(-day))
	huge := it.Span(2, 1, now.Add(-day))
	for range 100_001 {
		huge.Attributes = append(huge.Attributes, it.Text("", ""))
	}
	r := f.run(f.unit("file", it.Request("shop", huge, good)))
	it.SameSpans(t, f.stored(), it.Request("shop", good))
	if r.LeftOut[Invalid] != 1 || len(f.reports) != 1 || !strings.Contains(f.reports[0], "too_many_parts") {
		t.Errorf("%+v, %q", r, f.reports)
	}
}
