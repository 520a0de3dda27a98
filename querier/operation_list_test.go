package querier

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage"
)

// Duplicates must not count against the limit, and the order of arrival must not change the result.
func TestOperationListWithDuplicates(t *testing.T) {
	var want []storage.Operation
	for i := range 3 * maxSeenOperations {
		want = append(want, storage.Operation{Name: fmt.Sprintf("GET /%06d", i/2), Kind: uint8(i % 2)})
	}
	each := operationBytes(want[0])
	arrivals := slices.Concat(want, want, want)
	rand.New(rand.NewPCG(1, 2)).Shuffle(len(arrivals), func(i, j int) { arrivals[i], arrivals[j] = arrivals[j], arrivals[i] })
	for room, kept := range map[int]int{10 * len(want): len(want), len(want): len(want), len(want) - 1: (len(want) - 1) / 2, 100: 50, 1: 0} {
		l := operationList{maxBytes: int64(room) * each, seen: map[storage.Operation]struct{}{}}
		for _, o := range arrivals {
			if l.add(o); len(l.list) > room+room/8 {
				t.Fatalf("with room for %d operations, the list holds %d", room, len(l.list))
			}
		}
		if got, all := l.sorted(); !slices.Equal(got, want[:kept]) || all != (kept == len(want)) {
			t.Errorf("with room for %d operations: got %d (all: %t), want the first %d", room, len(got), all, kept)
		}
	}
}
