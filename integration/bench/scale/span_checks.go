package scale

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/clewtrace/clew/integration/bench/fortnight"
)

// This file has the checks that the totals by hour are too coarse for. They generate the spans again.

const (
	// mostGenerated is how many spans one check may generate. It allows a day of the full size.
	mostGenerated = 80e6
	// quantileTolerance is the documented error of a quantile.
	quantileTolerance = 0.011
	// sampleTolerance is how far an estimate from a sample may be off.
	sampleTolerance = 0.1
)

// The spans by which searches select traces.
func anySpan(*fortnight.Span) bool         { return true }
func ofFailing(s *fortnight.Span) bool     { return s.Service == fortnight.Failing }
func servesFailing(s *fortnight.Span) bool { return ofFailing(s) && s.Server }

// near returns an error unless two numbers differ by at most a share of the right one.
func near(what string, got, want, tolerance float64) error {
	if !(math.Abs(got-want) <= (tolerance+1e-6)*math.Abs(want)) {
		return fmt.Errorf("%s: %g, want %g within %g %%", what, got, want, 100*tolerance)
	}
	return nil
}

func (in Interval) from() time.Time { return in.To.Add(-in.Length) }

// affordable returns the range, or its last hour if the range has too many spans to generate.
func (b *Billion) affordable(in Interval) Interval {
	if b.data.SpansIn(in.Length) > mostGenerated {
		in.Length = max(time.Hour, in.Step)
	}
	return in
}

// eachSpan calls visit for the stored spans that start in a time range.
func (b *Billion) eachSpan(from, to time.Time, visit func(t *fortnight.Trace, i int, s *fortnight.Span)) {
	b.data.EachTrace(from, to, false, func(t *fortnight.Trace) {
		for i := range t.Spans {
			if s := &t.Spans[i]; s.In(from, to) {
				visit(t, i, s)
			}
		}
	})
}

func secondsOf(s *fortnight.Span) float64 { return time.Duration(s.End - s.Start).Seconds() }

// quantileOf returns the smallest value that the share q of the values do not exceed. It sorts them.
func quantileOf(q float64, values []float64) float64 {
	slices.Sort(values)
	return values[max(int(math.Ceil(q*float64(len(values))*(1-1e-12)))-1, 0)]
}

// checkP99 checks the points of every tenth service. Of a long range it checks only the last step.
func (b *Billion) checkP99(body []byte, in Interval) error {
	all, err := seriesOf(body)
	if err != nil {
		return err
	}
	in = b.affordable(in)
	want := map[string]map[millis][]float64{} // by service and by the end of the step
	b.eachSpan(in.from(), in.To, func(_ *fortnight.Trace, _ int, s *fortnight.Span) {
		if s.Service%10 == 0 {
			name, end := fortnight.ServiceName(s.Service), in.To.Add(-in.To.Sub(time.Unix(0, s.Start)).Truncate(in.Step))
			if want[name] == nil {
				want[name] = map[millis][]float64{}
			}
			want[name][millis(end.UnixMilli())] = append(want[name][millis(end.UnixMilli())], secondsOf(s))
		}
	})
	compared := 0
	for _, s := range all {
		name, got := s.label("resource.service.name"), map[millis]float64{}
		for _, p := range s.Samples {
			got[p.TimestampMs] = p.Value
		}
		for end, durations := range want[name] {
			compared++
			err = cmp.Or(err, near(fmt.Sprintf("p99 of %s at %d", name, end), got[end], quantileOf(.99, durations), quantileTolerance))
		}
	}
	if compared == 0 && len(want) > 0 {
		return errors.New("the answer has none of the services that are checked")
	}
	return err
}

// checkSlowest checks the longest traces among those with a selected span.
func (b *Billion) checkSlowest(limit int, selected func(*fortnight.Span) bool) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		var got struct{ Traces []struct{ TraceID string } }
		if err := json.Unmarshal(body, &got); err != nil {
			return err
		}
		var longest []time.Duration
		extents := map[string]time.Duration{}
		// A pause lasts at least a minute, and no other trace does.
		for _, onlyPaused := range []bool{true, false} {
			if !onlyPaused && b.affordable(in) != in {
				return errNotChecked
			}
			longest = nil
			b.data.EachTrace(in.from(), in.To, onlyPaused, func(t *fortnight.Trace) {
				if slices.ContainsFunc(t.Spans, func(s fortnight.Span) bool {
					return s.In(in.from(), in.To) && selected(&s)
				}) {
					extents[t.ID], longest = t.Extent(), append(longest, t.Extent())
				}
			})
			slices.SortFunc(longest, func(x, y time.Duration) int { return cmp.Compare(y, x) })
			if longest = longest[:min(limit, len(longest))]; len(longest) == limit && longest[limit-1] > time.Minute/2 {
				break
			}
		}
		var listed []time.Duration
		for _, t := range got.Traces {
			listed = append(listed, extents[fmt.Sprintf("%032s", t.TraceID)]) // Tempo's API drops leading zeros
		}
		if !slices.Equal(listed, longest) {
			return fmt.Errorf("the listed traces last %v, want %v", listed, longest)
		}
		return nil
	}
}

// checkSlowestCalls checks the traces with the longest requests to the service that fails.
func (b *Billion) checkSlowestCalls(limit int) func([]byte, Interval) error {
	return func(body []byte, in Interval) error {
		var got struct{ Traces []struct{ TraceID string } }
		if err := json.Unmarshal(body, &got); err != nil {
			return err
		}
		if b.affordable(in) != in {
			return errNotChecked
		}
		longest := map[string]time.Duration{}
		b.data.EachTrace(in.from(), in.To, false, func(t *fortnight.Trace) {
			for _, s := range t.Spans {
				if s.In(in.from(), in.To) && servesFailing(&s) {
					longest[t.ID] = max(longest[t.ID], time.Duration(s.End-s.Start))
				}
			}
		})
		want := slices.Sorted(maps.Values(longest))
		slices.Reverse(want)
		want = want[:min(limit, len(want))]
		var listed []time.Duration
		for _, t := range got.Traces {
			listed = append(listed, longest[t.TraceID])
		}
		if !slices.Equal(listed, want) {
			return fmt.Errorf("the listed calls last %v, want %v", listed, want)
		}
		return nil
	}
}

// checkBreakdown checks the requests to the service that fails: their number, their duration, and their spans.
func (b *Billion) checkBreakdown(body []byte, in Interval) error {
	var got struct {
		Selection struct {
			Sampled               bool
			AllRequests, Duration float64
		}
		Nodes []struct {
			Selection struct{ Calls, Critical float64 }
		}
	}
	if err := json.Unmarshal(body, &got); err != nil {
		return err
	}
	services, _ := b.data.Last(in.Length)
	tolerance, all := 0.0, float64(services[fortnight.Failing].Servers.Weighted)
	if got.Selection.Sampled {
		tolerance = sampleTolerance
	}
	if err := near("requests", got.Selection.AllRequests, all, tolerance); err != nil || all == 0 {
		return err
	}
	var requests, seconds, spans, calls, critical float64
	in = b.affordable(in) // the means do not change with time
	b.eachSpan(in.from(), in.To, func(t *fortnight.Trace, i int, s *fortnight.Span) {
		if s.Service != fortnight.Failing || !s.Server {
			return
		}
		weight := float64(t.Weight)
		requests, seconds = requests+weight, seconds+weight*secondsOf(s)
		for ; i < s.After; i++ {
			if t.Spans[i].Stored {
				spans += weight
			} else {
				i = t.Spans[i].After - 1 // nothing leads to its descendants
			}
		}
	})
	for _, n := range got.Nodes {
		calls, critical = calls+n.Selection.Calls, critical+n.Selection.Critical
	}
	tolerance = max(tolerance/4, 1e-4) // the answer is rounded
	return cmp.Or(near("mean duration", got.Selection.Duration, seconds/requests, tolerance),
		near("critical path", critical, seconds/requests, tolerance), near("spans per request", calls, spans/requests, tolerance))
}

// checkComparison checks the comparison of a trace with a typical one.
func (b *Billion) checkComparison(e fortnight.Example) func([]byte, Interval) error {
	return func(body []byte, _ Interval) error {
		type side struct {
			Trace, Span, Service string
			Duration             float64
			Spans                int
		}
		var got struct {
			A, B    side
			Typical struct{ Calls, Start, End int64 }
		}
		if err := json.Unmarshal(body, &got); err != nil {
			return err
		}
		if got.A.Trace != e.ID || got.A.Spans != e.Spans || got.B.Trace == e.ID {
			return fmt.Errorf("compares %+v with %+v, want trace %s with %d spans and another", got.A, got.B, e.ID, e.Spans)
		}
		var durations []float64
		var chosen side
		b.eachSpan(time.UnixMilli(got.Typical.Start), time.UnixMilli(got.Typical.End), func(t *fortnight.Trace, _ int, s *fortnight.Span) {
			if s.Server && !s.Failed && fortnight.ServiceName(s.Service) == got.A.Service {
				if durations = append(durations, secondsOf(s)); t.ID == got.B.Trace {
					chosen = side{t.ID, spanIDOf(s), got.A.Service, secondsOf(s), got.B.Spans}
				}
			}
		})
		if chosen != got.B {
			return fmt.Errorf("the typical call is %+v, and that trace has %+v", got.B, chosen)
		}
		// The answer gives its time range in whole milliseconds.
		if n := int64(len(durations)); got.Typical.Calls < n-1 || got.Typical.Calls > n+1 {
			return about("typical calls", float64(got.Typical.Calls), n)
		}
		if len(durations) >= 100 && (chosen.Duration < quantileOf(.25, durations) || chosen.Duration > quantileOf(.75, durations)) {
			return fmt.Errorf("the typical call takes %g s, and the median is %g s", chosen.Duration, quantileOf(.5, durations))
		}
		return nil
	}
}

func spanIDOf(s *fortnight.Span) string { return hexSpanID(s.ID) }

func hexSpanID(id uint64) string {
	return hex.EncodeToString(binary.LittleEndian.AppendUint64(nil, id))
}

// checkCauses checks the findings with their causes and examples. The generator fails calls at random, so no
// attribute is a cause.
func (b *Billion) checkCauses(body []byte, in Interval) error {
	type example struct{ TraceID, SpanID string }
	var got struct {
		Findings []struct {
			Causes             []struct{ Condition string }
			AttributesCompared bool
			Message            string
			Example, Normal    example
		}
	}
	if err := cmp.Or(json.Unmarshal(body, &got), b.checkFindings(body, in)); err != nil {
		return err
	}
	for _, f := range got.Findings {
		if len(f.Causes) > 0 || !f.AttributesCompared || f.Message != fortnight.ErrorMessage {
			return fmt.Errorf("the finding has %+v, want the message %q and no cause", f, fortnight.ErrorMessage)
		}
		began, right := b.to.Add(-fortnight.Incident), 0
		b.eachSpan(began.Add(-time.Hour), b.to, func(t *fortnight.Trace, _ int, s *fortnight.Span) {
			if s.Service == fortnight.Failing && s.Server {
				during := s.Start > began.UnixNano()
				if is := (example{t.ID, spanIDOf(s)}); is == f.Example && s.Failed && during || is == f.Normal && !s.Failed && !during {
					right++
				}
			}
		})
		if right != 2 {
			return fmt.Errorf("want %v to be a failed call of the incident, and %v a successful call before it", f.Example, f.Normal)
		}
	}
	return nil
}

// checkPreview checks the chart of previewOf for the last day of the data. Each point has the highest p95 of the
// windows that end in it. No call is slow enough for an alert.
func (b *Billion) checkPreview(body []byte, _ Interval) error {
	var got struct {
		Start, End, Step, Count int64
		Values                  []float64
		Warnings                []string
	}
	if err := cmp.Or(json.Unmarshal(body, &got), about("alerts", float64(got.Count), 0)); err != nil {
		return err
	}
	// The oldest piece that it has read may lack blocks for want of time, and a piece has at most 12 hours.
	from := b.to.Add(-24 * time.Hour)
	if whole := time.UnixMilli(got.Start).Add(12 * time.Hour); whole.After(from) && strings.Contains(strings.Join(got.Warnings, " "), "is incomplete") {
		from = whole
	}
	const window = 5                  // minutes, and also the interval of the evaluations
	byMinute := map[int64][]float64{} // by the minute's end
	b.eachSpan(from, b.to, func(_ *fortnight.Trace, _ int, s *fortnight.Span) {
		if end := s.Start/int64(time.Minute) + 1; s.Service == fortnight.Failing {
			byMinute[end] = append(byMinute[end], secondsOf(s))
		}
	})
	err := errNotChecked // a preview covers the week before now, and the data may be older
	for i, value := range got.Values {
		first, want := (got.Start+int64(i)*got.Step)/60_000, 0.0
		if first-window < from.Unix()/60 {
			continue
		}
		for end := first; end < first+got.Step/60_000 && end <= got.End/60_000; end += window {
			var durations []float64
			for back := range int64(window) {
				durations = append(durations, byMinute[end-back]...)
			}
			if len(durations) > 0 {
				want = max(want, quantileOf(.95, durations))
			}
		}
		if wrong := near(fmt.Sprint("p95 from ", time.Unix(60*first, 0).UTC()), value, want, quantileTolerance); wrong != nil {
			return wrong
		} else if want > 0 {
			err = nil
		}
	}
	return err
}
