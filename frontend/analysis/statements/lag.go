package statements

import (
	"cmp"
	"context"
	"encoding/hex"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/servicemap"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups"
	"github.com/clewtrace/clew/storage/rollups/spanfilter"
	"github.com/clewtrace/clew/storage/trace"
)

// Lag describes the time from the start of the span that sent a message to the start of the span that
// processed it. For a message that was only received, it ends with the receive span. For a job whose spans say
// when it was due, it begins then. In its figures, the calls are the messages for which both times were found.
type Lag struct {
	Now    Figures  `json:"now"`
	Before *Figures `json:"before,omitempty"`
	// Missing says why there is no lag although messages were consumed, and what to do.
	Missing string `json:"missing,omitempty"`
	// Skewed is the number of messages that were consumed before they were sent, by their clocks. Their lag
	// counts as 0.
	Skewed uint64 `json:"skewed,omitempty"`
	// Held is the number of runs that are left out because a job queue seems to have held them back: retries, and jobs that
	// later ones have overtaken, as they do a delayed job or one of a low priority.
	Held uint64 `json:"held,omitempty"`
	// OneIn is set if Clew read only one in so many messages.
	OneIn float64 `json:"oneIn,omitempty"`
	// Consumers has up to 100, sorted by descending p95.
	Consumers []ConsumerLag `json:"consumers"`
	Lines     *LagLines     `json:"lines,omitempty"`
}

// ConsumerLag is the lag of the messages that one service has consumed.
type ConsumerLag struct {
	Service          string    `json:"service"`
	ServiceNamespace *string   `json:"serviceNamespace,omitempty"`
	Now              Figures   `json:"now"`
	Examples         []Example `json:"examples"`
}

// LagLines are the values of a chart. Start and Step are in milliseconds.
type LagLines struct {
	Start int64              `json:"start"`
	Step  int64              `json:"step"`
	P50   []servicemap.Value `json:"p50"`
	P95   []servicemap.Value `json:"p95"`
}

const (
	// linkLookback is how long before its consumer a linked message may have been sent, as in the service
	// graph. clockSkew is how long after it.
	linkLookback, clockSkew = time.Hour, time.Minute
	maxConsumers            = 100
	// maxListedIDs is the number of span IDs whose first four digits fit into a regular expression of TraceQL.
	maxListedIDs = 700
)

// message identifies a message by the span that sent it.
type message struct {
	trace trace.ID
	span  trace.SpanID
}

// delivery is a consumer's span, and one span that may have sent it a message. A job that says when it was due
// needs no sender, and stands for its own message.
type delivery struct {
	call
	message message
	job     spans.Job
	// ready is the time from which the message has waited, or 0 while that is unknown.
	ready, arrived uint64
	// earliest is the earliest time at which the sender is looked for.
	earliest uint64
	// named is set if the consumer names the queue, so that the sender need not.
	named, received, found bool
}

// deliveries is a sample of the messages of both periods. It is chosen by the ID of the sending span, which
// the consumer's parent or link has too. The two ends of a message are therefore in the same sample.
type deliveries struct {
	spans.Level
	list     []delivery
	services map[traffic.Service]*endpoint
}

func (f *finder) measureLag(ctx context.Context) error {
	services, sent, consumed := map[string]bool{}, 0.0, 0.0
	for i := range f.Edges {
		if e := &f.Edges[i]; e.Client == f.Node {
			services["("+traffic.Service{Name: e.Server.Name}.Condition()+")"], consumed = true, consumed+storedCalls(e)
		} else if e.Server == f.Node {
			sent += storedCalls(e)
		}
	}
	// A consumer can have another name for the queue, such as a subscription's. Only its links tell then.
	named := spanfilter.Consumers(f.Node)
	conditions := []string{named}
	if len(services) > 0 {
		conditions = append(conditions, fmt.Sprintf(`(%s) && %s && link:spanID != "" && !%s`, strings.Join(slices.Sorted(maps.Keys(services)), " || "), spanfilter.AnyConsumer(), named))
	}
	// If a backlog grows, far more is sent than consumed. Then either the senders must be few enough to read
	// them all, or the consumers few enough to ask for their senders by ID.
	d := &deliveries{services: map[traffic.Service]*endpoint{}}
	d.Level = max(spans.LevelFor(consumed, f.MaxSpans), min(spans.LevelFor(sent, 2*f.MaxSpans), spans.LevelFor(consumed, maxListedIDs)))
	var periods [2][]*call
	lag := &Lag{Consumers: []ConsumerLag{}}
	for i, period := range []Period{f.Current, f.Before} {
		if period.isEmpty() {
			continue
		}
		stopped, err := f.readMessages(ctx, d, period, conditions)
		if err != nil {
			return err
		}
		if stopped != "" && i > 0 {
			f.report("The lag is not compared with the previous period: %s. Choose a shorter time range.", stopped)
			break
		}
		var skewed, held float64
		if periods[i], skewed, held = d.measured(); i == 0 {
			lag.Skewed, lag.Held, lag.OneIn = whole(skewed), whole(held), d.Reported()
			if f.IsConsumed && len(periods[i]) == 0 && held == 0 && stopped == "" {
				lag.Missing = d.whyUnmeasured()
			}
		}
		if stopped != "" {
			f.report("The lag covers only the newest messages: %s. Choose a shorter time range.", stopped)
			break
		}
	}
	f.out.Lag = f.describeLag(lag, periods[0], periods[1])
	return nil
}

// whyUnmeasured is the text of Lag.Missing.
func (d *deliveries) whyUnmeasured() string {
	if !slices.ContainsFunc(d.list, func(o delivery) bool { return o.named }) {
		return "No consumer span has a producer span as its parent or as a link, so Clew cannot tell when the messages were sent. " +
			"Turn on context propagation in the queue's library or its instrumentation, for producers and consumers, " +
			"and check that the span that sends a message has the kind PRODUCER."
	}
	return "The spans that sent the messages were not found. Check that the producers export to this tenant, " +
		"that a sampler keeps their spans, and that those name the same queue."
}

func storedCalls(edge *rollups.Series) float64 {
	total := edge.Total()
	calls, _ := total.Stored()
	return calls
}

// readMessages reads the consumers of a period, and then finds their senders. The first condition selects
// the consumers that name the queue.
func (f *finder) readMessages(ctx context.Context, d *deliveries, period Period, conditions []string) (stopped string, err error) {
	d.list = nil
	outcomeFields := spans.OutcomeFields
	if !f.Overrules.IsEmpty() {
		outcomeFields += ", span:operation"
	}
	for i, where := range conditions {
		why, err := f.run(ctx, search{within: period, query: func() string {
			return fmt.Sprintf(`{ %s && (((%s || parent.span:kind = client) && %s) || %s || (%s && %s)) } | by(%s) | select(link:traceID, span:weight, %s, %s, %s)`,
				where, spanfilter.BelowProducer(), d.Condition("span:parentID"), d.Condition("link:spanID"), spans.MayBeDue(), d.Condition("span:id"),
				spanfilter.Receives(), outcomeFields, serviceFields, spans.JobFields())
		}, visit: func(page []traceql.TraceMatch) bool {
			for k := range page {
				f.addDeliveries(d, &page[k], i == 0)
			}
			return len(d.list) <= f.MaxSpans/2
		}})
		if len(d.list) > f.MaxSpans/2 {
			why = "the span IDs are not random, so they cannot be sampled (frontend.max_statement_spans)"
		}
		if stopped = cmp.Or(stopped, why); err != nil {
			return "", err
		}
	}
	if err := memory.Of(ctx).Keep(int64(len(d.list)) * heldBytes); err != nil {
		return "", err
	}
	why, err := f.findSenders(ctx, d, period)
	return cmp.Or(stopped, why), err
}

func (f *finder) addDeliveries(d *deliveries, t *traceql.TraceMatch, named bool) {
	for _, set := range t.Spansets {
		received := len(set.Attributes) > 0 && set.Attributes[0].Value.N != 0
		for i := range set.Spans {
			s := spans.Of(&set.Spans[i])
			service := f.serviceOf(&s)
			if d.services[service] == nil {
				d.services[service] = &endpoint{service: service}
			}
			outcome := f.Overrules.Of(cmp.Or(s.Service, trace.UnknownService), s.Operation, s.Outcome(), s.Code())
			o := delivery{arrived: s.Start, named: named, received: received, trace: t.ID, span: s.ID, start: s.Start,
				weight: s.Weight, endpoint: d.services[service], failed: outcome == derived.OutcomeFailed}
			if received { // a poll can begin long before the message is sent
				o.arrived = max(s.End, s.Start)
			}
			o.job = s.Job()
			o.ready, o.layer = o.job.Due, o.job.Layer
			senders := sendersOf(t.ID, &s, o.job)
			if o.found = len(senders) == 0 && o.ready != 0 && named; o.found {
				senders = []message{{t.ID, s.ID}}
			}
			for _, o.message = range senders {
				if o.earliest = s.Start - min(s.Start, uint64(linkLookback)); o.message.trace == t.ID {
					o.earliest = t.Start
				}
				if d.Has(o.message.span) {
					d.list = append(d.list, o)
				}
			}
		}
	}
	for len(d.list) > f.MaxSpans/2 && d.Level < spans.MaxLevel {
		d.Level++
		d.list = slices.DeleteFunc(d.list, func(o delivery) bool { return !d.Has(o.message.span) })
	}
}

// sendersOf returns the distinct spans that a span links to, and its parent if that can have sent a message.
func sendersOf(id trace.ID, span *spans.Span, job spans.Job) []message {
	var traces, spans []string
	for i := range span.Attributes {
		switch a := &span.Attributes[i]; a.Name {
		case "link:traceID":
			traces = append(traces, a.Value.S)
		case "link:spanID":
			spans = append(spans, a.Value.S)
		}
	}
	kind := ptrace.SpanKind(span.Value("parent.span:kind").N)
	if kind == ptrace.SpanKindProducer || kind == ptrace.SpanKindClient || job.IsSentByParent {
		traces, spans = append(traces, hex.EncodeToString(id[:])), append(spans, span.Value("span:parentID").S)
	}
	var out []message
	seen := map[message]bool{}
	for i := 0; i < len(spans) && len(spans) == len(traces); i++ {
		t, _ := hex.DecodeString(traces[i]) // a wrong ID has the wrong length
		s, _ := hex.DecodeString(spans[i])
		if len(t) != len(trace.ID{}) || len(s) != len(trace.SpanID{}) {
			continue
		}
		if m := (message{trace.ID(t), trace.SpanID(s)}); !seen[m] {
			seen[m], out = true, append(out, m)
		}
	}
	return out
}

// findSenders reads the spans that sent to the queue until it has found those of all deliveries.
func (f *finder) findSenders(ctx context.Context, d *deliveries, period Period) (stopped string, err error) {
	for i, where := range []string{spanfilter.Calls(f.Node), spanfilter.UnnamedProducer()} {
		wanted := map[message][]*delivery{}
		earliest := uint64(math.MaxUint64)
		for k := range d.list {
			if o := &d.list[k]; !o.found && (i == 0 || o.named) {
				wanted[o.message], earliest = append(wanted[o.message], o), min(earliest, o.earliest)
			}
		}
		if len(wanted) == 0 {
			break
		}
		where = sample{Level: d.Level}.narrow(where, f.hasFailed())
		if len(wanted) <= maxListedIDs {
			var prefixes []string
			for m := range wanted {
				prefixes = append(prefixes, hex.EncodeToString(m.span[:2]))
			}
			slices.Sort(prefixes)
			where += fmt.Sprintf(` && span:id =~ "(%s).*"`, strings.Join(slices.Compact(prefixes), "|"))
		}
		within := Period{time.Unix(0, int64(earliest)), period.To.Add(clockSkew)}
		why, err := f.run(ctx, search{within: f.earlier(within, 0), query: func() string {
			return "{ " + where + " } | select(span:weight, " + spans.JobFields() + ")"
		}, visit: func(page []traceql.TraceMatch) bool {
			for k := range page {
				for _, set := range page[k].Spansets {
					for _, s := range set.Spans {
						m := message{page[k].ID, s.ID}
						for _, o := range wanted[m] {
							o.sentBy(&s)
						}
						delete(wanted, m)
					}
				}
			}
			return len(wanted) > 0
		}})
		if err != nil || why != "" {
			return why, err
		}
	}
	return "", nil
}

func (o *delivery) sentBy(m *traceql.SpanMatch) {
	s := spans.Of(m)
	o.found, o.ready, o.weight = true, o.job.ReadyAfter(s.Start, &s), max(o.weight, s.Weight)
}

// measured returns the messages whose lag is known, sorted by it. A receive span counts only if its
// service has no process span for the message.
func (d *deliveries) measured() (sorted []*call, skewed, held float64) {
	type consumed struct {
		message
		by *endpoint
	}
	processed := map[consumed]bool{}
	for i := range d.list {
		if o := &d.list[i]; !o.received {
			processed[consumed{o.message, o.endpoint}] = true
		}
	}
	hasBackend := slices.ContainsFunc(d.list, func(o delivery) bool { return o.layer.OfBackend })
	var known []*delivery
	for i := range d.list {
		o := &d.list[i]
		if hasBackend && o.layer.OfFramework {
			continue
		}
		isKnown := o.found || o.named && o.ready != 0
		if isKnown && (!o.received || !processed[consumed{o.message, o.endpoint}]) {
			known = append(known, o)
		}
	}
	isHeld := heldAmong(known)
	for _, o := range known {
		if o.weight *= d.OneIn(); isHeld[o] {
			held += o.weight
			continue
		}
		if o.duration = o.arrived - min(o.arrived, o.ready); o.arrived < o.ready {
			skewed += o.weight
		}
		sorted = append(sorted, &o.call)
	}
	slices.SortFunc(sorted, func(a, b *call) int { return byDuration(*a, *b) })
	return sorted, skewed, held
}

func (f *finder) describeLag(lag *Lag, current, before []*call) *Lag {
	if lag.Now = figuresOf(current, f.elapsed(f.Current)); len(before) > 0 {
		lag.Before = new(figuresOf(before, f.elapsed(f.Before)))
	}
	for _, part := range byEndpoint(current) {
		service := part[0].endpoint.service
		lag.Consumers = append(lag.Consumers, ConsumerLag{service.Name, service.Qualifier(), figuresOf(part, f.elapsed(f.Current)), examplesOf(part)})
	}
	slices.SortStableFunc(lag.Consumers, func(a, b ConsumerLag) int { return cmp.Compare(b.Now.P95, a.Now.P95) })
	if len(lag.Consumers) > maxConsumers {
		lag.Consumers = lag.Consumers[:maxConsumers]
		f.report("The lag is listed for the %d slowest consumers.", maxConsumers)
	}
	if !f.Lines {
		return lag
	}
	step, _ := f.step()
	lag.Lines = &LagLines{Start: f.Current.From.UnixMilli(), Step: step.Milliseconds()}
	for _, part := range f.byStep(current) {
		p50, p95 := math.NaN(), math.NaN()
		if len(part) > 0 {
			p50, p95 = quantile(part, .5).seconds(), quantile(part, .95).seconds()
		}
		lag.Lines.P50, lag.Lines.P95 = append(lag.Lines.P50, servicemap.Value(p50)), append(lag.Lines.P95, servicemap.Value(p95))
	}
	return lag
}
