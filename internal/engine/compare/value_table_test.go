package compare

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/internal/engine/datum"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

func TestValuePlaces(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	var p valueTable
	want := map[string]int32{}
	for range 20_000 {
		n := rng.Int64N(1000) - 500
		v := []traceql.Value{
			{Type: traceql.String, S: fmt.Sprint(n)},
			{Type: traceql.Int, N: n},
			{Type: traceql.Bool, N: n & 1},
			{Type: traceql.Duration, N: n},
			{Type: traceql.Float, F: float64(n) / 8},
			{Type: traceql.Float, F: math.Float64frombits(math.Float64bits(math.NaN()) + uint64(n&3))},
			{Type: traceql.Float, F: math.Copysign(0, float64(n))},
		}[rng.IntN(7)]
		key := string(datum.AppendKey(nil, &v))
		place, known := want[key]
		found := []int32{0}
		if p.find([]plainValue{plain(&v)}, found); known && found[0] != place || !known && found[0] != -1 {
			t.Fatalf("%+v is found at %d; want %d, known: %t", v, found[0], place, known)
		}
		if !known {
			place = int32(len(want))
			want[key] = place
		}
		if got, isNew := p.index(plain(&v)); got != place || isNew == known {
			t.Fatalf("%+v: place %d, new: %t; want %d, new: %t", v, got, isNew, place, !known)
		}
		list := p.list()
		if back := list.at(int(place)); string(datum.AppendKey(nil, &back)) != key {
			t.Fatalf("%+v has become %+v", v, back)
		}
	}
	if len(p.values) != len(want) {
		t.Errorf("%d values, want %d", len(p.values), len(want))
	}
}

func TestPlainAttributes(t *testing.T) {
	for _, v := range []storage.Value{
		{Type: storage.Text}, {Type: storage.Text, Text: "a"}, {Type: storage.Bool}, {Type: storage.Bool, Num: 1}, {Type: storage.Int, Num: math.MaxUint64},
		{Type: storage.Double, Num: 1 << 63}, {Type: storage.Double, Num: math.Float64bits(1.5)}, {Type: storage.Double, Num: math.MaxUint64},
	} {
		x, got := datum.FromAttribute(&v), plainValue{text: "old", bits: 7}
		if got.setAttribute(&v); got != plain(&x) {
			t.Errorf("%+v is %+v, want %+v", v, got, plain(&x))
		}
	}
}
