package instrumentation

import (
	"strings"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/tenant"
)

func TestUnforwardedHeaders(t *testing.T) {
	const details = "http.url=http://details:9080/details/0"
	serve := func(s *site, n int, period time.Duration, forwards bool) {
		s.times(n, period, func(at time.Duration) {
			took := s.about(30 * ms)
			request := s.span(nil, "page", server, at, took+30*ms, "node_id=a")
			if forwards {
				s.span(request, "page", client, 25*ms, took, details, "node_id=a")
			} else {
				s.span(nil, "page", client, at+25*ms, took, details, "node_id=a")
			}
		})
	}
	job := func(s *site, period time.Duration, burst int) {
		s.times(300/burst, period, func(at time.Duration) {
			for i := range burst {
				s.span(nil, "page", client, at+time.Duration(i)*ms, ms, "http.url=http://rates/today", "node_id=a")
			}
		})
	}
	for name, c := range map[string]struct {
		send func(*site)
		want string
	}{
		"a quiet service": {func(s *site) { serve(s, 40, 30*time.Minute, false) }, "unforwarded-headers 40"},
		"a busy one with a job": {func(s *site) {
			serve(s, 4000, 50*time.Second, false)
			job(s, 50*time.Second, 1)
		}, "unforwarded-headers 4000"},
		"it forwards": {func(s *site) { serve(s, 40, 30*time.Minute, true) }, ""},
		"only a job":  {func(s *site) { job(s, time.Minute, 1) }, ""},
		"a job beside many requests": {func(s *site) {
			serve(s, 2000, 20*time.Second, true)
			job(s, 20*time.Second, 1)
		}, ""},
		"bursts beside some": {func(s *site) {
			serve(s, 300, 20*time.Second, true)
			job(s, 20*time.Second, 30)
		}, ""},
		"another instance": {func(s *site) {
			s.times(40, time.Minute, func(at time.Duration) {
				s.span(nil, "page", server, at, 50*ms, "node_id=a")
				s.span(nil, "page", client, at+ms, 30*ms, details, "node_id=b")
			})
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			c.send(s)
			s.Push(tenant.Single, false)
			got := s.check("page")
			if summary(got) != c.want || c.want != "" && !strings.Contains(got[0].Remedy, "traceparent") {
				t.Errorf("got %+v, want %q", got, c.want)
			}
		})
	}
}
