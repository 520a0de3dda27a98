package releasecheck

import (
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/spans"
)

// serveEvenly adds 200 requests to each of the minutes [from, to). The sampler keeps those that fail or are slow, and
// every so many others.
func (s *site) serveEvenly(service, version string, from, to, failEvery, keepEvery int) {
	for n := range (to - from) * 200 {
		fails := n%failEvery == 1
		isSlow := n%100 == 57
		if !fails && !isSlow && n%keepEvery != 0 {
			continue
		}
		took := time.Duration(50+n%11) * time.Millisecond
		if isSlow {
			took += 600 * time.Millisecond
		}
		s.traces++
		s.batch.Join(spans.Span{
			Trace: spans.TraceID(s.traces), ID: spans.ID(1), Service: service, Version: version, Name: "POST /pay", Kind: ptrace.SpanKindServer,
			Start: minute(from).Add(time.Duration(n) * time.Minute / 200), Duration: took, Status: spans.ErrorIf(fails),
		})
	}
}

func TestASamplerThatKeepsFailuresFailsNoVersion(t *testing.T) {
	for name, c := range map[string]struct {
		failEvery, keepEvery, othersKeepEvery int
		want                                  Verdict
		namesSampling                         bool
	}{
		"an identical version":           {100, 10, 10, Unknown, true},
		"only this service has lost any": {100, 10, 1, Fail, true},
		"a bad version, also sampled":    {20, 10, 10, Fail, false},
		"a bad version":                  {20, 1, 1, Fail, false},
	} {
		s := newSite(t)
		s.serveEvenly("shop", "1", 0, 20, 100, 1)
		s.serveEvenly("web", "1", 0, 20, 100, 1)
		s.serveEvenly("shop", "2", 20, 35, c.failEvery, c.keepEvery)
		s.serveEvenly("web", "1", 20, 35, 100, c.othersKeepEvery)
		a := s.ask(s.querier(), 35, nil)
		names := slices.ContainsFunc(a.Reasons, func(r Reason) bool { return strings.Contains(r.Text, "sampling") })
		if a.Verdict != c.want || names != c.namesSampling {
			t.Errorf("%s: %+v", name, a.Reasons)
		}
	}
}

func TestACanaryWithFewCallsIsNotTakenForSampling(t *testing.T) {
	s := newSite(t)
	s.serveEvenly("shop", "1", 0, 20, 100, 1)
	s.serveEvenly("shop", "2", 20, 35, 100, 10)
	s.serveEvenly("shop", "3", 20, 35, 1000, 1)
	a := s.ask(s.querier(), 35, func(r *Request) { r.Baseline = "1" })
	if a.Verdict != Fail || a.SameTime {
		t.Errorf("%+v", a)
	}
}

func TestSamplingExplainsNoNewRefusals(t *testing.T) {
	s := newSite(t)
	s.serveEvenly("shop", "1", 0, 20, 100, 1)
	s.serveEvenly("shop", "2", 20, 35, 100, 10)
	for n := range 15 * 20 {
		s.traces++
		s.batch.Join(spans.Span{
			Trace: spans.TraceID(s.traces), ID: spans.ID(1), Service: "shop", Version: "2", Name: "POST /pay", Kind: ptrace.SpanKindServer,
			Start: minute(20).Add(time.Duration(n) * time.Minute / 20), Duration: time.Millisecond,
			Attributes: spans.Attributes{"http.response.status_code": 401},
		})
	}
	if a := s.ask(s.querier(), 35, nil); a.Verdict != Fail {
		t.Errorf("%s: %+v", a.Verdict, a.Reasons)
	}
}
