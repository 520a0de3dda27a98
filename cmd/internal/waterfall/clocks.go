package waterfall

import (
	"cmp"
	"math"
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/trace"
)

// clockTolerance is the skew that is left alone. Some SDKs round their times to milliseconds.
const clockTolerance = time.Millisecond

// places are the attributes that tell the processes of a service apart.
var places = []string{"k8s.pod.name", "host.name", "service.instance.id", "host.id", "hostname", "ip"}

// shifts is a range of corrections of a clock, in nanoseconds. An end may be infinite.
type shifts struct{ least, most float64 }

// alignClocks moves the spans of each process by one amount, so that they fit the processes before it in the trace.
// The rule is that of the web app (model/clocks.ts), except for clockTolerance. Parents must come first.
func alignClocks(t *trace.Trace, all []*node) {
	clockOf, count := numberClocks(t, all)
	calls := make([][]*node, count) // the spans whose parent has another clock, by the later of the two
	for _, n := range all {
		if n.parent != nil && clockOf[n.parent.resource] != clockOf[n.resource] && n.timed() && n.parent.timed() {
			later := max(clockOf[n.resource], clockOf[n.parent.resource])
			calls[later] = append(calls[later], n)
		}
	}
	moved := make([]float64, count)
	for clock := range calls {
		var allowed []shifts
		for _, n := range calls[clock] {
			fit, callee, caller := n.fit(), clockOf[n.resource], clockOf[n.parent.resource]
			if callee == clock {
				allowed = append(allowed, shifts{moved[caller] + fit.least, moved[caller] + fit.most})
			} else {
				allowed = append(allowed, shifts{moved[callee] - fit.most, moved[callee] - fit.least})
			}
		}
		moved[clock] = mostCommon(allowed).choice()
	}
	for _, n := range all {
		n.shift = time.Duration(moved[clockOf[n.resource]])
	}
}

// numberClocks gives the resources of one process one number, in the order of their first spans.
func numberClocks(t *trace.Trace, all []*node) (byResource map[int32]int, count int) {
	byResource, byProcess := map[int32]int{}, map[string]int{}
	for _, n := range all {
		_, known := byResource[n.resource]
		if known {
			continue
		}
		process := n.service
		for _, key := range places {
			process += "\x00" + trace.ResourceText(t.Resources[n.resource].Raw, key)
		}
		_, known = byProcess[process]
		if !known {
			byProcess[process] = len(byProcess)
		}
		byResource[n.resource] = byProcess[process]
	}
	return byResource, len(byProcess)
}

// fit returns the shifts against its parent with which a span starts after it, and ends before a parent that has
// waited for it. A failed caller may have stopped waiting. One without a duration has made a one-way call.
func (n *node) fit() shifts {
	parent, kind, parentKind := n.parent, ptrace.SpanKind(n.Kind), ptrace.SpanKind(n.parent.Kind)
	least := float64(parent.begin().Sub(n.begin()))
	isCall := parentKind == ptrace.SpanKindClient && kind != ptrace.SpanKindConsumer || kind == ptrace.SpanKindServer && parentKind != ptrace.SpanKindProducer
	if isCall && !parent.failed && parent.duration() > 0 && n.duration() <= parent.duration() {
		return shifts{least, least + float64(parent.duration()-n.duration())}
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
