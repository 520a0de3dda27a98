package tempopb

import (
	"bytes"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/clewtrace/clew/frontend/jsonenc"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// listInJSON returns the list whose elements write writes.
func listInJSON(write func(*writer)) string {
	var b bytes.Buffer
	w := &writer{json: jsonenc.New(&b)}
	w.json.Array()
	write(w)
	w.json.EndArray()
	w.json.Close()
	return b.String()
}

// Remembered texts give the same bytes as writing each field, also for the longest numbers.
func TestSamplesEqualTheirFields(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	times := []int64{0, -1, math.MinInt64, math.MaxInt64, 1_700_000_000_000, 1_700_000_300_000}
	values := []float64{0, math.Copysign(0, -1), math.NaN(), math.Inf(1), math.Inf(-1), 1, 1e21, -1.2345678901234567e-6, -math.MaxFloat64}
	for range 50 {
		points := make([]traceql.Point, r.IntN(1<<r.IntN(12)))
		for i := range points {
			points[i] = traceql.Point{Time: times[r.IntN(len(times))], Value: values[r.IntN(len(values))]}
			if r.IntN(3) > 0 {
				points[i].Time = r.Int64N(300)
			}
			if r.IntN(3) == 0 {
				points[i].Value = math.Float64frombits(r.Uint64())
			}
		}
		got := listInJSON(func(w *writer) { newSampleWriter(w, []traceql.Series{{Points: points}}).write(points) })
		want := listInJSON(func(w *writer) {
			for _, p := range points {
				w.sample(p)
			}
		})
		if got != want {
			t.Fatalf("got  %s\nwant %s", got, want)
		}
	}
}

func TestFewNumbersOfSamplesAreFormatted(t *testing.T) {
	series := make([]traceql.Series, 600)
	for i := range series {
		for n := range 288 {
			point := traceql.Point{Time: 1_700_000_000_000 + int64(n)*300_000, Value: float64((i+n)%100) / 300}
			series[i].Points = append(series[i].Points, point)
		}
	}
	formatted := 0
	listInJSON(func(w *writer) {
		s := newSampleWriter(w, series)
		for _, memo := range []*textMemo{&s.times, &s.values} {
			format := memo.format
			memo.format = func(b []byte, number uint64) []byte {
				formatted++
				return format(b, number)
			}
		}
		for i := range series {
			s.write(series[i].Points)
		}
	})
	if numbers := 2 * 600 * 288; formatted > numbers/10 {
		t.Errorf("%d of %d numbers were formatted", formatted, numbers)
	}
}
