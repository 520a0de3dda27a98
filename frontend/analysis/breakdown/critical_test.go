package breakdown

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
)

// The web app's critical-path.test.ts checks the trace page against the same file.
func TestRuleOfTheTracePage(t *testing.T) {
	var cases []struct {
		Name  string
		Spans []struct {
			row
			Critical, Own float64
		}
	}
	text, err := os.ReadFile("testdata/critical_paths.json")
	if err == nil {
		err = json.Unmarshal(text, &cases)
	}
	if err != nil || len(cases) == 0 {
		t.Fatal(err)
	}
	l := newLab(t)
	for _, c := range cases {
		var rows []row
		for _, s := range c.Spans {
			rows = append(rows, s.row)
		}
		id := l.trace(time.Second, rows...)
		l.Push("a", false)
		a := l.compute(l.request(fmt.Sprintf("{ trace:id = %q }", id)))
		for _, s := range c.Spans {
			i := slices.IndexFunc(a.Nodes, func(n Node) bool { return n.Operation == s.Name })
			if i < 0 {
				t.Fatalf("%s: %s is missing", c.Name, s.Name)
			}
			if f := a.Nodes[i].Selection; !near(f.Critical, s.Critical/1e3) || !near(f.Own, s.Own/1e3) {
				t.Errorf("%s: %s has %+v, want %v ms critical and %v ms own", c.Name, s.Name, *f, s.Critical, s.Own)
			}
		}
	}
}

// randomTrace has parallel and sequential calls, skewed clocks, and children that outlive their parents.
func randomTrace(r *rand.Rand) []row {
	rows := []row{at("root", "", 0, 1+r.Int64N(80))}
	for i := range r.IntN(14) {
		p := rows[r.IntN(len(rows))]
		begin := p.Begin + r.Int64N(p.End-p.Begin+1)
		end := begin + r.Int64N(p.End-begin+1)
		if r.IntN(5) == 0 {
			shift := r.Int64N(41) - 20
			begin, end = begin+shift, end+shift+r.Int64N(20)
		}
		rows = append(rows, at(fmt.Sprintf("%c#%02d", 'a'+r.IntN(3), i), p.Name, begin, end))
	}
	return rows
}

// ownerAt returns the span that is on the critical path in one millisecond. The path has reached s for the
// time from begin to end.
func ownerAt(rows []row, s row, begin, end, tick int64) string {
	for isFirst := true; ; isFirst = false {
		var candidates []row
		for _, c := range rows {
			if c.Parent == s.Name && c.Begin < end && c.End > begin && (isFirst || float64(c.End-end) <= 0.25*float64(c.End-c.Begin)) {
				candidates = append(candidates, c)
			}
		}
		if len(candidates) == 0 {
			return s.Name
		}
		c := slices.MinFunc(candidates, func(a, b row) int {
			return cmp.Or(cmp.Compare(b.End, a.End), cmp.Compare(a.Begin, b.Begin), cmp.Compare(a.Name, b.Name))
		})
		switch {
		case tick >= c.End:
			return s.Name
		case tick >= c.Begin:
			return ownerAt(rows, c, max(begin, c.Begin), min(end, c.End), tick)
		}
		end = c.Begin
	}
}

// TestBruteForce looks at every millisecond of every trace. The traces are split over blocks and live spans,
// and some spans are sent twice.
func TestBruteForce(t *testing.T) {
	const traces = 700
	l, r := newLab(t), rand.New(rand.NewPCG(1, 2))
	want, duration := map[string]*Figures{}, 0.0
	var parts [3][]func()
	for i := range traces {
		rows, paths := randomTrace(r), map[string]string{}
		id, offset := pcommon.TraceID{1, byte(i), byte(i >> 8)}, time.Duration(r.Int64N(3600))*time.Second
		for _, s := range rows {
			if _, paths[s.Name] = s.label(); s.Parent != "" {
				paths[s.Name] = paths[s.Parent] + " > " + paths[s.Name]
			}
			f := cmp.Or(want[paths[s.Name]], &Figures{})
			want[paths[s.Name]] = f
			f.Calls += 1.0 / traces
			for tick := s.Begin; tick < s.End; tick++ {
				if slices.ContainsFunc(rows, func(c row) bool { return c.Parent == s.Name && c.Begin <= tick && tick < c.End }) {
					f.Waiting += 1e-3 / traces
				} else {
					f.Own += 1e-3 / traces
				}
			}
			for range 1 + r.IntN(20)/19 {
				part := r.IntN(len(parts))
				parts[part] = append(parts[part], func() { l.spans(id, offset, s) })
			}
		}
		for tick := range rows[0].End {
			want[paths[ownerAt(rows, rows[0], 0, rows[0].End, tick)]].Critical += 1e-3 / traces
			duration += 1e-3 / traces
		}
	}
	for i, part := range parts {
		for _, add := range part {
			add()
		}
		l.Push("a", i < 2)
	}

	req := l.request(`{ name = "root" }`)
	req.MaxPaths = 10_000
	a := l.compute(req)
	if s := a.Selection; s.Requests != traces || s.AllRequests != traces || s.Sampled || s.Weighted || s.Partial > 0 || !near(s.Duration, duration) {
		t.Errorf("%+v, want %d requests of %v", *s, traces, duration)
	}
	got := byPath(a)
	if len(got) != len(want) {
		t.Fatalf("%d paths, want %d", len(got), len(want))
	}
	for path, w := range want {
		if f := got[path].Selection; !near(f.Calls, w.Calls) || !near(f.Own, w.Own) || !near(f.Waiting, w.Waiting) || !near(f.Critical, w.Critical) {
			t.Errorf("%s: %+v, want %+v", path, *f, *w)
		}
	}

	// Folding changes nothing in the paths that stay, and compute checks the sums.
	for _, req.Paths = range []int{1, 2, 7, 40} {
		folded := l.compute(req)
		if n := len(folded.Nodes); n > req.Paths || n < req.Paths-1 {
			t.Errorf("%d nodes, want %d", n, req.Paths)
		}
		for path, n := range byPath(folded) {
			if !n.Other && !near(n.Selection.CriticalTotal, got[path].Selection.CriticalTotal) {
				t.Errorf("with %d paths, %s has %+v, want %+v", req.Paths, path, *n.Selection, *got[path].Selection)
			}
		}
	}
}
