package querygrpc

import (
	"reflect"
	"testing"

	"github.com/clewtrace/clew/storage/rollups"
)

// TestHistogramsOfTheEarlierRelease converts in both directions. Bucket e of that release holds the
// durations up to 2^e ns.
func TestHistogramsOfTheEarlierRelease(t *testing.T) {
	var h rollups.Histogram
	for _, d := range []int64{1000, 1024, 1025, 5000, 8192} {
		h.Observe(d)
	}
	old := toV1(&h)
	if want := (histogramV1{First: 10, Counts: []uint64{2, 1, 0, 2}, SumLow: 16241}); !reflect.DeepEqual(old, want) {
		t.Errorf("got %+v, want %+v", old, want)
	}
	if h.Coarsen(); !reflect.DeepEqual(old.current(), h) {
		t.Errorf("got %+v, want %+v", old.current(), h)
	}
}
