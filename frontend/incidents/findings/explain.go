package findings

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"github.com/clewtrace/clew/frontend/analysis/differences"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/frontend/incidents/findings/parts"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/semconv"
)

// The search for causes reads at most comparedMinutes of a condition.
const comparedMinutes = 30

// period selects the spans that start in (Start, End], in nanoseconds since the Unix epoch.
type period = storage.TimeRange

func periodOf(from, to time.Time) period {
	return period{Start: uint64(max(from.UnixNano(), 0)), End: uint64(max(to.UnixNano(), 0))}
}

// minutesToRead returns how many minutes of some steps are read for a condition. The traffic of other services never
// leaves it less than sampledPaths of its own bad calls.
func (fl *fleet) minutesToRead(e *condition, first, last int) float64 {
	step := float64(fl.line.step)
	cheap := comparedSpans * step / max(slices.Max(fl.spans[first:last]), 1)
	var needed float64
	if !e.isCount() {
		needed = math.Ceil(sampledPaths * float64(e.to-e.from) * step / max(e.during.StoredBad(e.test), 1))
	}
	return min(max(cheap, needed, 2), comparedMinutes)
}

// readable returns the part of some steps whose spans are read for a condition: their end if latest is set, or else
// their middle.
func (fl *fleet) readable(e *condition, first, last int, latest bool) (from, to time.Time) {
	from, to = fl.line.time(first), fl.line.time(last)
	length := time.Duration(fl.minutesToRead(e, first, last)) * time.Minute
	switch spare := to.Sub(from) - length; {
	case spare <= 0:
		return from, to
	case latest && fl.line.step == 1:
		return from.Add(spare), to
	default:
		return from.Add(spare / 2), to.Add(-spare / 2)
	}
}

// readableOf returns the part of a condition whose spans are read. For a job, that has its last runs, within the
// day that a metrics query may read by default.
func (fl *fleet) readableOf(e *condition) (from, to time.Time) {
	if e.isFailingJob() {
		steps := min(minJudgedCalls*e.period, minutesPerDay/int(fl.line.step))
		return fl.line.time(max(e.from, e.to-steps)), fl.line.time(e.to)
	}
	return e.cuts.Narrow(fl.readable(e, e.from, e.to, e.ongoing))
}

// addCauses explains a finding, as far as the time for causes lasts.
func (f *finder) addCauses(ctx context.Context, found *Finding) {
	f.inTimeForCauses(ctx, func(ctx context.Context) {
		err := ctx.Err()
		if err == nil {
			err = cmp.Or(f.explain(ctx, found), ctx.Err())
		}
		found.CauseUnread = found.CauseUnread || err != nil
		f.noteFailure(ctx, err, LackDetails, "causes or examples are missing")
	})
}

// inTimeForCauses runs a step with the deadline Request.CausesBy.
func (f *finder) inTimeForCauses(ctx context.Context, step func(context.Context)) {
	if by := f.request.CausesBy; !by.IsZero() {
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadline(ctx, by)
		defer cancel()
	}
	before := f.Completeness
	step(ctx)
	if ctx.Err() != nil { // the sources that it has cut short were complete for the detection
		f.Completeness = before
	}
}

// explain reads spans to find the causes, error message and examples of a finding. It looks only at the
// operation with the strongest evidence: with several operations, any attribute that distinguishes them
// would look like a cause.
func (f *finder) explain(ctx context.Context, found *Finding) error {
	g := found.group
	lead := g.lead()
	during := periodOf(g.fleet.readableOf(lead.condition))
	if lead.isCount() {
		if err := f.findStatement(ctx, found, during); err != nil {
			return err
		}
		return f.countExamples(ctx, found, during)
	}
	bad := g.fleet.badCalls(lead.condition)
	d, err := f.causeQuery(g, during).Compare(ctx)
	if err != nil {
		return err
	}
	if lead.dependency.Name != "" && lead.peerFilter == "" {
		if key := d.KeyWith(lead.peerKeys(), lead.address); key != "" {
			lead.peerFilter = lead.callsByKeys(key)
		} else if d.Selected+d.Rest == 0 { // the name of the dependency is derived, for example from a URL
			lead.peerFilter = lead.callsByRules()
			if d, err = f.causeQuery(g, during).Compare(ctx); err != nil {
				return err
			}
		}
		found.Query = spansOf(lead.senders(), lead.calls())
		found.Selection = spansOf(lead.senders(), lead.calls()+" && "+bad)
	}
	if lead.nested && lead.dependency.Name != "" {
		once := "!(parent.span:kind = client)" // the outer span says more about the call
		if isStore(lead.dependency) {
			once = spanfilter.NoRepeat // but a driver's span says more than a mapper's
		}
		lead.peerFilter = lead.callsOfAnyRole() + " && " + once
		found.Query = spansOf(lead.senders(), lead.calls())
		found.Selection = spansOf(lead.senders(), lead.calls()+" && "+bad)
		if d, err = f.causeQuery(g, during).Compare(ctx); err != nil {
			return err
		}
	}
	q := f.causeQuery(g, during)
	if q.Flags, err = q.ReadFlags(ctx, d); err != nil { // the other causes may still be found
		q.Flags = nil
		f.noteFailure(ctx, err, LackDetails, "feature flags were not compared")
	}
	if q.Flags != nil {
		found.LaterFlags = q.Flags.Later
	}
	causes, compared, err := q.FindCauses(ctx, d)
	found.setCauses(causes, during)
	found.AttributesCompared = compared
	if err != nil {
		return err
	}
	calls, failure := lead.calls(), ""
	hasCondition := len(causes) > 0 && causes[0].Sampled == 0
	if hasCondition {
		calls += " && " + causes[0].Condition
	}
	if found.Kind == Errors {
		if hasCondition { // the calls with the cause may fail in another way than the rest
			if d, err = q.With(causes[0]).Compare(ctx); err != nil {
				return err
			}
		}
		found.Message, failure = d.Message()
		if v := lead.verdict; v != nil && cmp.Or(v.thrown, v.at).words != "" && !d.HaveMessages() { // only a span inside the calls says why
			found.Message = cmp.Or(v.thrown, v.at).message()
			failure = ""
		}
	} else if g.timeout() != nil && d.HaveMessages() {
		found.Message, _ = d.Message()
	}
	if err := f.findStatement(ctx, found, during); err != nil {
		return err
	}
	if err := f.examples(ctx, found, calls, failure, during); err != nil {
		return err
	}
	mayBeLogged := found.Kind == Errors && !d.HaveMessages()
	if mayBeLogged {
		if err := f.findLoggedException(ctx, found, spansOf(lead.senders(), calls+" && "+bad), during); err != nil {
			return err
		}
	}
	err = f.addException(ctx, found, mayBeLogged, during)
	if len(causes) > 0 && !hasCondition {
		found.Example = (&span{trace: causes[0].Call.Trace, id: causes[0].Call.Span}).example()
	}
	return err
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

// causeQuery describes the calls of a group's lead, of which those in a period are read.
func (f *finder) causeQuery(g *ranked, during period) *differences.Query {
	lead := g.lead()
	q := &differences.Query{
		Source: f.source, Tenant: f.tenant, OnRead: f.addCompleteness,
		Calls: lead.senders() + " && " + lead.calls(), Bad: g.fleet.badCalls(lead.condition),
		Since: g.line.time(g.since()), During: during, Calm: g.beforehand(),
		Usual: lead.usual.Share(lead.test), Weighted: lead.during.Estimated() || lead.usual.Estimated(),
		Service: lead.service.Name, Customers: f.request.Paging.Customers, IsGradual: lead.as == Creep,
		Step: time.Duration(g.line.step-1) * time.Minute, InDependency: lead.dependency.Name != "" && !lead.blamesCaller(),
	}
	// A release can slow a dependency down for everybody, but it cannot make the calls of others fail.
	q.HitsOthers = q.InDependency && lead.what() == Errors && slices.ContainsFunc(g.conditions(), func(e *linked) bool {
		return e.what() == Errors && e.isInPlaceOf(lead) && e.dependency == lead.dependency && e.service != lead.service
	})
	if lead.part != (parts.Part{}) {
		q.PartAttribute = lead.part.Attribute()
		q.PartValue = lead.part.Value
	}
	if lead.role == whole { // the calls have got no route, and are named for that
		q.Effects = []string{"name", "span." + semconv.HTTPRoute}
		if g.isOfRequests(lead) {
			q.Effects = append(q.Effects, "rootName")
		}
	}
	if lead.thrown != "" { // a handler that is cut short may keep its provisional name
		q.Effects = []string{"name"}
	}
	if lead.ownVersion != "" {
		q.PartAttribute = "resource." + semconv.ServiceVersion
		q.PartValue = lead.ownVersion
		q.PartIsBlamed = true
	}
	return q
}

// setCauses sets the causes of a finding, and says which of its calls their fractions are about.
func (f *Finding) setCauses(causes []Cause, during period) {
	g := f.group
	read := time.Duration(during.End - during.Start)
	for _, c := range causes {
		minutes := cmp.Or(c.Minutes, int(read.Round(time.Minute).Minutes()))
		c.Minutes = 0
		if time.Duration(minutes+1)*time.Minute <= g.line.time(g.to).Sub(g.line.time(g.since())) {
			c.Minutes = minutes
		}
		if c.NamedBy != nil { // who may not see that service must not learn its customers
			f.named = append(f.named, *c.NamedBy)
		}
		c.Call, c.NamedBy = differences.Call{}, nil
		if f.Operation == "" && f.Dependency == "" {
			c.Operation = g.lead().operation
		}
		f.Causes = append(f.Causes, c)
	}
}
