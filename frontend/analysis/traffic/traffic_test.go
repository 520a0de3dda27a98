package traffic

import (
	"context"
	"math"
	"testing"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/tenant"
)

// stored is a number of stored spans of one weight.
type stored struct {
	spans, weight float64
	failed        bool
}

func sampleOf(all ...stored) *Sample {
	var p rollups.Point
	for _, s := range all {
		p.Calls, p.Extrapolated = p.Calls+s.spans*s.weight, p.Extrapolated+s.spans*(s.weight-1)
		if s.failed {
			p.Errors, p.ExtrapolatedErrors = p.Errors+s.spans*s.weight, p.ExtrapolatedErrors+s.spans*(s.weight-1)
		}
		if s.weight > 1 {
			p.Sampled += s.spans
		}
	}
	out := new(Sample)
	out.AddPoint(&p)
	return out
}

func TestErrorScale(t *testing.T) {
	keepsErrors := sampleOf(stored{40, 1, true}, stored{10, 100, false})
	for name, c := range map[string]struct {
		a, b *Sample
		want Scale
	}{
		"no sampling":            {sampleOf(stored{3, 1, true}, stored{9, 1, false}), sampleOf(stored{9, 1, false}), Scale{1, 1}},
		"no calls":               {sampleOf(), sampleOf(), Scale{1, 1}},
		"one rate":               {sampleOf(stored{3, 8, true}, stored{9, 8, false}), sampleOf(stored{9, 8, false}), Scale{8, 8}},
		"all errors kept":        {keepsErrors, keepsErrors, Scale{1, 100}},
		"only errors stored":     {sampleOf(stored{5, 1, true}), keepsErrors, Scale{1, 100}},
		"no errors stored":       {sampleOf(stored{5, 100, false}), keepsErrors, Scale{1, 100}},
		"half of the errors":     {sampleOf(stored{20, 2, true}, stored{10, 100, false}), sampleOf(), Scale{2, 100}},
		"sampling was ended":     {sampleOf(stored{30, 1, true}, stored{900, 1, false}), sampleOf(stored{9, 100, false}), Scale{100, 100}},
		"some errors are missed": {sampleOf(stored{100, 1, true}, stored{1, 100, true}, stored{10, 100, false}), sampleOf(), Scale{50.5, 100}},
	} {
		for _, got := range []Scale{ErrorScale(c.a, c.b), ErrorScale(c.b, c.a)} {
			if math.Abs(got.Bad-c.want.Bad)+math.Abs(got.Good-c.want.Good) > 1e-9 {
				t.Errorf("%s: %v, want %v", name, got, c.want)
			}
		}
	}
	if x, n := ErrorScale(keepsErrors, keepsErrors).Reduce(keepsErrors.Errors, keepsErrors.Calls); x != 40 || n != 50 {
		t.Errorf("a test gets %v of %v calls, want the stored 40 of 50", x, n)
	}
}

// largeFleet answers with 1 MiB for each step, and refuses more steps than limit.
type largeFleet struct{ limit int }

func (f largeFleet) Rollups(_ context.Context, _ tenant.ID, r *rollups.Request) (*rollups.Answer, error) {
	if int(uint32(r.To-r.From)/r.Step) > f.limit {
		return nil, &traceql.RequestError{Field: "query", Reason: "too large"}
	}
	counts := make([]rollups.BucketCount, 1<<16)
	var s rollups.Series
	for m := r.From; m < r.To; m += rollups.Minute(r.Step) {
		s.Points = append(s.Points, rollups.Point{Minute: m, Durations: rollups.Histogram{Counts: counts}})
	}
	return &rollups.Answer{Series: []rollups.Series{s}}, r.Check()
}

func TestEachSlice(t *testing.T) {
	for _, limit := range []int{1000, 5, 0} {
		seen, largest := map[rollups.Minute]int{}, int64(0)
		err := EachSlice(t.Context(), largeFleet{limit}, tenant.Single, &rollups.Request{From: 7, To: 307, Step: 3}, 4000, func(a *rollups.Answer) {
			largest = max(largest, a.Bytes())
			for _, p := range a.Series[0].Points {
				seen[p.Minute]++
			}
		})
		if (err != nil) != (limit == 0) || largest > sliceBytes {
			t.Errorf("limit %d: slices of up to %d bytes: %v", limit, largest, err)
		}
		for m := rollups.Minute(7); m < 307 && err == nil; m += 3 {
			if seen[m] != 1 {
				t.Errorf("limit %d: minute %d is in %d slices", limit, m, seen[m])
			}
		}
	}
}
