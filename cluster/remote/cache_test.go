package remote

import (
	"testing"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/trace"
)

// TestKept: what is used stays, and there is a bound to all.
func TestKept(t *testing.T) {
	var k columnCache
	k.put(&storage.TraceRows{}) // without a mark
	ids := make([]trace.ID, 1000)
	const used, many = 7, 10 * maxCacheBytes / 40_000
	for mark := uint64(1); mark < many; mark++ {
		k.put(&storage.TraceRows{Mark: mark, IDs: ids})
		if k.get(mark) == nil || mark >= used && k.get(used) == nil {
			t.Fatalf("after %d: the last one, or one that is used all the time, is gone", mark)
		}
	}
	if k.get(0) != nil || k.get(1) != nil || (len(k.new)+len(k.old))*40_000 > maxCacheBytes {
		t.Errorf("%d are kept", len(k.new)+len(k.old))
	}
}
