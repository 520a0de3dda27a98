package outline

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// clockTolerance is the skew that is left alone. Some SDKs round their times to milliseconds.
const clockTolerance = time.Millisecond

// places are the attributes that tell the processes of a service apart.
var places = []string{semconv.K8sPod, semconv.HostName, semconv.ServiceInstance, semconv.HostID, "hostname", "ip"}

// shifts is a range of corrections of a clock, in nanoseconds. An end may be infinite.
type shifts struct{ least, most float64 }

// alignClocks moves the spans of each process by one amount, so that they fit the processes before it in the trace.
// The rule is that of the web app (model/clocks.ts), except for clockTolerance. Parents must come first.
func alignClocks(t *trace.Trace, all []*Node) {
	clockOf, count := numberClocks(t, all)
	calls := make([][]*Node, count) // the spans whose parent has another clock, by the later of the two
	for _, n := range all {
		if n.Above != nil && clockOf[n.Above.Resource] != clockOf[n.Resource] && n.Timed() && n.Above.Timed() {
			later := max(clockOf[n.Resource], clockOf[n.Above.Resource])
			calls[later] = append(calls[later], n)
		}
	}
	moved := make([]float64, count)
	for clock := range calls {
		var allowed []shifts
		for _, n := range calls[clock] {
			fit := n.fit()
			callee := clockOf[n.Resource]
			caller := clockOf[n.Above.Resource]
			if callee == clock {
				allowed = append(allowed, shifts{moved[caller] + fit.least, moved[caller] + fit.most})
			} else {
				allowed = append(allowed, shifts{moved[callee] - fit.most, moved[callee] - fit.least})
			}
		}
		moved[clock] = mostCommon(allowed).choice()
	}
	for _, n := range all {
		n.Shift = time.Duration(moved[clockOf[n.Resource]])
	}
}

// numberClocks gives the resources of one process one number, in the order of their first spans.
func numberClocks(t *trace.Trace, all []*Node) (byResource map[int32]int, count int) {
	byResource, byProcess := map[int32]int{}, map[string]int{}
	for _, n := range all {
		_, known := byResource[n.Resource]
		if known {
			continue
		}
		var process strings.Builder
		process.WriteString(n.Service)
		for _, key := range places {
			process.WriteString("\x00" + trace.ResourceText(t.Resources[n.Resource].Raw, key))
		}
		_, known = byProcess[process.String()]
		if !known {
			byProcess[process.String()] = len(byProcess)
		}
		byResource[n.Resource] = byProcess[process.String()]
	}
	return byResource, len(byProcess)
}

// fit returns the shifts against its parent with which a span starts after it, and ends before a parent that has
// waited for it. A failed caller may have stopped waiting. One without a duration has made a one-way call.
func (n *Node) fit() shifts {
	parent := n.Above
	kind := ptrace.SpanKind(n.Kind)
	parentKind := ptrace.SpanKind(n.Above.Kind)
	least := float64(parent.Begin().Sub(n.Begin()))
	isCall := parentKind == ptrace.SpanKindClient && kind != ptrace.SpanKindConsumer || kind == ptrace.SpanKindServer && parentKind != ptrace.SpanKindProducer
	if isCall && !parent.Failed && parent.Outcome != derived.OutcomeCancelled && parent.Duration() > 0 && n.Duration() <= parent.Duration() {
		return shifts{least, least + float64(parent.Duration()-n.Duration())}
	}
	return shifts{least, math.Inf(1)}
}

// mostCommon returns the shifts that the most ranges contain. Ties go to those closest to zero.
func mostCommon(ranges []shifts) shifts {
	byEnd := slices.SortedFunc(slices.Values(ranges), func(a, b shifts) int { return cmp.Compare(a.most, b.most) })
	slices.SortFunc(ranges, func(a, b shifts) int { return cmp.Compare(a.least, b.least) })
	var best shifts
	bestCount, ended := 0, 0
	for i, r := range ranges {
		for byEnd[ended].most < r.least {
			ended++
		}
		here, count := shifts{r.least, byEnd[ended].most}, i+1-ended
		if count > bestCount || count == bestCount && here.distance() < best.distance() {
			best, bestCount = here, count
		}
	}
	return best
}

func (s shifts) distance() float64 { return max(0, s.least, -s.most) }

// choice returns the middle of the range, as if the network took equally long in both directions, or else its only
// end. It is 0 if the clock may be right.
func (s shifts) choice() float64 {
	switch {
	case s.distance() <= float64(clockTolerance):
		return 0
	case math.IsInf(s.most, 1):
		return s.least
	case math.IsInf(s.least, -1):
		return s.most
	}
	return math.Round((s.least + s.most) / 2)
}
