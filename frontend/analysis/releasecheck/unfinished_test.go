package releasecheck

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/effort"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

// open adds a request that finishes a query at each of some times. It sends the request's own span only if that has ended by
// the minute now, and returns the ID of its trace.
func (s *site) open(version string, took time.Duration, now int, steps ...time.Time) string {
	s.traces++
	span := spans.Span{Trace: spans.TraceID(s.traces), ID: spans.ID(s.traces << 8), Service: "shop", Version: version, Name: "GET /export",
		Kind: ptrace.SpanKindServer, Start: steps[0], Duration: took}
	if span.Start.Add(took).Before(minute(now)) {
		s.batch.Join(span)
	}
	span.Parent, span.Name, span.Kind, span.Duration = span.ID, "SELECT items", ptrace.SpanKindClient, time.Millisecond
	for i, at := range steps {
		span.ID, span.Start = spans.ID(s.traces<<8+1+uint64(i)), at
		s.batch.Join(span)
	}
	return fmt.Sprintf("%x", span.Trace)
}

// begin opens so many requests with one query in each of the minutes [from, to).
func (s *site) begin(version string, from, to, perMinute int, took time.Duration, now int) (traces []string) {
	for n := range (to - from) * perMinute {
		traces = append(traces, s.open(version, took, now, minute(from).Add(time.Minute*time.Duration(n)/time.Duration(perMinute))))
	}
	return traces
}

func (s *site) hang(version string, from, to, perMinute int) []string {
	return s.begin(version, from, to, perMinute, time.Hour, to)
}

func TestHungRequestsWithholdAPass(t *testing.T) {
	replace := func(s *site, perMinute int) {
		s.serve("1", 0, 10, perMinute, healthy)
		s.serve("2", 10, 20, perMinute, healthy)
	}
	for name, c := range map[string]struct {
		fill    func(*site) (hung []string)
		end     int
		request func(*Request)
		says    string
	}{
		"after the baseline": {says: "20 % of the requests began over 20s ago and have sent only child spans, against 0 %", fill: func(s *site) []string {
			replace(s, 36)
			return s.hang("2", 10, 19, 10)
		}},
		"in a small canary": {fill: func(s *site) []string {
			s.serve("1", 0, 20, 500, healthy)
			s.serve("2", 10, 20, 50, healthy)
			return s.hang("2", 10, 20, 4)
		}},
		"among too many to see": {fill: func(s *site) []string {
			replace(s, 1000)
			return s.hang("2", 10, 20, 100)
		}},
		"far more than before, with a low limit on results": {request: func(r *Request) { r.MaxResults = 10 }, fill: func(s *site) []string {
			replace(s, 100)
			s.hang("1", 0, 10, 2)
			return s.hang("2", 10, 20, 40)
		}},
		"beside a long request of the baseline": {fill: func(s *site) []string {
			replace(s, 50)
			s.open("1", 9*time.Minute, 20, minute(0))
			return s.hang("2", 10, 20, 10)
		}},
		"beside many long requests": {fill: func(s *site) []string {
			replace(s, 50)
			s.begin("1", 0, 10, 5, 150*time.Second, 20)
			return append(s.begin("2", 10, 20, 5, 150*time.Second, 20), s.hang("2", 10, 20, 5)...)
		}},
		"as soon as the calls would allow a pass": {end: 11, request: func(r *Request) { r.WarmUp = 0 }, fill: func(s *site) []string {
			s.serve("1", 8, 10, 500, healthy)
			s.serve("2", 10, 11, 500, healthy)
			return s.hang("2", 10, 11, 50)
		}},
		"after a deadlock": {end: 23, fill: func(s *site) []string {
			replace(s, 50)
			return s.hang("2", 20, 23, 50)
		}},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			hung := c.fill(s)
			a := s.ask(s.querier(), cmp.Or(c.end, 20), c.request)
			r := a.Reasons[0]
			isOther := func(id string) bool { return !slices.Contains(hung, id) }
			isShown := strings.Contains(r.Query, "nestedSetParent = 0") && len(r.Examples) == maxExamples && !slices.ContainsFunc(r.Examples, isOther)
			if a.Verdict != Unknown || !isShown || !strings.Contains(r.Text, c.says) {
				t.Errorf("%+v", a.Reasons)
			}
		})
	}
}

func TestUsualOrphansAllowAPass(t *testing.T) {
	everyMinute := func(from, to int) (times []time.Time) {
		for n := from; n < to; n++ {
			times = append(times, minute(n))
		}
		return times
	}
	for name, fill := range map[string]func(*site){
		"as many as before": func(s *site) {
			s.serve("1", 0, 10, 50, healthy)
			s.hang("1", 0, 10, 20)
			s.serve("2", 10, 20, 50, healthy)
			s.hang("2", 10, 20, 20)
		},
		"as many in a small canary, of probes whose spans are dropped": func(s *site) {
			s.serve("1", 0, 20, 950, healthy)
			s.hang("1", 0, 20, 6)
			s.serve("2", 10, 20, 50, healthy)
			s.hang("2", 10, 20, 6)
		},
		"streams with one query, that have moved in a slow rollout": func(s *site) {
			s.serve("1", -20, 4, 50, healthy)
			s.serve("2", 0, 20, 50, healthy)
			for n := range 50 {
				s.open("1", time.Duration(180+n%4)*time.Minute, 20, minute(-180))
				s.open("2", time.Hour, 20, minute(n%4))
			}
		},
		"streams that have connected again": func(s *site) {
			s.serve("1", 0, 10, 50, healthy)
			s.serve("2", 10, 20, 50, healthy)
			for range 50 {
				s.open("1", 190*time.Minute, 20, everyMinute(-180, 10)...)
				s.open("2", time.Hour, 20, everyMinute(10, 20)...)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			fill(s)
			if a := s.ask(s.querier(), 20, nil); a.Verdict != Pass {
				t.Errorf("%+v", a.Reasons)
			}
		})
	}
}

// The baseline's requests have all ended, and many of the version's are still at work.
func TestLongRequestsDoNotHang(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range effort.Rounds(t, 4, 20, 200) {
		s, took := newSite(t), time.Duration(rng.Float64()*rng.Float64()*float64(5*time.Minute))
		for version, from := range map[string]int{"1": 0, "2": 20} {
			s.serve(version, from, from+20, 50, healthy)
			s.begin(version, from, from+20, 20, took, 40)
		}
		if a := s.ask(s.querier(), 40, nil); a.Verdict != Pass {
			t.Errorf("%v: %+v", took, a.Reasons)
		}
	}
}
