package traceqltest

import (
	"math"
	"testing"

	"github.com/clewtrace/clew/storage/trace/weight"
)

// FuzzWeight compares Clew's parser of trace states with the grammar. Clew divides in floating point, so
// it may round the last bit differently.
func FuzzWeight(f *testing.F) {
	for _, state := range append([]string{"ot=th:fffffffffffffd;x:A", "ot=th:c;", "ot=th:c,ot=th:8"}, traceStates...) {
		f.Add(state)
	}
	f.Fuzz(func(t *testing.T, state string) {
		got, want := weight.Of([]byte(state)), weightOf(state)
		if math.Abs(got-want) > max(0x1p-32, want*0x1p-52) || weight.SumOf(got).Float() != got {
			t.Errorf("%q weighs %v, want %v", state, got, want)
		}
	})
}
