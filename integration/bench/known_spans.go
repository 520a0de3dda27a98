package main

import (
	"slices"
	"time"

	"github.com/clewtrace/clew/internal/loadgen"
)

// knownSpans records the facts about generated traffic that queries need.
type knownSpans struct {
	Traces   []knownTrace             // a sample of those with at most 100 spans
	Users    map[string]int           // spans by user.id
	Longest  map[string]time.Duration // longest span by service
	From, To uint64                   // earliest and latest span start, ns since the Unix epoch
	current  knownTrace
	seen     int
}

type knownTrace struct {
	ID         [16]byte
	Spans      int
	Start, End uint64 // ns since the Unix epoch
}

func newKnownSpans() knownSpans {
	return knownSpans{Users: make(map[string]int), Longest: make(map[string]time.Duration)}
}

const (
	traceSample    = 400
	mostTraceSpans = 100
)

// watch is called with every span. The spans of a trace arrive consecutively.
func (t *knownSpans) watch(s *loadgen.Span) {
	if s.Trace != t.current.ID {
		t.endTrace()
		t.current = knownTrace{ID: s.Trace, Start: s.Start}
	}
	t.current.Spans++
	t.current.Start, t.current.End = min(t.current.Start, s.Start), max(t.current.End, s.End)
	if t.From == 0 || s.Start < t.From {
		t.From = s.Start
	}
	t.To = max(t.To, s.Start)
	if s.User != "" {
		t.Users[s.User]++
	}
	if d := time.Duration(s.End - s.Start); d > t.Longest[s.Service] {
		t.Longest[s.Service] = d
	}
}

// times returns a time range that contains all spans.
func (t *knownSpans) times() (from, to time.Time) {
	return time.Unix(0, int64(t.From)).Truncate(time.Second), time.Unix(0, int64(t.To)).Add(time.Second)
}

// endTrace offers the finished trace to a sample that is spread evenly over time.
func (t *knownSpans) endTrace() {
	if t.current.Spans == 0 || t.current.Spans > mostTraceSpans {
		return
	}
	t.seen++
	if len(t.Traces) < traceSample {
		t.Traces = append(t.Traces, t.current)
		return
	}
	// Reservoir sampling, with the trace ID as the source of randomness.
	if at := int(uint64(t.current.ID[8])<<24|uint64(t.current.ID[9])<<16|uint64(t.current.ID[10])<<8|uint64(t.current.ID[11])) % t.seen; at < traceSample {
		t.Traces[at] = t.current
	}
}

// rareUsers returns users with one to three spans, sorted.
func (t *knownSpans) rareUsers() []string {
	var out []string
	for u, n := range t.Users {
		if n <= 3 {
			out = append(out, u)
		}
	}
	slices.Sort(out)
	return out
}
