package distinct

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"strconv"
	"testing"

	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// setOf returns a set of the values with the numbers below n. They are as alike as the IDs of users.
func setOf(prefix string, n int) *Set {
	s := new(Set)
	key := []byte(prefix)
	for i := range n {
		key = strconv.AppendInt(key[:len(prefix)], int64(i), 10)
		s.Add(Hash(key))
	}
	return s
}

func TestCountIsExactUpToTheLimit(t *testing.T) {
	s := new(Set)
	var size int64
	for n := 1; n <= MaxExact+1; n++ {
		s.Add(Hash(fmt.Append(nil, n)))
		s.Add(Hash(fmt.Append(nil, 1+n/2)))
		isExact := !s.IsEstimate() && s.Count() == float64(n)
		if isExact != (n <= MaxExact) {
			t.Fatalf("%d values count as %v, and IsEstimate is %t", n, s.Count(), s.IsEstimate())
		}
		if s.Bytes() < size || s.Bytes() > 17<<10 {
			t.Fatalf("%d values take %d bytes, and one less took %d", n, s.Bytes(), size)
		}
		size = s.Bytes()
	}
}

// The manual promises that 99 of 100 estimates are within 2.5 %.
func TestErrorOfEstimates(t *testing.T) {
	const trials = 300
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	var sum, squares float64
	beyond := 0
	for range trials {
		n := int((MaxExact + 1) * math.Pow(70, rng.Float64()))
		off := setOf(fmt.Sprint(rng.Uint32(), "-"), n).Count()/float64(n) - 1
		sum += off
		squares += off * off
		if math.Abs(off) > 0.025 {
			beyond++
		}
	}
	bias := sum / trials
	standard := math.Sqrt(squares / trials)
	if beyond > trials/100 || math.Abs(bias) > 0.002 || standard > 0.009 {
		t.Errorf("%d of %d are off by over 2.5 %%; the bias is %.4f, and the standard error %.4f", beyond, trials, bias, standard)
	}
}

func TestDivisionAndOrderChangeNothing(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for _, n := range []int{0, 1, 7, MaxExact, MaxExact + 1, 3 * MaxExact, 20 * MaxExact} {
		whole := setOf("u", n)
		parts := make([]Set, 1+rng.IntN(6))
		for _, i := range rng.Perm(n) {
			for range 1 + rng.IntN(2) {
				parts[rng.IntN(1+rng.IntN(len(parts)))].Add(Hash(fmt.Append(nil, "u", i)))
			}
		}
		whole.Sampled = true
		parts[rng.IntN(len(parts))].Sampled = true
		merged := new(Set)
		for _, i := range rng.Perm(len(parts)) {
			merged.Merge(Decode(parts[i].Encode()))
		}
		if !bytes.Equal(merged.Encode(), whole.Encode()) || merged.Bytes() != whole.Bytes() {
			t.Errorf("%d values in %d parts count as %v, and together as %v", n, len(parts), merged.Count(), whole.Count())
		}
	}
}

// A process with another hash would count each value again. This one is the XXH64 of "a".
func TestEncodingStays(t *testing.T) {
	s := new(Set)
	s.Add(Hash([]byte("a")))
	if got := hex.EncodeToString(s.Encode()); got != "005b6e8ca9f1c44ed2" {
		t.Error(got)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(setOf("u", 3).Encode())
	f.Add(setOf("u", 2*MaxExact).Encode())
	f.Add(append([]byte{flagSketch}, make([]byte, registers)...))
	f.Add(make([]byte, 9))
	f.Fuzz(func(t *testing.T, data []byte) {
		s := Decode(data)
		if s == nil {
			return
		}
		if n := s.Count(); !bytes.Equal(s.Encode(), data) || n != math.Trunc(n) {
			t.Errorf("it has %v values, or encodes differently", n)
		}
	})
}
