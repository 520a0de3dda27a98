package limits

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/setting"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
	"github.com/clewtrace/clew/storage/storagetest/testwait"
	"github.com/clewtrace/clew/storage/tenant"
)

func open(t *testing.T, cfg Config, store backend.Store) *Source {
	t.Helper()
	s, err := New(cfg, Options{Store: store})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() { s.Run(ctx) })
	t.Cleanup(func() { cancel(); wg.Wait() })
	return s
}

func newStore(t *testing.T) backend.Store {
	t.Helper()
	store, err := local.Open(vfs.NewMemory(), "store")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = store.Close() })
	return store
}

func quick() Config {
	c := DefaultConfig()
	c.Reload = 100 * time.Millisecond
	return c
}

// TestPrecedence has a limit said in all three places.
func TestPrecedence(t *testing.T) {
	c := quick()
	c.Ingest.RateBytes, c.Query.MaxResults = 1000, 10
	c.File = filepath.Join(t.TempDir(), "limits.yaml")
	write := func(doc string) {
		t.Helper()
		if err := os.WriteFile(c.File+".new", []byte(doc), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(c.File+".new", c.File); err != nil {
			t.Fatal(err)
		}
	}
	write("# of single tenants\nacme:\n  ingest: {rate_bytes: 2kB, burst_bytes: 3000}\n")
	s := open(t, c, newStore(t))
	rate := func(id tenant.ID) setting.Bytes { return s.Of(id).Ingest.RateBytes }
	if rate("other") != 1000 || rate("acme") != 2000 || s.Of("acme").Query.MaxResults != 10 {
		t.Errorf("other %d, acme %+v", rate("other"), s.Of("acme"))
	}
	tag, err := s.Replace(t.Context(), "acme", []byte(`{"ingest": {"rate_bytes": 5000}}`), "")
	if err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the API", func() bool { return rate("acme") == 5000 && s.Of("acme").Ingest.BurstBytes == 3000 })
	write("acme: {ingest: {rate_bytes: 7kB}}\nother: {query: {max_results: 3}}\n")
	testwait.Until(t, "the file", func() bool { return s.Of("other").Query.MaxResults == 3 })
	if rate("acme") != 5000 || s.Of("acme").Ingest.BurstBytes != 0 {
		t.Errorf("acme %+v", s.Of("acme").Ingest)
	}
	write("acme: {ingest: {rate_byte: 7kB}}\n")
	testwait.Until(t, "a bad file", func() bool { s.mu.Lock(); defer s.mu.Unlock(); return len(s.lastErrors) == 1 })
	if s.Of("other").Query.MaxResults != 3 {
		t.Error("a bad file took the old limits away")
	}
	if _, err := s.Replace(t.Context(), "acme", nil, tag); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "nothing set", func() bool { return rate("acme") == 7000 })
}

// TestStoreIsShared has two processes, one of which changes limits, and a third that starts
// later.
func TestStoreIsShared(t *testing.T) {
	store := newStore(t)
	a, b := open(t, quick(), store), open(t, quick(), store)
	b.Of("acme")
	if _, _, err := a.Patch(t.Context(), "acme", []byte(`{"query": {"concurrency": 4}}`)); err != nil {
		t.Fatal(err)
	}
	testwait.Until(t, "the other process", func() bool { return b.Of("acme").Query.Concurrency == 4 })
	c := open(t, quick(), store)
	testwait.Until(t, "after a start", func() bool { return c.Of("acme").Query.Concurrency == 4 })
	if n := b.Of("acme|other").Query.Concurrency; n != 4 {
		t.Errorf("a query of both: %d at once, want those of the strictest", n)
	}
}

// TestWriters has many writers who each read, add one and write; no addition may be lost,
// and of those that go by the same state one wins.
func TestWriters(t *testing.T) {
	s := open(t, quick(), newStore(t))
	const writers, rounds = 8, 5
	var wg sync.WaitGroup
	for w := range writers {
		wg.Go(func() {
			for n := 0; n < rounds; {
				doc, tag, err := s.Stored(t.Context(), "acme")
				var have struct {
					Query map[string]int `json:"query"`
				}
				if err == nil {
					err = json.Unmarshal(doc, &have)
				} else if errors.Is(err, ErrNone) {
					tag, err = "", nil
				}
				if err == nil {
					_, err = s.Replace(t.Context(), "acme", fmt.Appendf(nil, `{"query":{"concurrency":%d,"max_results":%d}}`, have.Query["concurrency"]+1, w+1), tag)
				}
				switch {
				case err == nil:
					n++
				case errors.Is(err, ErrChanged):
				default:
					t.Error(err)
					return
				}
			}
		})
	}
	wg.Wait()
	doc, _, err := s.Stored(t.Context(), "acme")
	if err != nil || !strings.Contains(string(doc), fmt.Sprintf(`"concurrency":%d,`, writers*rounds)) {
		t.Errorf("%d additions became %s, %v", writers*rounds, doc, err)
	}
	if _, err := s.Replace(t.Context(), "acme", []byte(`{"query":{"max_results":1}}`), "another"); !errors.Is(err, ErrChanged) {
		t.Errorf("a state that never was: %v", err)
	}
	if _, err := s.Replace(t.Context(), "acme", []byte(`{"query":{"max_results":1}}`), ""); !errors.Is(err, ErrChanged) {
		t.Errorf("as if nothing was set: %v", err)
	}
}

func TestPatch(t *testing.T) {
	s := open(t, quick(), newStore(t))
	for _, c := range []struct{ patch, want string }{
		{`{"query":{"max_results":5},"ingest":{"drop_attributes":["span.a"]}}`, `{"ingest":{"drop_attributes":["span.a"]},"query":{"max_results":5}}`},
		{`{"query":{"concurrency":2}}`, `{"ingest":{"drop_attributes":["span.a"]},"query":{"concurrency":2,"max_results":5}}`},
		{`{"ingest":null,"query":{"max_results":null}}`, `{"query":{"concurrency":2}}`},
		{`{"query":null}`, `{}`},
	} {
		if got, _, err := s.Patch(t.Context(), "acme", []byte(c.patch)); err != nil || string(got) != c.want {
			t.Errorf("%s: %s, %v; want %s", c.patch, got, err, c.want)
		}
	}
	if _, _, err := s.Stored(t.Context(), "acme"); !errors.Is(err, ErrNone) {
		t.Errorf("everything was taken back: %v", err)
	}
}

// TestOnlyLossesAreRefused starts with a doubtful retention that an earlier release has stored.
func TestOnlyLossesAreRefused(t *testing.T) {
	ctx, s := t.Context(), open(t, quick(), newStore(t))
	if _, err := s.swap(ctx, "acme", []byte(`{"findings":{"retention":"6m"}}`), ""); err != nil {
		t.Fatal(err)
	}
	_, tag, err := s.Patch(ctx, "acme", []byte(`{"query":{"max_results":5}}`))
	if err != nil {
		t.Fatal(err)
	}
	for doc, want := range map[string]string{`{"query":null}`: `"query" is null`, `{"findings":{"retention":"3m"}}`: "m means minutes"} {
		if _, err := s.Replace(ctx, "acme", []byte(doc), tag); !errors.As(err, new(*InvalidError)) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", doc, err, want)
		}
	}
	if _, err := s.Replace(ctx, "acme", []byte(`{"query":{"max_results":6},"ingest":null}`), tag); err != nil {
		t.Error(err)
	}
}

// TestRefused has what cannot be set, and the words for it.
func TestRefused(t *testing.T) {
	s := open(t, quick(), newStore(t))
	for doc, want := range map[string]string{
		`{"ingest":{"rate":1}}`:                       "unknown key ingest.rate; did you mean ingest.rate_bytes?",
		`{"rate_bytes":1}`:                            "did you mean logs.rate_bytes?",
		`{"ingest":{"rate_bytes":-1}}`:                "ingest.rate_bytes: want bytes",
		`{"ingest":{"rate_bytes":null}}`:              "has no value",
		`{"ingest":{"rate_strategy":"both"}}`:         `"both" is not local or global`,
		`{"query":{"max_results":-1}}`:                "query.max_results: -1 is below",
		`{"query":{"max_results":1,"max_results":2}}`: "appears twice",
		`{"ingest":{"drop_attributes":"span.a"}}`:     "want a list",
		`{"ingest":{"drop_attributes":["password"]}}`: "want span.KEY",
		`{"ingest":{"drop_attributes":["span.a*b"]}}`: "want span.KEY",
		`{"ingest":{"hash_attributes":["span.a"]}}`:   "limits.hash_key",
		`{"query":[]}`:                                "want keys with values",
		`[1]`:                                         "no JSON",
		`{"query":{}} {}`:                             "data after the JSON",
		`{`:                                           "no JSON",
		`{"ingest":{"max_span_age":"a year"}}`:        "want a duration",
		`{"ingest":{"usage_attribute":{"a":1}}}`:      "want a single value",
		`{"query":{"max_results":1}, "x":"` + strings.Repeat("x", maxObject) + `"}`: "at most",
	} {
		var bad *InvalidError
		if _, err := s.Replace(t.Context(), "acme", []byte(doc), ""); !errors.As(err, &bad) || !strings.Contains(err.Error(), want) {
			t.Errorf("%.80s: %v; want %q", doc, err, want)
		}
	}
	if _, _, err := s.Stored(t.Context(), "acme"); !errors.Is(err, ErrNone) {
		t.Errorf("something was set: %v", err)
	}
}

func TestJSONIsReadBack(t *testing.T) {
	l := Limits{Ingest: Ingest{RateBytes: 1 << 20, RateStrategy: "global", MaxSpanAge: time.Hour, DropAttributes: []string{"span.a"}}, Query: Query{MaxResults: 7},
		Logs: Logs{Mode: "enabled", MinSeverity: "info"}, Findings: Findings{Notify: true, MinSeverity: "critical", SlowBurn: 0.02, CustomerAttributes: []string{"account.id"}}}
	d, err := parse(l.JSON(), fromClient)
	var got Limits
	if err = errors.Join(err, apply(&got, d)); err != nil || string(got.JSON()) != string(l.JSON()) {
		t.Errorf("%s became %s, %v", l.JSON(), got.JSON(), err)
	}
}

func TestRules(t *testing.T) {
	l := &Limits{Ingest: Ingest{DropAttributes: []string{"span.secret", ".pass*"}, HashAttributes: []string{"span.user"}, KeepAttributes: []string{"span.http.*", "resource.k8s.*"}}}
	l.addLists(&Ingest{})
	r, bad := newRules(&l.Ingest, l.allowlists, "key")
	if bad != nil {
		t.Fatal(bad)
	}
	for _, c := range []struct {
		scope Scope
		key   string
		want  Action
	}{
		{Span, "secret", Drop}, {Span, "secrets", Drop}, {Event, "secret", Keep}, {Event, "password", Drop}, {Resource, "pass", Drop},
		{Span, "user", Hash}, {Event, "user", Keep}, {Span, "http.route", Keep}, {Span, "httproute", Drop},
		{Resource, "k8s.pod", Keep}, {Resource, "host", Drop}, {Resource, "service.name", Keep}, {Span, "service.name", Drop}, {Link, "any", Keep},
	} {
		if got := r.Of(c.scope, []byte(c.key)); got != c.want {
			t.Errorf("%s.%s: %d, want %d", scopeNames[c.scope], c.key, got, c.want)
		}
	}
	other, _ := newRules(&Ingest{HashAttributes: []string{"span.user"}}, nil, "other")
	if a, b := string(r.Hash(nil, []byte("ann"))), string(other.Hash(nil, []byte("ann"))); len(a) != HashSize || a == b || a != string(r.Hash(nil, []byte("ann"))) {
		t.Errorf("hashes %s, %s", a, b)
	}
}

func TestNothingConfigured(t *testing.T) {
	var s *Source
	if l := s.Of("a"); l.Rules() != nil || l.Ingest.RateBytes != 0 {
		t.Errorf("%+v", l)
	}
	if l := open(t, quick(), nil).Of("a"); l.Rules() != nil {
		t.Errorf("%+v", l)
	}
}

func BenchmarkOf(b *testing.B) {
	s, err := New(DefaultConfig(), Options{})
	if err != nil {
		b.Fatal(err)
	}
	ids := []tenant.ID{tenant.ID(fmt.Sprint("tenant-", b.N)), tenant.ID(fmt.Sprint("other-", b.N))}
	b.ReportAllocs()
	for n := 0; b.Loop(); n++ {
		s.Of(ids[n&1])
	}
}
