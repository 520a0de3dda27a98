package releasecheck

import "testing"

func TestCrawlers(t *testing.T) {
	good := answered("/cart", 200)
	missing := answered("/cart", 404)
	unrouted := answered("", 404)
	steady := timed{10, 20, of("2", 60, good)}
	// In the minutes 16 to 18, so many calls a minute are served.
	dip := func(served int, more timed) []timed {
		return []timed{{10, 16, of("2", 60, good)}, {16, 19, of("2", served, good)}, {19, 20, of("2", 60, good)}, more}
	}
	for name, c := range map[string]struct {
		flows      []timed
		want, says string
	}{
		"it comes and goes":          {want: "pass", says: "are left out", flows: []timed{steady, {16, 19, of("2", 90, missing)}}},
		"it stays":                   {want: "pass", says: "are left out", flows: []timed{steady, {16, 20, of("2", 90, missing)}}},
		"it asks for unknown routes": {want: "pass", says: "are left out", flows: []timed{steady, {16, 19, of("2", 90, unrouted)}}},
		"it has just come":           {want: "unknown", says: "may come on top", flows: []timed{steady, {19, 20, of("2", 200, missing)}}},
		"it comes with the version":  {want: "unknown", says: "may come on top", flows: []timed{steady, {10, 20, of("2", 90, missing)}}},
		"the version fails beside it": {want: "fail", says: "of the calls fail",
			flows: []timed{steady, {16, 19, of("2", 90, missing)}, {10, 20, of("2", 4, answered("/cart", 500))}}},
		"some of its calls fail": {want: "unknown", says: "on top of the usual ones",
			flows: []timed{steady, {16, 19, of("2", 90, missing)}, {16, 19, of("2", 9, answered("/cart", 500))}}},
		"the route breaks for a time":  {want: "fail", says: "are refused", flows: dip(10, timed{16, 19, of("2", 50, missing)})},
		"the route is gone for a time": {want: "unknown", says: "clients may differ", flows: dip(10, timed{16, 19, of("2", 50, unrouted)})},
		"the route is always broken":   {want: "fail", says: "are refused", flows: []timed{{10, 20, of("2", 40, good)}, {10, 20, of("2", 20, missing)}}},
		"it breaks beside a crawler": {want: "unknown", says: "may come on top",
			flows: []timed{{10, 20, of("2", 50, good)}, {10, 20, of("2", 10, missing)}, {16, 19, of("2", 200, missing)}}},
		"clients repeat limited calls": {want: "fail", says: "“429”", flows: []timed{steady, {10, 20, of("2", 90, answered("/cart", 429))}}},
		"it runs into a rate limit":    {want: "unknown", says: "on top of the usual ones", flows: []timed{steady, {16, 19, of("2", 90, answered("/cart", 429))}}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			s.add(0, 10, of("1", 60, good))
			s.add(0, 10, of("1", 1, missing))
			for _, f := range c.flows {
				s.add(f.from, f.to, f.flow)
			}
			a := s.ask(s.querier(), 20, nil)
			if string(a.Verdict) != c.want || !says(a, c.says) {
				t.Errorf("%s, want %s and %q: %+v", a.Verdict, c.want, c.says, a.Reasons)
			}
		})
	}
}
