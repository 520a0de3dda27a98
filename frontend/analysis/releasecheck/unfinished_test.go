package releasecheck

import (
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

// begin adds requests that finish a query at once, and end after some time. It sends only the spans that have ended by
// the minute now, and returns the traces of the other requests.
func (s *site) begin(version string, from, to, perMinute int, took time.Duration, now int) (unfinished []string) {
	for n := range (to - from) * perMinute {
		s.traces++
		request := spans.Span{Trace: spans.TraceID(s.traces), ID: spans.ID(s.traces << 8), Service: "shop", Version: version, Name: "GET /export",
			Kind: ptrace.SpanKindServer, Start: minute(from).Add(time.Minute * time.Duration(n) / time.Duration(perMinute)), Duration: took}
		if request.Start.Add(took).Before(minute(now)) {
			s.batch.Join(request)
		} else {
			unfinished = append(unfinished, fmt.Sprintf("%x", request.Trace))
		}
		s.addStep(request)
	}
	return unfinished
}

func (s *site) addStep(of spans.Span) {
	of.Parent, of.Name, of.Kind, of.Duration = of.ID, "SELECT items", ptrace.SpanKindClient, time.Millisecond
	of.ID[0]++
	s.batch.Join(of)
}

const forEver = 24 * time.Hour

func TestHungRequestsWithholdAPass(t *testing.T) {
	for name, c := range map[string]struct {
		from, perMinute, hung, hungBefore int
		want                              Verdict
	}{
		"in a canary":           {0, 50, 4, 0, Unknown},
		"after the baseline":    {10, 50, 4, 0, Unknown},
		"among too many to see": {10, 1000, 100, 0, Unknown},
		"far more than before":  {10, 100, 40, 1, Unknown},
		"as many as before":     {10, 50, 20, 20, Pass},
		"fewer than before":     {0, 50, 4, 20, Pass},
	} {
		t.Run(name, func(t *testing.T) {
			s, end := newSite(t), c.from+10
			s.serve("1", 0, 10, c.perMinute, healthy)
			s.begin("1", 0, 10, c.hungBefore, forEver, end)
			s.serve("2", c.from, end, c.perMinute, healthy)
			hung := s.begin("2", c.from, end, c.hung, forEver, end)
			a := s.ask(s.querier(), end, nil)
			r := a.Reasons[0]
			isOther := func(id string) bool { return !slices.Contains(hung, id) }
			isShown := strings.Contains(r.Text, "never end") && len(r.Examples) == maxExamples && !slices.ContainsFunc(r.Examples, isOther)
			if a.Verdict != c.want || isShown != (c.want == Unknown) {
				t.Errorf("got %s, want %s: %+v", a.Verdict, c.want, r)
			}
		})
	}
}

// The baseline's requests have all ended, and many of the version's are still at work.
func TestLongRequestsDoNotHang(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range effort.Rounds(t, 4, 20, 200) {
		s, took := newSite(t), time.Duration(rng.Float64()*float64(5*time.Minute))
		for version, from := range map[string]int{"1": 0, "2": 20} {
			s.serve(version, from, from+20, 50, healthy)
			s.begin(version, from, from+20, 20, took, 40)
		}
		if a := s.ask(s.querier(), 40, nil); a.Verdict != Pass {
			t.Errorf("%v: %+v", took, a.Reasons)
		}
	}
}

func TestWorkThatARequestLeavesBehindDoesNotHang(t *testing.T) {
	s := newSite(t)
	s.serve("1", 0, 10, 50, healthy)
	s.serve("2", 10, 20, 50, healthy)
	for n := range uint64(500) {
		s.addStep(spans.Span{Trace: spans.TraceID(501 + n), ID: spans.ID(1 << 40), Service: "shop", Version: "2", Start: minute(10 + int(n)/50)})
	}
	if a := s.ask(s.querier(), 20, nil); a.Verdict != Pass {
		t.Errorf("%+v", a.Reasons)
	}
}
