package storage

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/trace"
)

// TestShardMayHave checks that no range of IDs is ruled out for the shard of an ID in it, and that others are.
func TestShardMayHave(t *testing.T) {
	rng, ruledOut := rand.New(rand.NewPCG(1, 2)), 0
	for range 20_000 {
		ids := make([]trace.ID, 3)
		for i := range ids {
			ids[i][8*rng.IntN(2)], ids[i][15] = byte(rng.Uint32()), byte(rng.Uint32())
		}
		slices.SortFunc(ids, func(a, b trace.ID) int { return bytes.Compare(a[:], b[:]) })
		s := Shard{rng.Uint32N(7), 7}
		if !s.MayHave(&ids[0], &ids[2]) {
			if ruledOut++; slices.ContainsFunc(ids, func(id trace.ID) bool { return s.Has(&id) }) {
				t.Fatalf("shard %v has one of %v", s, ids)
			}
		}
	}
	if ruledOut < 1000 {
		t.Errorf("only %d ranges were ruled out", ruledOut)
	}
}

// TestShard checks that each trace is in one shard, that shards are about equally large, and that each is
// a contiguous range.
func TestShard(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, of := range []uint32{0, 1, 2, 7, 64} {
		for _, short := range []bool{false, true} {
			counts := make([]int, max(of, 1))
			for range 20_000 {
				var id trace.ID
				for i := range id {
					if id[i] = byte(rng.Uint32()); short && i < 8 {
						id[i] = 0
					}
				}
				in := 0
				for n := range counts {
					if (Shard{uint32(n), of}).Has(&id) {
						counts[n]++
						in++
					}
				}
				if in != 1 {
					t.Fatalf("trace %s is in %d of %d shards", id, in, of)
				}
			}
			for n, got := range counts {
				if want := 20_000 / len(counts); got < want*3/4 || got > want*5/4 {
					t.Errorf("shard %d of %d has %d traces, want about %d", n, of, got, want)
				}
			}
		}
	}
	ends := Shard{1, 2}
	if !ends.Has(&trace.ID{0: 0x80}) || ends.Has(&trace.ID{0: 0x7f, 1: 0xff}) || !ends.Has(&trace.ID{8: 0x80}) {
		t.Error("the second half does not begin in the middle")
	}
}
