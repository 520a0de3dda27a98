package findings

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/semconv"
)

const (
	// The search for causes reads at most comparedMinutes of an episode. It reads fewer minutes if they
	// hold more than comparedSpans spans of all services.
	comparedMinutes, comparedSpans = 30, 1e6
	// maxTextBytes is the maximum length of Finding.Message and Finding.Statement.
	maxTextBytes = 300
)

// period selects the spans that start in (from, to], in nanoseconds since the Unix epoch.
type period struct{ from, to uint64 }

func periodOf(from, to time.Time) period {
	return period{uint64(max(from.UnixNano(), 0)), uint64(max(to.UnixNano(), 0))}
}

// readable returns the part of some steps whose spans are read: their end if latest is set, or else their middle.
func (fl *fleet) readable(first, last int, latest bool) (from, to time.Time) {
	from, to = fl.line.time(first), fl.line.time(last)
	perMinute := slices.Max(fl.spans[first:last]) / float64(fl.line.step)
	length := time.Duration(min(max(comparedSpans/max(perMinute, 1), 2), comparedMinutes)) * time.Minute
	switch spare := to.Sub(from) - length; {
	case spare <= 0:
		return from, to
	case latest && fl.line.step == 1:
		return from.Add(spare), to
	default:
		return from.Add(spare / 2), to.Add(-spare / 2)
	}
}

// readableOf returns the part of an episode whose spans are read. For a job, that has its last runs.
func (fl *fleet) readableOf(e *episode) (from, to time.Time) {
	if e.isFailingJob() {
		return fl.line.time(max(e.from, e.to-minJudgedCalls*e.period)), fl.line.time(e.to)
	}
	return fl.readable(e.from, e.to, e.ongoing)
}

// explain reads spans to find the causes, error message and examples of a finding. It looks only at the
// operation with the strongest evidence: with several operations, any attribute that distinguishes them
// would look like a cause.
func (f *finder) explain(ctx context.Context, found *Finding) error {
	g := found.group
	lead := g.lead()
	during, since := periodOf(g.fleet.readableOf(lead)), g.line.time(g.since())
	if lead.isCount() {
		if err := f.findStatement(ctx, found, during); err != nil {
			return err
		}
		return f.countExamples(ctx, found, during)
	}
	bad := lead.badCalls()
	d, err := f.compare(ctx, lead, lead.calls(), bad, during, period{})
	if err != nil {
		return err
	}
	if lead.dependency.Name != "" && lead.peerFilter == "" {
		if key := d.keyWith(lead.peerKeys(), lead.address); key != "" {
			lead.peerFilter = lead.callsByKeys(key)
		} else if d.Selected+d.Rest == 0 { // the name of the dependency is derived, for example from a URL
			lead.peerFilter = lead.callsByRules()
			if d, err = f.compare(ctx, lead, lead.calls(), bad, during, period{}); err != nil {
				return err
			}
		}
		found.Query, found.Selection = spansOf(lead.spanService(), lead.calls()), spansOf(lead.spanService(), lead.calls()+" && "+bad)
	}
	if lead.nested && lead.dependency.Name != "" { // the outer span says more about the call
		lead.peerFilter = lead.calls() + " && !(parent.span:kind = client)"
		found.Query, found.Selection = spansOf(lead.spanService(), lead.calls()), spansOf(lead.spanService(), lead.calls()+" && "+bad)
		if d, err = f.compare(ctx, lead, lead.calls(), bad, during, period{}); err != nil {
			return err
		}
	}
	calls, err := f.findCauses(ctx, found, &causeQuery{
		service: lead.spanService(), calls: lead.calls(), bad: bad, since: since, until: g.line.time(g.to), during: during,
		usual: lead.usual.share(lead.test), part: lead.part, weighted: lead.during.Estimated() || lead.usual.Estimated(), compared: d,
	})
	if err != nil {
		return err
	}
	var failure string
	if found.Kind == Errors {
		if calls != lead.calls() { // the calls with the cause may fail in another way than the rest
			if d, err = f.compare(ctx, lead, calls, bad, during, period{}); err != nil {
				return err
			}
		}
		found.Message, failure = d.message()
	}
	if err := f.findStatement(ctx, found, during); err != nil {
		return err
	}
	if err := f.examples(ctx, found, calls, failure, during); err != nil || found.Kind != Errors || d.haveMessages() {
		return err
	}
	return f.findLoggedException(ctx, found, spansOf(lead.spanService(), calls+" && "+bad), during)
}

// callsByRules returns the TraceQL condition for the calls to a dependency whose name is in no attribute.
func (s *subject) callsByRules() string {
	if s.role == answered {
		return s.clients()
	}
	named := spanfilter.CallsAndStages(rollups.Node{Name: s.address, Kind: s.dependency.Kind})
	if s.dependency.Kind == rollups.Queue || s.clients() == traffic.AnyClient {
		return named
	}
	return named + " && " + s.clients()
}

// compare compares an episode's calls that match two conditions with those that match only the first.
func (f *finder) compare(ctx context.Context, e *episode, calls, selection string, all, selected period) (*Differences, error) {
	return f.compareCalls(ctx, &causeQuery{service: e.spanService(), weighted: e.during.Estimated() || e.usual.Estimated()}, calls, selection, all, selected)
}

// keyWith returns the first of keys whose span attribute equals text in all compared spans, or "".
func (d *Differences) keyWith(keys []string, text string) string {
	for _, key := range keys {
		if of := d.compared["span."+key]; of != nil {
			if n := of.values[strconv.Quote(text)]; n != nil && math.Abs(n[selected]+n[rest]-d.spans[selected]-d.spans[rest]) < 0.5 {
				return key
			}
		}
	}
	return ""
}

// message returns the most common error message in the selection. It falls back to the error type if the
// messages all differ. condition selects the spans that have the message.
func (d *Differences) message() (best, condition string) {
	most := 0.0
	for _, attribute := range []string{"event." + semconv.ExceptionMessage, "statusMessage", "event." + semconv.ExceptionType, "span." + semconv.ErrorType} {
		of := d.compared[attribute]
		if of == nil {
			continue
		}
		text, n := "", 0.0
		for value, s := range of.texts {
			if m := of.values[value][selected]; cmp.Or(cmp.Compare(m, n), cmp.Compare(text, s)) > 0 {
				text, n = s, m
			}
		}
		if n > 2*most {
			best, condition, most = text, attribute+" = "+strconv.Quote(text), n
		}
	}
	return shortened(best), condition
}

// haveMessages reports whether most selected spans say why they failed. An error type such as "500" does not.
func (d *Differences) haveMessages() bool {
	return slices.ContainsFunc([]string{"event." + semconv.ExceptionMessage, "statusMessage"}, func(attribute string) bool {
		of := d.compared[attribute]
		return of != nil && (of.overflowed() || 2*(of.total[selected]-of.count(`""`)[selected]) > d.spans[selected])
	})
}

// shortened cuts a text from spans to maxTextBytes.
func shortened(text string) string {
	if len(text) > maxTextBytes {
		return strings.ToValidUTF8(text[:maxTextBytes], "") + "…"
	}
	return text
}
