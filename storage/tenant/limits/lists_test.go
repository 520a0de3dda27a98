package limits

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/tenant"
)

func withFile(t *testing.T, text string) Config {
	t.Helper()
	cfg := DefaultConfig()
	cfg.HashKey = "key"
	cfg.File = filepath.Join(t.TempDir(), "limits.yaml")
	if err := os.WriteFile(cfg.File, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return cfg
}

func checkActions(t *testing.T, s *Source, id tenant.ID, want map[string]Action) {
	t.Helper()
	for key, action := range want {
		if got := s.Of(id).Rules().Of(Span, []byte(key)); got != action {
			t.Errorf("tenant %s, %q: action %d, want %d", id, key, got, action)
		}
		if got := s.Of(id.Logs()).Rules().Of(Event, []byte(key)); got != action {
			t.Errorf("log records of tenant %s, %q: action %d, want %d", id, key, got, action)
		}
	}
}

func TestNamesDoWhatTheySay(t *testing.T) {
	for entry, key := range map[string]string{
		`span."card number"`: "card number", `."a,b"`: "a,b", `span.http."x y".z`: "http.x y.z", `span."say \"a\""`: `say "a"`,
		"span.password ": "password", `span."card "*`: "card holder", `."card *"`: "card holder", "span.*": "any", ".2fa": "2fa",
		"span.Authorization": "authorization", "span.token": "TOKEN", `span."items[0]"`: "items[0]", "span.name": "name",
	} {
		cfg := DefaultConfig()
		cfg.Ingest.DropAttributes = []string{entry}
		checkActions(t, open(t, cfg, nil), "a", map[string]Action{key: Drop})
	}
}

func TestNamesThatWouldDoNothingAreRefused(t *testing.T) {
	s := open(t, withFile(t, "{}"), newStore(t))
	for _, entry := range []string{
		"span.a span.b", "span.a,span.b", "span.a, span.b", "span.a;span.b", "span.a|span.b", "span.a\nspan.b", "span.a,", "span.card number",
		"span.'a'", "span.`a`", "span.“a”", `"span.a"`, `span."a`, `span["a"]`, `span.h.["a"]`, " span.a", "span. a", "span .a", "span.a\u200b",
		"Span.a", "spans.a", "a", "http.url", "parent.span.a", "name", "span:name", "statusMessage", "event:name",
		"*.a", "span.*.a", "span.a**", `span.a\..*`, "span.a.+", "span.a?", "span.a.", "span..a", "span.a:", "span.a=hunter2", "{span.a}", "", ".",
	} {
		for _, key := range []string{"drop_attributes", "hash_attributes", "keep_attributes"} {
			doc := fmt.Sprintf(`{"ingest": {%q: ["span.fine", %+q]}}`, key, entry)
			_, inFile := New(withFile(t, "a: "+doc), Options{})
			_, _, patched := s.Patch(t.Context(), "a", []byte(doc))
			_, replaced := s.Replace(t.Context(), "a", []byte(doc), "")
			for _, err := range []error{inFile, patched, replaced} {
				if err == nil || !strings.Contains(err.Error(), key) || strings.Contains(err.Error(), "hunter2") {
					t.Errorf("%s: %v", doc, err)
				}
			}
		}
	}
}

func TestStoredNamesKeepTheirMeaning(t *testing.T) {
	const stored = `{"ingest":{"drop_attributes":["span.a, span.b","span.card number","span.c"]},"query.max_results":3,` +
		`"links":{"trace":["Logs https://example.com/?token=<hidden>"]}}`
	store := newStore(t)
	if err := store.Put(t.Context(), objectKey("a"), seal([]byte(stored))); err != nil {
		t.Fatal(err)
	}
	var log strings.Builder
	s, err := New(DefaultConfig(), Options{Store: store, Logger: slog.New(slog.NewTextHandler(&log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	checkActions(t, s, "a", map[string]Action{"card number": Drop, "c": Drop, "d": Keep})
	if s.Of("a").Query.MaxResults != 3 || !strings.Contains(log.String(), "span.a, span.b") {
		t.Errorf("%+v, and the log has %s", s.Of("a").Query, &log)
	}
	if _, _, err := s.Patch(t.Context(), "a", []byte(`{"query":{"concurrency":2}}`)); err != nil {
		t.Errorf("another change: %v", err)
	}
}

func TestListsAddUp(t *testing.T) {
	cfg := withFile(t, `
"*": {ingest: {drop_attributes: [span.all]}}
own: {ingest: {drop_attributes: [span.file], hash_attributes: [span.password]}}
empty: {ingest: {drop_attributes: [], hash_attributes: []}}
"null": {ingest: {drop_attributes: null, hash_attributes: null}}
blank:
`)
	cfg.Ingest.DropAttributes = []string{".password"}
	cfg.Ingest.HashAttributes = []string{"span.user"}
	s := open(t, cfg, newStore(t))
	for _, id := range []tenant.ID{"own", "empty"} {
		if _, _, err := s.Patch(t.Context(), id, []byte(`{"ingest":{"drop_attributes":["span.api"],"hash_attributes":[]}}`)); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []tenant.ID{"own", "empty", "null", "blank", "unlisted"} {
		checkActions(t, s, id, map[string]Action{"password": Drop, "all": Drop, "user": Hash, "other": Keep})
	}
	checkActions(t, s, "own", map[string]Action{"file": Drop, "api": Drop})
	checkActions(t, s, "empty", map[string]Action{"file": Keep, "api": Drop})
}

func TestAllowlistsOnlyNarrow(t *testing.T) {
	cfg := withFile(t, `
wider: {ingest: {keep_attributes: [span.*]}}
narrower: {ingest: {keep_attributes: [span.http.route]}}
elsewhere: {ingest: {keep_attributes: [resource.host.name]}}
events: {ingest: {keep_attributes: [event.*]}}
empty: {ingest: {keep_attributes: []}}
hashing: {ingest: {hash_attributes: [span.email]}}
`)
	cfg.Ingest.KeepAttributes = []string{"span.http.*"}
	cfg.Ingest.HashAttributes = []string{"span.user"}
	s := open(t, cfg, nil)
	for _, id := range s.Listed() {
		checkActions(t, s, id, map[string]Action{"email": Drop, "http.route": Keep, "user": Hash})
	}
	checkActions(t, s, "narrower", map[string]Action{"http.url": Drop})
}

func TestFileHasVariablesAndMergeKeys(t *testing.T) {
	t.Setenv("RESULTS", "7")
	cfg := withFile(t, `
a: &a
  query:
    max_results: ${RESULTS}
  metrics:
    operation_patterns: ["^job-(\\w+)-(?P<queue>\\w+)$ => ${1} ${queue}"]
b: {<<: *a, logs: {errors_only: true}}
`)
	s, err := New(cfg, Options{})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(cfg.File, []byte(`b: {query: {max_results: "${UNSET}"}}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := s.readFile(); err == nil || !strings.Contains(err.Error(), "tenant b: line 1: query.max_results: the environment variable UNSET is not set") {
		t.Errorf("a reload with an unset variable: %v", err)
	}
	if l := s.Of("b"); l.Query.MaxResults != 7 || !l.Logs.ErrorsOnly || !strings.HasSuffix(l.Metrics.OperationPatterns[0], "=> ${1} ${queue}") {
		t.Errorf("%+v", l)
	}
}

func TestOverridesCannotReadTheEnvironment(t *testing.T) {
	t.Setenv("SECRET", "hunter2")
	store := newStore(t)
	s := open(t, DefaultConfig(), store)
	if _, _, err := s.Patch(t.Context(), "a", []byte(`{"ingest":{"usage_attribute":"${SECRET}"},"logs":{"keep_events":["${UNSET}"]}}`)); err != nil {
		t.Fatal(err)
	}
	for _, reader := range []*Source{s, open(t, DefaultConfig(), store)} {
		if got := string(reader.Of("a").JSON()); !strings.Contains(got, `"${SECRET}"`) || strings.Contains(got, "hunter2") {
			t.Errorf("the limits are %s", got)
		}
	}
	_, _, set := s.Patch(t.Context(), "a", []byte(`{"logs":{"mode":"${SECRET}"}}`))
	if !errors.As(set, new(*InvalidError)) || strings.Contains(set.Error(), "hunter2") {
		t.Errorf("a wrong value: %v", set)
	}
}

func TestStoredListsApplyWithoutTheHashKey(t *testing.T) {
	store := newStore(t)
	if err := store.Put(t.Context(), objectKey("a"), seal([]byte(`{"ingest":{"drop_attributes":["span.card"],"hash_attributes":["span.user"]}}`))); err != nil {
		t.Fatal(err)
	}
	checkActions(t, open(t, DefaultConfig(), store), "a", map[string]Action{"card": Drop, "user": Drop, "other": Keep})
}

func TestIdleTenantKeepsItsListsInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		d := newOffice(t, 1).all[0]
		_, tag, err := d.Patch(t.Context(), "a", []byte(`{"ingest":{"drop_attributes":["span.card"]}}`))
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * forgetAfter)
		d.hangs.Store(true)
		checkActions(t, d.Source, "a", map[string]Action{"card": Drop})

		d.hangs.Store(false)
		time.Sleep(2 * forgetAfter)
		if _, err := d.opts.Store.Swap(t.Context(), objectKey("a"), seal([]byte(empty)), tag); err != nil {
			t.Fatal(err)
		}
		if d.Of("a").Rules() != nil {
			t.Error("a list that was removed meanwhile still applies")
		}
	})
}

func TestListsApplyAfterAStartInAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		o := Options{Store: slow{&backendtest.Memory{}, &hangs}, CopyFile: filepath.Join(t.TempDir(), "data", CopyFile)}
		start := func() *Source {
			s, err := New(DefaultConfig(), o)
			if err != nil {
				t.Fatal(err)
			}
			return s
		}
		_, tag, err := start().Patch(t.Context(), "a", []byte(`{"ingest":{"drop_attributes":["span.card"]}}`))
		if err != nil {
			t.Fatal(err)
		}
		hangs.Store(true)
		checkActions(t, start(), "a", map[string]Action{"card": Drop, "other": Keep})

		hangs.Store(false)
		if _, err := o.Store.Swap(t.Context(), objectKey("a"), seal([]byte(empty)), tag); err != nil {
			t.Fatal(err)
		}
		for _, down := range []bool{false, true} {
			hangs.Store(down)
			if start().Of("a").Rules() != nil {
				t.Errorf("store down: %v: a list that was removed still applies", down)
			}
		}
	})
}
