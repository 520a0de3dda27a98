package significance

import "testing"

func TestSamplingLooksBiased(t *testing.T) {
	after := func(requests, failed, slow float64) Change {
		return Change{Before: Counts{40, 8000, 80, 80, 0}, Now: Counts{10, requests, failed, slow, 0}}
	}
	sampled := after(240, 22, 19)
	steady := after(2000, 20, 20)
	thin := Change{Before: Counts{Minutes: 40, Requests: 40}, Now: Counts{Minutes: 10, Requests: 10}}
	for name, c := range map[string]struct {
		own    Change
		others []Change
		want   bool
	}{
		"a tenth of the successes is kept":   {sampled, []Change{sampled}, true},
		"half of them are kept":              {after(1020, 21, 20), nil, true},
		"a thin service says nothing":        {sampled, []Change{thin, thin, sampled}, true},
		"other services keep their requests": {sampled, []Change{steady, steady, sampled}, false},
		"no change":                          {steady, nil, false},
		"fewer requests of every sort":       {after(200, 2, 2), nil, false},
		"successes turn into failures":       {after(2000, 1800, 20), nil, false},
		"failures rise under a sampler":      {after(300, 80, 20), nil, false},
		"slow requests rise under a sampler": {after(300, 20, 80), nil, false},
		"no minutes":                         {Change{}, nil, false},
	} {
		if got := SamplingLooksBiased(c.own, c.others...); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
