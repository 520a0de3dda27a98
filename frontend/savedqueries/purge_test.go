package savedqueries

import (
	"errors"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/deletion"
)

func TestPurge(t *testing.T) {
	s, hidden := New(&backendtest.Memory{}), time.Now()
	for name, at := range map[string]time.Time{"earlier": hidden.Add(-time.Hour), "later": hidden.Add(time.Hour)} {
		q, err := NewQuery(name, View{Query: "{}"}, "", at)
		if err == nil {
			_, err = s.Save(t.Context(), "a", q, false)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	for n, kind := range []deletion.Kind{deletion.ByQuery, deletion.All} {
		done, _, err := s.Purge(t.Context(), "a", &deletion.Record{Kind: kind, Hidden: hidden})
		if left, _ := s.List(t.Context(), "a"); !done || err != nil || len(left) != 2-n || left[len(left)-1].Name != "later" {
			t.Errorf("after a deletion of the kind %s: %v, %v", kind, left, err)
		}
	}
}

// TestDeleteAll deletes a tenant's damaged queries. The purge must then keep a new one, whatever its time.
func TestDeleteAll(t *testing.T) {
	ctx, s := t.Context(), New(&backendtest.Memory{})
	err := errors.Join(s.store.Put(ctx, "a/state/queries", []byte("damaged")), s.DeleteAll(ctx, "a"))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Save(ctx, "a", Query{Name: "by a clock that is behind", At: 1}, false); err != nil {
		t.Fatal(err)
	}
	_, _, err = s.Purge(ctx, "a", &deletion.Record{Kind: deletion.All, Hidden: time.Now(), Match: deletion.Match{DocumentsDeleted: true}})
	if left, _ := s.List(ctx, "a"); err != nil || len(left) != 1 {
		t.Errorf("%v, %v", left, err)
	}
}
