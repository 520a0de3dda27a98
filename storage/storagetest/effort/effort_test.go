package effort

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// recorder is a test that keeps what it is told, and continues after Skip.
type recorder struct {
	testing.TB
	said []string
}

func (r *recorder) Log(args ...any)  { r.said = append(r.said, fmt.Sprint(args...)) }
func (r *recorder) Skip(args ...any) { r.said = append(r.said, "skip: "+fmt.Sprint(args...)) }

func TestTiers(t *testing.T) {
	const more = "CLEW_EFFORT=full runs this test"
	const isFull = "CLEW_EFFORT=full is set"
	const isSoak = "CLEW_EFFORT=soak is set"
	rounds := func(t testing.TB) any { return Rounds(t, 1, 2, 3) + Rounds(t, 10, 20, 30) }
	atLeast := func(tier Tier) func(testing.TB) any {
		return func(t testing.TB) any { return AtLeast(t, tier) }
	}
	require := func(tier Tier) func(testing.TB) any {
		return func(t testing.TB) any {
			Require(t, tier)
			return nil
		}
	}
	for n, c := range []struct {
		effort string
		call   func(testing.TB) any
		want   any
		said   []string
	}{
		{"", rounds, 11, nil},
		{"full", rounds, 22, []string{isFull}},
		{"soak", rounds, 33, []string{isSoak}},
		{"soak", func(t testing.TB) any { return Size(t, 1, 2) }, 2, []string{isSoak}},
		{"", atLeast(Full), false, nil},
		{"", atLeast(Soak), false, nil},
		{"full", atLeast(Full), true, []string{isFull}},
		{"full", atLeast(Soak), false, []string{isFull}},
		{"", require(Full), nil, []string{"skip: " + more}},
		{"full", require(Full), nil, []string{isFull}},
		{"full", require(Soak), nil, []string{isFull, "skip: CLEW_EFFORT=soak runs this test"}},
		{"soak", require(Soak), nil, []string{isSoak}},
	} {
		logged.Clear()
		t.Setenv(Env, c.effort)
		r := &recorder{TB: t}
		if got := c.call(r); got != c.want || !slices.Equal(r.said, c.said) {
			t.Errorf("case %d: got %v and %q, want %v and %q", n, got, r.said, c.want, c.said)
		}
	}
}

func TestSuites(t *testing.T) {
	for _, c := range []struct {
		effort, suites string
		runs           bool
	}{
		{"", "", false},
		{"full", "", false},
		{"full", "clouds", false},
		{"full", "clouds stores", true},
		{"", "stores,clouds", true},
		{"soak", "", true},
	} {
		t.Setenv(Env, c.effort)
		t.Setenv(SuitesEnv, c.suites)
		r := &recorder{TB: t}
		RequireSuite(r, Stores)
		name, left := LeftTo(strings.Join(r.said, "\n"))
		if left == c.runs || left && name != "stores" {
			t.Errorf("%+v: the test said %q", c, r.said)
		}
	}
}
