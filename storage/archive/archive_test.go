package archive

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oklog/ulid/v2"

	at "github.com/clewtrace/clew/storage/archive/archivetest"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/deletion"
	"github.com/clewtrace/clew/storage/manifest"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/trace"
	"github.com/clewtrace/clew/storage/trace/tracetest"
)

var (
	epoch   = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	discard = slog.New(slog.DiscardHandler)
)

type fixture struct {
	*testing.T
	*at.Fixture
	s *Store
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{Fixture: at.New(t), T: t}
	f.s = f.process(nil)
	return f
}

// process returns the Store of another process.
func (f *fixture) process(around func(op, key string, do func() error) error) *Store {
	return New(f.Store.Client(around), DefaultConfig(), f.Manifest)
}

// spans returns some spans of trace n. Each has a password that names the trace.
func spans(n int, numbers ...int) []byte {
	var list []at.Span
	for _, i := range numbers {
		list = append(list, at.Span{Trace: n, N: i, Service: "cart", Name: "GET /cart", Start: epoch, Attributes: map[string]any{"password": fmt.Sprintf("secret-%d.", n), "n": i}})
	}
	return at.OTLP(list...)
}

func found(otlp []byte) func(context.Context) (*trace.Trace, error) {
	return func(context.Context) (*trace.Trace, error) { return trace.Assemble(otlp) }
}

func (f *fixture) add(n int, numbers ...int) {
	f.Helper()
	if _, err := f.s.Add(f.Context(), at.Tenant, at.ID(n), Note{By: "ann", Reason: fmt.Sprintf("reason-%d.", n), At: int64(n)}, found(spans(n, numbers...))); err != nil {
		f.Fatal(err)
	}
}

// count returns the number of archived spans of trace n, as a new process sees it.
func (f *fixture) count(n int) int {
	f.Helper()
	data, _, err := f.process(nil).Read(f.Context(), at.Tenant, at.ID(n))
	if err != nil {
		f.Fatal(err)
	} else if data == nil {
		return 0
	}
	return len(at.Must(trace.Assemble(data)).Spans)
}

func (f *fixture) keys() (keys []string) {
	_ = f.Store.List(f.Context(), prefix(at.Tenant), func(o backend.Object) error { keys = append(keys, o.Key); return nil })
	return keys
}

// stores reports whether any object of the archive has a text.
func (f *fixture) stores(text string) bool {
	return slices.ContainsFunc(f.keys(), func(key string) bool {
		b, _, _ := f.Store.Read(f.Context(), key, "")
		return bytes.Contains(at.Must(decompress(b, MaxTraceBytes)), []byte(text))
	})
}

func (f *fixture) purge(attribute string) {
	f.Helper()
	if done, why, err := f.process(nil).Purge(f.Context(), at.Tenant, &deletion.Record{ID: ulid.Make(), Attribute: attribute}); !done {
		f.Fatalf("purge: %s, %v", why, err)
	}
}

func TestAddListRelease(t *testing.T) {
	f := newFixture(t)
	if _, err := f.s.Add(t.Context(), at.Tenant, at.ID(9), Note{}, found(nil)); !errors.Is(err, ErrNoTrace) || len(f.keys()) > 0 {
		t.Errorf("an unknown trace: %v, objects %q", err, f.keys())
	}
	f.add(1, 1, 2)
	f.add(2, 1)
	// Archiving again adds spans, and may change the reason, but not who archived the trace, or when.
	at.Must(f.s.Add(t.Context(), at.Tenant, at.ID(1), Note{By: "bob", At: 5}, found(spans(1, 2, 3))))
	at.Must(f.s.Add(t.Context(), at.Tenant, at.ID(2), Note{By: "bob", Reason: "audit", At: 6}, found(nil)))
	var got []string
	for _, e := range at.Must(f.process(nil).List(t.Context(), at.Tenant)) {
		got = append(got, fmt.Sprint(e.Note, e.Spans, " ", e.Service, " ", e.Name, " ", e.Start == epoch.UnixMilli(), e.Duration))
	}
	if want := []string{"{ann audit 2 bob} 1 cart GET /cart true 1", "{ann reason-1. 1 } 3 cart GET /cart true 1"}; !slices.Equal(got, want) || f.count(1) != 3 || len(f.keys()) != 3 {
		t.Errorf("listed %q, want %q; objects %q", got, want, f.keys())
	}
	if other := at.Must(f.s.List(t.Context(), "bank")); len(other) > 0 {
		t.Errorf("another tenant lists %v", other)
	}
	if !at.Must(f.s.Release(t.Context(), at.Tenant, at.ID(1))) || at.Must(f.s.Release(t.Context(), at.Tenant, at.ID(1))) {
		t.Error("only the first release must find the trace")
	}
	if f.count(1) != 0 || f.count(2) != 1 || f.stores("secret-1.") || f.stores("reason-1.") {
		t.Error("the release must remove one trace with all its bytes")
	}
}

func TestOddSpansAreKeptWhole(t *testing.T) {
	f := newFixture(t)
	gen := tracetest.New(rand.New(rand.NewPCG(testseed.New(t), 0)), tracetest.Config{Traces: 8, Now: uint64(epoch.UnixNano())})
	var early, late [][]byte
	for range 20 {
		early, late = append(early, slices.Clone(gen.Request())), append(late, slices.Clone(gen.Request()))
	}
	for _, tr := range at.Must(trace.AssembleAll(early...)) {
		at.Must(f.s.Add(t.Context(), at.Tenant, tr.ID, Note{}, found(tr.Wire())))
	}
	blocks := []*manifest.Entry{f.AddBlock(epoch, early...), f.AddBlock(epoch, late...)}
	if err := f.s.KeepLateSpans(t.Context(), at.Tenant, blocks, discard); err != nil {
		t.Fatal(err)
	}
	for _, whole := range at.Must(trace.AssembleAll(slices.Concat(early, late)...)) {
		data, _, err := f.s.Read(t.Context(), at.Tenant, whole.ID)
		got, want := map[[32]byte]int{}, map[[32]byte]int{}
		if err = errors.Join(err, tracetest.Identities(got, data), tracetest.Identities(want, whole.Wire())); err != nil || fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("trace %s: %d spans, want %d: %v", whole.ID, len(got), len(want), err)
		}
	}
}

func TestLateSpans(t *testing.T) {
	f := newFixture(t)
	f.add(1, 1)
	f.add(2, 1)
	outOfWindow := f.AddBlock(epoch.Add(30*24*time.Hour), spans(1, 3))
	damaged, other := f.AddBlock(epoch, spans(2, 2)), f.AddBlock(epoch, spans(1, 1, 2), spans(3, 1))
	_ = f.Store.Delete(t.Context(), backend.BlockPrefix(at.Tenant, damaged.ID)+"data.parquet")
	blocks := []*manifest.Entry{damaged, other, outOfWindow}
	down := f.process(func(_, key string, do func() error) error {
		if strings.Contains(key, "/blocks/") {
			return backend.ErrUnavailable
		}
		return do()
	})
	if err := down.KeepLateSpans(t.Context(), at.Tenant, blocks, discard); err == nil {
		t.Error("retention may go on although the blocks could not be read")
	}
	var log bytes.Buffer
	if err := f.s.KeepLateSpans(t.Context(), at.Tenant, blocks, slog.New(slog.NewTextHandler(&log, nil))); err != nil || !strings.Contains(log.String(), damaged.ID.String()) {
		t.Errorf("a damaged block must be logged, and must not stop retention: %v, log %q", err, &log)
	}
	if got := []int{f.count(1), f.count(2), f.count(3)}; !slices.Equal(got, []int{3, 1, 0}) {
		t.Errorf("spans: %v", got)
	}
	before := f.keys()
	if err := f.s.KeepLateSpans(t.Context(), at.Tenant, blocks, discard); err != nil || !slices.Equal(f.keys(), before) || len(before) != 3 {
		t.Errorf("without new spans: %v, objects %q, before %q", err, f.keys(), before)
	}
}

func TestLimits(t *testing.T) {
	f := newFixture(t)
	f.add(1, 1)
	for key, cfg := range map[string]Config{"raise archive.max_traces": {1, 1 << 20}, "archive.max_traces is 0": {0, 1 << 20}, "archive.max_bytes": {9, 200}} {
		s := New(f.Store, cfg, f.Manifest)
		if _, err := s.Add(t.Context(), at.Tenant, at.ID(2), Note{}, found(spans(2, 1))); !errors.Is(err, ErrFull) || !strings.Contains(err.Error(), key) || len(f.keys()) != 2 {
			t.Errorf("%s: %v, objects %q", key, err, f.keys())
		}
		if _, err := s.Add(t.Context(), at.Tenant, at.ID(1), Note{}, found(spans(1, 1, 2))); err != nil {
			t.Errorf("%s: an archived trace cannot grow: %v", key, err)
		}
	}
	huge := at.OTLP(at.Span{Trace: 2, N: 1, Start: epoch, Attributes: map[string]any{"body": strings.Repeat("x", MaxTraceBytes)}})
	if _, err := f.s.Add(t.Context(), at.Tenant, at.ID(2), Note{}, found(huge)); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a huge trace: %v", err)
	}
}

func TestDeletionWins(t *testing.T) {
	for name, c := range map[string]struct {
		tombstone  manifest.AddTombstone
		counts     []int
		gone, kept []string
	}{
		"by ID":                 {manifest.AddTombstone{Traces: []trace.ID{at.ID(1)}}, []int{0, 1}, []string{"secret-1.", "reason-1."}, []string{"secret-2.", "reason-2."}},
		"the tenant":            {manifest.AddTombstone{StoredBefore: 1}, []int{0, 0}, []string{"secret-", "reason-"}, nil}, // whatever the clocks say
		"an attribute by ID":    {manifest.AddTombstone{Attribute: "span.password", Traces: []trace.ID{at.ID(1)}}, []int{2, 1}, []string{"secret-1."}, []string{"secret-2.", "reason-1."}},
		"an attribute of a day": {manifest.AddTombstone{Attribute: "span.password", StartedBefore: uint64(epoch.UnixNano() + 1)}, []int{2, 1}, []string{"secret-"}, []string{"reason-1."}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.add(1, 1, 2)
			f.add(2, 1)
			late := f.AddBlock(epoch, spans(1, 1, 2))
			f.Tombstone(c.tombstone)
			for _, step := range []string{"hidden", "purged"} {
				var answers []byte
				for n := 1; n <= 2; n++ {
					data, _, _ := f.s.Read(t.Context(), at.Tenant, at.ID(n))
					answers = fmt.Append(append(answers, data...), at.Must(f.s.List(t.Context(), at.Tenant)), at.Must(f.s.Entry(t.Context(), at.Tenant, at.ID(n))))
				}
				for _, text := range slices.Concat(c.gone, c.kept) {
					if want := slices.Contains(c.kept, text); bytes.Contains(answers, []byte(text)) != want || step == "purged" && f.stores(text) != want {
						t.Errorf("%s: %q must be present: %t", step, text, want)
					}
				}
				if got := []int{f.count(1), f.count(2)}; !slices.Equal(got, c.counts) {
					t.Errorf("%s: %v spans, want %v", step, got, c.counts)
				}
				f.purge(c.tombstone.Attribute)
				if err := f.s.KeepLateSpans(t.Context(), at.Tenant, []*manifest.Entry{late}, discard); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// TestArchivingDuringADeletion gives the writer spans from a querier that has not seen the tombstone.
func TestArchivingDuringADeletion(t *testing.T) {
	for _, attribute := range []string{"", "span.password"} {
		f := newFixture(t)
		f.add(2, 1)
		purged := false
		_, err := f.s.Add(t.Context(), at.Tenant, at.ID(1), Note{}, func(context.Context) (*trace.Trace, error) {
			if !purged {
				f.Tombstone(manifest.AddTombstone{Traces: []trace.ID{at.ID(1)}, Attribute: attribute})
				f.purge(attribute)
			}
			purged = true
			return trace.Assemble(spans(1, 1))
		})
		if errors.Is(err, ErrNoTrace) != (attribute == "") || f.stores("secret-1.") {
			t.Errorf("attribute %q: %v, the secret is stored: %t", attribute, err, f.stores("secret-1."))
		}
	}
	f := newFixture(t)
	r := &deletion.Record{ID: f.Tombstone(manifest.AddTombstone{StoredBefore: 1}), Tenant: at.Tenant, Kind: deletion.All}
	if err := deletion.Create(t.Context(), f.Store, r); err != nil {
		t.Fatal(err)
	}
	if _, err := f.s.Add(t.Context(), at.Tenant, at.ID(1), Note{}, found(spans(1, 1))); !errors.Is(err, ErrNoTrace) {
		t.Errorf("before every process hides the tenant: %v", err)
	}
	at.Must(deletion.Update(t.Context(), f.Store, at.Tenant, r.ID, func(r *deletion.Record) error { r.Hide(epoch); return nil }))
	f.add(2, 1)
	if f.purge(""); f.count(2) != 1 {
		t.Error("a trace that was archived after the deletion of its tenant is gone")
	}
}

// TestCrashAtEveryRequest stops a process before and after each request of each change. Another process must
// then find the trace as it was before or after the change, and a purge must leave none of its bytes.
func TestCrashAtEveryRequest(t *testing.T) {
	for name, c := range map[string]struct {
		do    func(f *fixture, s *Store) error
		after int
	}{
		"add": {func(f *fixture, s *Store) error {
			_, err := s.Add(f.Context(), at.Tenant, at.ID(1), Note{}, found(spans(1, 2)))
			return err
		}, 2},
		"late spans": {func(f *fixture, s *Store) error {
			return s.KeepLateSpans(f.Context(), at.Tenant, []*manifest.Entry{f.AddBlock(epoch, spans(1, 2))}, discard)
		}, 2},
		"release": {func(f *fixture, s *Store) error { _, err := s.Release(f.Context(), at.Tenant, at.ID(1)); return err }, 0},
		"redact": {func(f *fixture, s *Store) error {
			f.Tombstone(manifest.AddTombstone{Traces: []trace.ID{at.ID(1)}, Attribute: "span.password"})
			_, _, err := s.Purge(f.Context(), at.Tenant, &deletion.Record{Attribute: "span.password"})
			return err
		}, 1},
	} {
		for crash, steps := 0, 0; steps >= crash; crash++ {
			f := newFixture(t)
			f.add(1, 1)
			f.add(2, 1)
			var mu sync.Mutex
			dead := func() bool { mu.Lock(); defer mu.Unlock(); steps++; return steps > crash }
			steps = 0
			err := c.do(f, f.process(func(_, _ string, do func() error) error {
				if dead() {
					return backend.ErrUnavailable
				}
				if err := do(); !dead() {
					return err
				}
				return backend.ErrUnavailable
			}))
			if n := f.count(1); n != c.after && (err == nil || n != 1) {
				t.Errorf("%s, crash at %d: %d spans after %v", name, crash, n, err)
			}
			f.Tombstone(manifest.AddTombstone{Traces: []trace.ID{at.ID(1)}, Attribute: "span.password"})
			if f.purge("span.password"); f.stores("secret-1.") || f.count(2) != 1 {
				t.Errorf("%s, crash at %d: objects %q after the purge", name, crash, f.keys())
			}
		}
	}
}

type noConditions struct{ backend.Store }

func (noConditions) Swap(context.Context, string, []byte, backend.Tag) (backend.Tag, error) {
	return "", backend.ErrNoConditions
}

type lostResponses struct {
	backend.Store
	intN func(int) int
}

func (s lostResponses) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (backend.Tag, error) {
	tag, err := s.Store.Swap(ctx, key, data, old)
	if s.intN(2) == 0 {
		return "", backend.ErrConflict
	}
	return tag, err
}

func TestConcurrentChanges(t *testing.T) {
	var mu sync.Mutex
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	intN := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return rng.IntN(n)
	}
	for _, shared := range []bool{true, false} {
		testwait.Bubble(t, func(t *testing.T) {
			f := newFixture(t)
			alone := New(noConditions{f.Store}, DefaultConfig(), f.Manifest)
			var wg sync.WaitGroup
			for n := 1; n <= 6; n++ {
				s := alone
				if shared {
					s = New(lostResponses{f.Store.Client(func(_, _ string, do func() error) error { time.Sleep(time.Duration(intN(1e6))); return do() }), intN}, DefaultConfig(), f.Manifest)
				}
				wg.Go(func() {
					_, common := s.Add(t.Context(), at.Tenant, at.ID(0), Note{}, found(spans(0, n)))
					_, own := s.Add(t.Context(), at.Tenant, at.ID(n), Note{}, found(spans(n, 1)))
					_, released := s.Release(t.Context(), at.Tenant, at.ID(n+n%2*100))
					if err := errors.Join(common, own, released); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
			for n, want := range []int{6, 1, 0, 1, 0, 1, 0} {
				if got := f.count(n); got != want {
					t.Errorf("trace %d has %d spans, want %d", n, got, want)
				}
			}
		})
	}
}

func TestLookupsShareTheIndex(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		f, reads := newFixture(t), 0
		f.add(1, 1)
		reader := f.process(func(_, _ string, do func() error) error { reads++; return do() })
		has := func() []bool {
			return at.Must(reader.Has(t.Context(), at.Tenant, []trace.ID{at.ID(1), at.ID(2)}, true))
		}
		has()
		f.add(1, 2) // replaces the object that the reader knows
		f.add(2, 1)
		if got := has(); reads != 1 || !got[0] || got[1] {
			t.Errorf("%v after %d requests", got, reads)
		}
		if data, _, err := reader.Read(t.Context(), at.Tenant, at.ID(1)); err != nil || len(at.Must(trace.Assemble(data)).Spans) != 2 {
			t.Errorf("with an old index: %v", err)
		}
		at.Must(f.s.Release(t.Context(), at.Tenant, at.ID(1)))
		time.Sleep(cacheAge)
		if got := has(); got[0] || !got[1] {
			t.Errorf("later: %v", got)
		}
	})
}

func TestHangingStoreDelaysOnlyTheFirstLookup(t *testing.T) {
	testwait.Bubble(t, func(t *testing.T) {
		f := newFixture(t)
		f.add(1, 1)
		var hangs atomic.Bool
		reader := f.process(func(_, _ string, do func() error) error {
			if !hangs.Load() {
				return do()
			}
			time.Sleep(refreshTimeout)
			return context.DeadlineExceeded
		})
		lookUp := func() (time.Duration, error) {
			began := time.Now()
			has, err := reader.Has(t.Context(), at.Tenant, []trace.ID{at.ID(1)}, false)
			if !has[0] {
				t.Error("the archived trace is forgotten")
			}
			return time.Since(began), err
		}
		at.Must(lookUp())
		hangs.Store(true)
		time.Sleep(cacheAge)
		for i := range 60 {
			if took, err := lookUp(); err == nil || took > patience || i > 0 && took > impatience {
				t.Errorf("lookup %d: %v after %s", i, err, took)
			}
			time.Sleep(time.Second)
		}
		hangs.Store(false)
		time.Sleep(refreshTimeout)
		if _, err := lookUp(); err != nil {
			t.Errorf("after the outage: %v", err)
		}
	})
}

// TestChangeDuringBackup copies the index after a trace has changed, and only the objects that were there before.
func TestChangeDuringBackup(t *testing.T) {
	f := newFixture(t)
	f.add(1, 1, 2)
	f.add(2, 1)
	f.Commit(manifest.AddPin{Name: "backup"})
	listed := f.keys()
	f.add(1, 3)
	f.purge("")
	for _, key := range f.keys() {
		if !slices.Contains(listed, key) {
			_ = f.Store.Delete(t.Context(), key)
		}
	}
	f.Commit(manifest.DropPin{Name: "backup"})
	at.Must(f.s.Release(t.Context(), at.Tenant, at.ID(2)))
	if n := f.count(1); n != 2 {
		t.Errorf("the backup has %d spans, want the 2 from before the pin", n)
	}

	restore := f.Store.Backup()
	if f.add(1, 4); f.count(1) != 3 {
		t.Errorf("with a late span, the trace has %d", f.count(1))
	}
	restore()
	f.Tombstone(manifest.AddTombstone{Traces: []trace.ID{at.ID(1)}, Attribute: "span.password"})
	if f.purge("span.password"); f.count(1) != 2 || f.stores("secret-1.") {
		t.Errorf("objects after a redaction: %q", f.keys())
	}
}

func TestRedactionWaitsForBackup(t *testing.T) {
	f := newFixture(t)
	f.add(1, 1)
	f.Commit(manifest.AddPin{Name: "backup"})
	f.Tombstone(manifest.AddTombstone{Traces: []trace.ID{at.ID(1)}, Attribute: "span.password"})
	done, why, err := f.s.Purge(t.Context(), at.Tenant, &deletion.Record{ID: ulid.Make(), Attribute: "span.password"})
	if done || !strings.Contains(why, "pin") || err != nil {
		t.Errorf("with a pin: %t, %q, %v", done, why, err)
	}
	f.Commit(manifest.DropPin{Name: "backup"})
	if f.purge("span.password"); f.count(1) != 1 || f.stores("secret-1.") {
		t.Errorf("objects after the purge: %q", f.keys())
	}
}

func TestDamage(t *testing.T) {
	f := newFixture(t)
	f.add(1, 1)
	f.add(2, 1)
	for _, key := range f.keys()[:2] {
		_ = f.Store.Put(t.Context(), key, []byte("secret-1. is not zstd"))
	}
	if _, _, err := f.s.Read(t.Context(), at.Tenant, at.ID(1)); !errors.Is(err, ErrDamaged) {
		t.Errorf("reading a damaged trace: %v", err)
	}
	f.add(2, 1) // repairs it
	f.Tombstone(manifest.AddTombstone{Traces: []trace.ID{at.ID(1)}, Attribute: "span.password"})
	if f.purge("span.password"); f.count(2) != 1 || f.stores("secret-1.") {
		t.Errorf("objects after the purge: %q", f.keys())
	}
	for want, content := range map[string][]byte{"restore it": []byte("{}"), "a later version": compress([]byte(`{"format":2}`))} {
		_ = f.Store.Put(t.Context(), prefix(at.Tenant)+indexName, content)
		_, err := f.s.Add(t.Context(), at.Tenant, at.ID(3), Note{}, found(spans(3, 1)))
		if now, _, _ := f.Store.Read(t.Context(), prefix(at.Tenant)+indexName, ""); !strings.Contains(fmt.Sprint(err), want) || !bytes.Equal(now, content) {
			t.Errorf("%v, want %q and an unchanged index", err, want)
		}
	}
	_ = f.Store.Delete(t.Context(), prefix(at.Tenant)+indexName)
	if f.purge(""); len(f.keys()) > 0 {
		t.Errorf("without an index, a purge leaves %q", f.keys())
	}
}

// TestFormat1 reads objects as the first release of the archive wrote them.
func TestFormat1(t *testing.T) {
	f, id := newFixture(t), at.ID(1).String()
	_ = f.Store.Put(t.Context(), "shop/archive/"+id+"-3-abc.otlp.zst", compress(spans(1, 1, 2)))
	_ = f.Store.Put(t.Context(), "shop/archive/index", compress([]byte(`{"format":1,"epoch":4,"traces":[{"traceId":"`+id+`","by":"ann","reason":"r","at":5,"service":"s","name":"n",
		"start":6,"duration":0.5,"spans":2,"errors":1,"bytes":7,"rawBytes":8,"truncated":true,"object":"`+id+`-3-abc.otlp.zst","after":9}]}`)))
	want := Entry{id, Note{"ann", "r", 5, ""}, "s", "n", 6, 0.5, 2, 1, 7, 8, true, id + "-3-abc.otlp.zst", 9}
	if got := at.Must(f.s.List(t.Context(), at.Tenant)); len(got) != 1 || got[0] != want || f.count(1) != 2 {
		t.Errorf("got %+v", got)
	}
}
