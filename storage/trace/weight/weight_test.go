package weight

import (
	"math/big"
	"strings"
	"testing"
)

func TestOf(t *testing.T) {
	for state, want := range map[string]float64{
		"ot=th:0": 1, "ot=th:8": 2, "ot=th:c": 4, "ot=th:c000": 4, "ot=th:ff": 256,
		"ot=th:4":              5726623061.0 / (1 << 32),
		"ot=th:e6666666666666": 10,
		"ot=th:ffffffffffffff": 1 << 56,
		"ot=th:00000000000001": 1,

		"ot=rv:0123456789abcd;th:c":                   4,
		"ot=th:c;k1:A.b_-9;empty:;t:1;thx:8":          4,
		"a=b, \tot=th:c\t ,,c=d":                      4,
		"t@ot=th:8,not=th:8,ot=th:c,malformed member": 4,
		"ot=th:c;x:" + strings.Repeat("y", 249):       4,
	} {
		if got := Of([]byte(state)); got != want {
			t.Errorf("%q weighs %v, want %v", state, got, want)
		}
	}
	for _, state := range []string{
		"", "ot", "ot=", "ot=p:2", "th:c", "a=th:c", "OT=th:c", "t@ot=th:c", "a=ot=th:c", "ot =th:c", "ot= th:c",
		"ot=th", "ot=th:", "ot=th:C", "ot=TH:c", "ot=th:g", "ot=th:0xc", "ot=th:-c", "ot=th:c:c", "ot=th=c", "ot=th:c00000000000000",
		"ot=th:c;", "ot=;th:c", "ot=th:c; x:1", "ot=th:c;1x:1", "ot=th:c;:1", "ot=th:c;x:a/b", "ot=th:c;x:é", "ot=th:c\n",
		"ot=th:c;th:c", "ot=x:1;th:c;x:2", "ot=th:c,ot=th:c", "ot=,ot=th:c",
		"ot=th:c;rv:abc", "ot=th:c;rv:0123456789ABCD", "ot=th:c;x:" + strings.Repeat("y", 250),
	} {
		if got := Of([]byte(state)); got != 1 {
			t.Errorf("%q weighs %v, want 1", state, got)
		}
	}
}

// TestOfAllocatesNothing matters because a scan calls Of for nearly every trace.
func TestOfAllocatesNothing(t *testing.T) {
	state := []byte("a=b,ot=rv:0123456789abcd;th:e666")
	if n := testing.AllocsPerRun(10, func() { Of(state) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// TestSum adds the largest weights and fractions, which must carry into the high word without loss.
func TestSum(t *testing.T) {
	var sum Sum
	want := new(big.Rat)
	for range 1000 {
		for _, th := range []string{"4", "0", "e666", "ffffffff", "fffffffe8", "fffffffffffffd", "ffffffffffffff"} {
			w, before := Of([]byte("ot=th:"+th)), sum
			sum.Add(SumOf(w))
			want.Add(want, new(big.Rat).SetFloat64(w))
			if SumOf(w).Float() != w || sum.Rat().Cmp(want) != 0 || sum.Compare(before) != 1 || before.Compare(sum) != -1 {
				t.Fatalf("after adding %v: %v, want %v", w, sum.Rat(), want)
			}
		}
	}
	for w, whole := range map[float64]bool{1: true, 1<<32 - 1: true, 1 << 32: false, 1.5: false} {
		if n, ok := SumOf(w).Whole(); ok != whole || ok && float64(n) != w {
			t.Errorf("%v as an integer: %d, %t", w, n, ok)
		}
	}
}
