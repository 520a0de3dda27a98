package limits

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"testing/synctest"
	"time"

	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/tenant"
)

// late is a store that answers after a Source has given up.
type late struct{ backend.Store }

func (s late) Read(ctx context.Context, key string, known backend.Tag) ([]byte, backend.Tag, error) {
	select {
	case <-ctx.Done():
		return nil, "", ctx.Err()
	case <-time.After(10 * storeTimeout):
		return s.Store.Read(ctx, key, known)
	}
}

// TestLoadWaits reads the overrides of the file and of a slow store.
func TestLoadWaits(t *testing.T) {
	cfg := DefaultConfig()
	cfg.File = filepath.Join(t.TempDir(), "limits.yaml")
	if err := os.WriteFile(cfg.File, []byte("acme: {ingest: {max_span_age: 2h}}\nshop: {ingest: {max_span_age: 2h}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		store := (&backendtest.Memory{}).Client(nil)
		if err := store.Put(t.Context(), objectKey("acme"), seal([]byte(`{"ingest":{"max_span_age":"1h"}}`))); err != nil {
			t.Fatal(err)
		}
		for id, want := range map[tenant.ID]time.Duration{"acme": time.Hour, "shop": 2 * time.Hour, "other": cfg.Ingest.MaxSpanAge} {
			l, err := Load(t.Context(), cfg, late{store}, id)
			if err != nil {
				t.Fatal(err)
			}
			if l.Ingest.MaxSpanAge != want {
				t.Errorf("%s: max_span_age is %s, want %s", id, l.Ingest.MaxSpanAge, want)
			}
		}
	})
}

// TestLoadFails covers the overrides that a Source would go on without.
func TestLoadFails(t *testing.T) {
	memory := &backendtest.Memory{}
	store := memory.Client(nil)
	for name, object := range map[string][]byte{
		"damaged":     []byte(`{"ingest": {"drop_att`),
		"unknown key": seal([]byte(`{"ingest":{"no_such_limit":1}}`)),
		"bad value":   seal([]byte(`{"ingest":{"max_span_age":"soon"}}`)),
	} {
		if err := store.Put(t.Context(), objectKey("acme"), object); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(t.Context(), DefaultConfig(), store, "acme"); err == nil {
			t.Errorf("%s: the defaults replace the overrides", name)
		}
	}
	errDown := errors.New("the store is down")
	down := memory.Client(func(_, _ string, _ func() error) error { return errDown })
	if _, err := Load(t.Context(), DefaultConfig(), down, "acme"); !errors.Is(err, errDown) {
		t.Errorf("got %v, want %v", err, errDown)
	}
}

// TestReadingNeedsNoHashKey has overrides that hash attributes, and a configuration without the secret.
func TestReadingNeedsNoHashKey(t *testing.T) {
	store := (&backendtest.Memory{}).Client(nil)
	overrides := `{"ingest":{"hash_attributes":["span.user.id"]},"metrics":{"weight_attribute":"SampleRate"}}`
	if err := store.Put(t.Context(), objectKey("acme"), seal([]byte(overrides))); err != nil {
		t.Fatal(err)
	}
	if _, err := Load(t.Context(), DefaultConfig(), store, "acme"); err == nil {
		t.Error("Load returns limits that hash without the secret")
	}
	withKey := DefaultConfig()
	withKey.HashKey = "secret"
	want, err := Load(t.Context(), withKey, store, "acme")
	if err != nil {
		t.Fatal(err)
	}
	got, err := LoadDerived(t.Context(), DefaultConfig(), store, "acme")
	if err != nil || got == nil || !reflect.DeepEqual(got, want.Derived()) {
		t.Errorf("got %+v, %v, want %+v", got, err, want.Derived())
	}
}
