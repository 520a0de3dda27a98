package testseed

import "testing"

func TestNew(t *testing.T) {
	clear(asked) // by the round before, with -count
	t.Setenv(Env, "")
	var first, again, other uint64
	t.Run("one", func(t *testing.T) { first, again = New(t), New(t) })
	t.Run("other", func(t *testing.T) { other = New(t) })
	if first != 1 || again != 1+Stride || other != 1 {
		t.Errorf("the seeds are %d, %d, and %d for another test; want 1, 1+Stride and 1", first, again, other)
	}
	t.Setenv(Env, "18446744073709551615")
	t.Run("given", func(t *testing.T) {
		if seed := New(t); seed != 1<<64-1 {
			t.Errorf("the seed is %d, not the one that was asked for", seed)
		}
	})
}
