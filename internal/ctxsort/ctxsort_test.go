package ctxsort

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// ending is a context that is cancelled after it has been checked a given number of times.
type ending struct {
	context.Context
	looks int
}

func (e *ending) Err() error {
	if e.looks--; e.looks < 0 {
		return context.Canceled
	}
	return nil
}

func TestFunc(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, n := range []int{0, 1, short, short + 1, 1 << 18} {
		list := make([]int, n)
		for i := range list {
			list[i] = rng.IntN(n)
		}
		compared := 0
		compare := func(a, b int) int { compared++; return cmp.Compare(a, b) }
		want := slices.Sorted(slices.Values(list))
		ended := slices.Clone(list)
		if err := Func(t.Context(), list, compare); err != nil || !slices.Equal(list, want) {
			t.Errorf("%d elements: %v, or not in order", n, err)
		}
		all := compared
		compared = 0
		if err := Func(&ending{t.Context(), 1}, ended, compare); n > short && (!errors.Is(err, context.Canceled) || compared > 3*comparisons || compared >= all) {
			t.Errorf("%d elements: %v after %d comparisons, all are %d", n, err, compared, all)
		}
		if slices.Sort(ended); !slices.Equal(ended, want) {
			t.Errorf("%d elements: some are lost", n)
		}
	}
}

func TestKeys(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, n := range []int{0, 1, 2, 5000} {
		for _, bits := range []int{0, 3, 8, 33, 64} {
			list := make([]Key, n)
			for i := range list {
				list[i] = Key{1<<40 ^ rng.Uint64()>>(64-bits), uint32(i)}
			}
			want := slices.Clone(list)
			slices.SortStableFunc(want, func(a, b Key) int { return cmp.Compare(a.Key, b.Key) })
			got, err := Keys(t.Context(), slices.Clone(list))
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%d keys of %d bits: %v, or not in order", n, bits, err)
			}
			if _, err := Keys(&ending{t.Context(), 0}, list); !errors.Is(err, context.Canceled) {
				t.Errorf("%d keys: %v though the context had ended", n, err)
			}
		}
	}
}
