package savedqueries

import (
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/backend/backendtest"
	"github.com/clewtrace/clew/storage/deletion"
)

func TestPurge(t *testing.T) {
	s, hidden := New(&backendtest.Memory{}), time.Now()
	for name, at := range map[string]time.Time{"earlier": hidden.Add(-time.Hour), "later": hidden.Add(time.Hour)} {
		q, err := NewQuery(name, "{}", "", at)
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
