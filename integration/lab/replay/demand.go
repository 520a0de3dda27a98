package replay

import (
	"slices"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/incidents/findings"
)

// What a generated fault demands follows from what the generator did to the requests at the entries, and never from Clew.

// outcome is what became of a request from outside, or of a message.
type outcome struct {
	entry operation
	at    time.Time
	took  time.Duration
	// failed is set for an error, and unserved if nothing answered. wait is the time of a message in its queue.
	failed, unserved bool
	wait             time.Duration
}

// harm reports whether a request has suffered. usual is the median duration of its operation before the fault.
type harm func(o outcome, usual time.Duration) bool

func failed(o outcome, _ time.Duration) bool   { return o.failed }
func unserved(o outcome, _ time.Duration) bool { return o.unserved }
func hung(o outcome, _ time.Duration) bool     { return o.took >= 10*time.Second }
func waited(o outcome, _ time.Duration) bool   { return o.wait > time.Minute }

// delayed leaves out the operations that are slow by design.
func delayed(o outcome, usual time.Duration) bool {
	return usual > 0 && usual <= 500*time.Millisecond && o.took >= usual+time.Second
}

// nearlyAll stands for all, because a request at the edge of a fault may escape it.
const nearlyAll = 0.95

// demands says which faults must page: those that harm a share of the requests of one entry, at a rate of requests, for
// some time. The first row that holds gives the time in which the page is due, and its least severity.
var demands = []struct {
	harm             harm
	share, perMinute float64
	lasts, within    time.Duration
	severity         findings.Severity
}{
	{hung, 0.9, 15, 5 * time.Minute, 5 * time.Minute, findings.Critical}, // the last requests are released sooner
	{hung, 0.25, 45, 8 * time.Minute, 8 * time.Minute, findings.Major},
	{failed, nearlyAll, 10, 3 * time.Minute, 200 * time.Second, findings.Critical},
	{failed, 0.5, 10, 4 * time.Minute, 4 * time.Minute, findings.Major},
	{delayed, nearlyAll, 10, 4 * time.Minute, 4 * time.Minute, findings.Major},
	{unserved, nearlyAll, 45, 5 * time.Minute, 5 * time.Minute, findings.Critical}, // a request a second, less chance
	{failed, 0.1, 100, 6 * time.Minute, 6 * time.Minute, findings.Major},
	{waited, 0.6, 10, 7 * time.Minute, 7 * time.Minute, findings.Major},
}

// longestBlip is the longest fault that must not page, whatever it does.
const longestBlip = 30 * time.Second

// demand sets whether a generated fault must page, given the outcomes before it and during it.
func (f *Fault) demand(outcomes []outcome) {
	length := f.End.Sub(f.Start)
	if !f.isHarmful() || length <= longestBlip {
		f.Page = Never
		return
	}
	entries, usual := byEntry(outcomes, f.Start, f.End)
	for _, d := range demands {
		for _, requests := range entries {
			var harmed float64
			for _, o := range requests {
				if d.harm(o, usual[o.entry]) {
					harmed++
				}
			}
			all := float64(len(requests))
			if length >= d.lasts && all >= d.perMinute*length.Minutes() && harmed >= d.share*all {
				f.Page = Must
				f.Severity = d.severity
				f.Due = f.Start.Add(d.within)
				return
			}
		}
	}
	f.Page = May
}

// byEntry returns the outcomes of a period for each operation, and for each service as a whole. usual has the median
// duration of each operation before the period.
func byEntry(outcomes []outcome, from, until time.Time) (entries map[operation][]outcome, usual map[operation]time.Duration) {
	entries = map[operation][]outcome{}
	before := map[operation][]time.Duration{}
	for _, o := range outcomes {
		switch {
		case o.at.Before(from):
			before[o.entry] = append(before[o.entry], o.took)
		case o.at.Before(until):
			whole := operation{service: o.entry.service}
			entries[o.entry] = append(entries[o.entry], o)
			entries[whole] = append(entries[whole], o)
		}
	}
	usual = map[operation]time.Duration{}
	for entry, durations := range before {
		slices.Sort(durations)
		usual[entry] = durations[len(durations)/2]
	}
	return entries, usual
}

// outcomesIn returns the outcomes of the server spans without a parent. The traffic must have all its spans.
func outcomesIn(pushes []Push) (outcomes []outcome, err error) {
	for _, push := range pushes {
		if push.Logs {
			continue
		}
		traces, err := new(ptrace.ProtoUnmarshaler).UnmarshalTraces(push.OTLP)
		if err != nil {
			return nil, err
		}
		for _, resource := range traces.ResourceSpans().All() {
			outcomes = appendOutcomes(outcomes, resource)
		}
	}
	return outcomes, nil
}

func appendOutcomes(outcomes []outcome, resource ptrace.ResourceSpans) []outcome {
	service, ok := resource.Resource().Attributes().Get("service.name")
	if !ok {
		return outcomes
	}
	for _, scope := range resource.ScopeSpans().All() {
		for _, s := range scope.Spans().All() {
			if s.Kind() != ptrace.SpanKindServer || !s.ParentSpanID().IsEmpty() {
				continue
			}
			outcomes = append(outcomes, outcome{
				entry: operation{service.Str(), s.Name()}, at: s.StartTimestamp().AsTime(),
				took: time.Duration(s.EndTimestamp() - s.StartTimestamp()), failed: s.Status().Code() == ptrace.StatusCodeError,
			})
		}
	}
	return outcomes
}
