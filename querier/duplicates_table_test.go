package querier_test

import (
	"reflect"
	"testing"

	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// TestDuplicatesTableOfTheCompactor counts duplicated spans with cold queriers. With the compactor's table
// the answer must be the same and need fewer reads.
func TestDuplicatesTableOfTheCompactor(t *testing.T) {
	store := remoteTraces(t, farMinutes, 4)
	for _, o := range store.files {
		o.local, o.read = true, nil
	}
	count := func() *rollups.Answer {
		from := rollups.OfNanos(base)
		got, err := newQuerier(sets(nil), store).Rollups(t.Context(), tenant.Single, &rollups.Request{From: from, To: from + farMinutes, Step: 1, By: rollups.ByAll})
		if err != nil || len(got.Series) == 0 || len(got.Completeness.Failed) > 0 {
			t.Fatal(got, err)
		}
		return got
	}
	with := count()
	store.copies.Store(nil)
	without := count()
	if !reflect.DeepEqual(with.Series, without.Series) {
		t.Errorf("with the table %v, without %v", with.Series, without.Series)
	}
	if a, b := with.Completeness.Bytes, without.Completeness.Bytes; 3*a > b {
		t.Errorf("%d bytes are read with the table, and %d without", a, b)
	}
}
