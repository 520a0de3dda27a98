package savedqueries

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/clewtrace/clew/internal/cluster/duty"
	"github.com/clewtrace/clew/internal/vfs"
	"github.com/clewtrace/clew/storage/backend"
	"github.com/clewtrace/clew/storage/backend/local"
)

func openStore(t *testing.T) backend.Store {
	t.Helper()
	s, err := local.Open(vfs.OS{}, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

func named(t *testing.T, name string) Query {
	q, err := NewQuery(name, View{Query: "{ }"}, "", time.Now())
	if err != nil {
		t.Error(err)
	}
	return q
}

// lostAnswers performs writes but reports that they failed.
type lostAnswers struct{ backend.Store }

func (s lostAnswers) Swap(ctx context.Context, key string, data []byte, old backend.Tag) (backend.Tag, error) {
	_, _ = s.Store.Swap(ctx, key, data, old)
	return "", backend.ErrConflict
}

type noConditions struct{ backend.Store }

func (noConditions) Swap(context.Context, string, []byte, backend.Tag) (backend.Tag, error) {
	return "", backend.ErrNoConditions
}

func TestChangesAtOnce(t *testing.T) {
	for name, frontends := range map[string]func(backend.Store) []*Store{
		"several frontends": func(s backend.Store) []*Store { return []*Store{New(s), New(s), New(s), New(lostAnswers{s})} },
		"no conditions":     func(s backend.Store) []*Store { return slices.Repeat([]*Store{New(noConditions{s})}, 4) },
	} {
		store := openStore(t)
		var want, got []string
		var wg sync.WaitGroup
		for i, s := range frontends(store) {
			want = append(want, fmt.Sprint(i, "a"), fmt.Sprint(i, "c"))
			wg.Go(func() {
				var errs []error
				for _, letter := range []string{"a", "b", "c"} {
					_, err := s.Save(t.Context(), "shop", named(t, fmt.Sprint(i, letter)), false)
					errs = append(errs, err)
				}
				_, err := s.Delete(t.Context(), "shop", named(t, fmt.Sprint(i, "b")).ID)
				if err := errors.Join(append(errs, err)...); err != nil {
					t.Errorf("%s: %v", name, err)
				}
			})
		}
		wg.Wait()
		all, err := New(store).List(t.Context(), "shop")
		for _, q := range all {
			got = append(got, q.Name)
		}
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("%s: %q, %v, want %q", name, got, err, want)
		}
	}
}

func TestStoredQueries(t *testing.T) {
	const first = `{"id":"7","name":"n","query":"{ }","by":"ann","at":5}`
	for _, c := range []struct {
		version     uint32
		data, error string
	}{
		{1, `{"queries":[` + first + `]}`, ""},
		{1, `{"queries":[` + first + strings.Repeat(","+first, MaxQueries-1) + `]}`, "delete one first"},
		{1, `{"queries":[`, "restore the object"},
		{2, `{}`, "a later release"},
	} {
		store := openStore(t)
		if err := duty.NewState(store, "shop", "queries").Save(t.Context(), c.version, []byte(c.data)); err != nil {
			t.Fatal(err)
		}
		_, tag, _ := store.Read(t.Context(), "shop/state/queries", "")
		all, err := New(store).Save(t.Context(), "shop", named(t, "other"), false)
		if c.error == "" {
			if err != nil || len(all) != 2 || all[0] != (Query{"7", "n", View{Query: "{ }"}, "ann", 5}) {
				t.Errorf("version 1: %v, %v", all, err)
			}
			continue
		}
		if _, _, same := store.Read(t.Context(), "shop/state/queries", tag); !strings.Contains(fmt.Sprint(err), c.error) || !errors.Is(same, backend.ErrNotModified) {
			t.Errorf("%v, and the object: %v; want %q, and no change", err, same, c.error)
		}
	}
}
