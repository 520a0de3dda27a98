package loadgen

import (
	"bytes"
	"testing"
	"time"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// TestRetriedRequests generates the same traffic with and without retries. Each retry must repeat a
// request from seconds earlier, and nothing else may differ.
func TestRetriedRequests(t *testing.T) {
	cfg := DefaultConfig()
	cfg.Spans = 200_000
	var want [][]byte
	each(t, cfg, func(r Request) { want = append(want, bytes.Clone(r.Body)) })
	cfg.Retried = 0.05
	first := map[string]int64{}
	n, retries, spans := 0, int64(0), int64(0)
	g := each(t, cfg, func(r Request) {
		if !r.Retry {
			if !bytes.Equal(r.Body, want[n]) {
				t.Fatalf("request %d is another one with retries", n)
			}
			n++
			first[string(r.Body)] = r.Clock
			return
		}
		retries++
		spans += int64(r.Spans)
		clock, sent := first[string(r.Body)]
		if !sent {
			t.Fatal("a retry of what was not sent")
		}
		if after := time.Duration(r.Clock - clock); after < 2*time.Second || after > time.Minute {
			t.Errorf("sent again after %v", after)
		}
	})
	if n != len(want) {
		t.Errorf("%d requests, %d without retries", n, len(want))
	}
	if s := g.Stats(); retries < int64(n)/40 || retries > int64(n)/10 || s.Retries != retries || s.RetriedSpans != spans {
		t.Errorf("%d retries of %d requests, %d spans; counted %d and %d", retries, n, spans, s.Retries, s.RetriedSpans)
	}
}

// TestPausedTraces checks a day of traffic. Traces must resume after an hour or more as one tree, and
// their largest gap must be the pause.
func TestPausedTraces(t *testing.T) {
	effort.Require(t, effort.Full)
	cfg := DefaultConfig()
	cfg.Spans, cfg.PausedTraces, cfg.LateTraces = 100_000, 0.02, 0
	cfg.SpansPerSecond = float64(cfg.Spans) / (24 * time.Hour).Seconds()
	ended, resumed := map[[16]byte]uint64{}, map[[16]byte]uint64{}
	ids := map[[16]byte]map[uint64]bool{}
	cfg.Watch = func(s *Span) {
		if ids[s.Trace] == nil {
			ids[s.Trace] = map[uint64]bool{}
		}
		ids[s.Trace][s.ID] = true
		if !s.Resumed {
			ended[s.Trace] = max(ended[s.Trace], s.End)
			return
		}
		resumed[s.Trace] = max(resumed[s.Trace], s.Start)
		if s.Kind == kindConsumer && !ids[s.Trace][s.Parent] {
			t.Errorf("trace %x goes on without its root", s.Trace)
		}
	}
	arrived := map[string][2]int64{} // when each trace is sent first and last
	g := each(t, cfg, func(r Request) {
		for _, rs := range decode(t, r).ResourceSpans {
			for _, ss := range rs.ScopeSpans {
				for _, s := range ss.Spans {
					at, ok := arrived[string(s.TraceId)]
					if !ok {
						at[0] = r.Clock
					}
					arrived[string(s.TraceId)] = [2]int64{at[0], r.Clock}
				}
			}
		}
	})
	s := g.Stats()
	if s.Resumed < s.Traces/200 || s.Resumed > s.Traces/50 || int(s.Resumed) != len(resumed) {
		t.Errorf("%d of %d traces went on, counted %d", len(resumed), s.Traces, s.Resumed)
	}
	end, longest := uint64(cfg.Origin.Add(24*time.Hour).UnixNano()), time.Duration(0)
	for id, at := range resumed {
		pause := time.Duration(at - ended[id])
		longest = max(longest, pause)
		if pause < 55*time.Minute || at > end {
			t.Errorf("trace %x goes on after %v, %v before the end", id, pause, time.Duration(end-at))
		}
		if times := arrived[string(id[:])]; time.Duration(times[1]-times[0]) < 30*time.Minute {
			t.Errorf("trace %x pauses for %v, but is sent within %v", id, pause, time.Duration(times[1]-times[0]))
		}
	}
	if longest < 8*time.Hour {
		t.Errorf("the longest pause of a day is %v", longest)
	}
}

// TestNoPauseWithoutEnd has traffic that does not end, whose pauses are longer than any test.
func TestNoPauseWithoutEnd(t *testing.T) {
	cfg := DefaultConfig()
	cfg.PausedTraces = 1
	g, err := New(cfg)
	if err != nil {
		t.Fatal(err)
	}
	for range 20 {
		g.Next(nil)
	}
	if g.Stats().Resumed != 0 || len(g.paused) == 0 {
		t.Errorf("%d traces went on, %d pause", g.Stats().Resumed, len(g.paused))
	}
	for _, p := range g.paused {
		if after := time.Duration(p.due - uint64(cfg.Origin.UnixNano())); after < shortestPause || after > longestPause+time.Minute {
			t.Errorf("a pause until %v after the start", after)
		}
	}
}
