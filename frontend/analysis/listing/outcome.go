package listing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/clewtrace/clew/frontend/analysis/origin"
	"github.com/clewtrace/clew/frontend/analysis/request"
	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/frontend/analysis/traffic"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// spansOfTrace limits the spans of one trace among which an origin is looked for. Of a larger trace, they are the earliest
	// that have failed.
	spansOfTrace = 500
	// maxText limits the characters of a message.
	maxText = 200
)

// Rules say how a span has ended.
type Rules struct {
	Derived   *derived.Rules
	Overrules traffic.Overrules
}

// failures is the condition for the roots, and the spans that may have failed.
func (r Rules) failures() string {
	return fmt.Sprintf("nestedSetParent < 0 || %s || (%s)", spans.Failed(), cmp.Or(r.Overrules.To(derived.OutcomeFailed), "false"))
}

func query(condition string) string {
	return fmt.Sprintf("{ %s } | select(%s, %s, %s)", condition, origin.Fields, request.Fields, semconv.Fields(semconv.Fact{semconv.ErrorType}))
}

func (r Rules) outcomeOf(s *spans.Span) derived.Outcome {
	return r.Overrules.Of(serviceOf(s), s.Operation, s.Outcome(), s.Code())
}

func serviceOf(s *spans.Span) string { return cmp.Or(s.Service, trace.UnknownService) }

// Outcome says how the request of a trace has ended.
type Outcome struct {
	// Failed is set if the request has failed. It can succeed although other spans have failed.
	Failed bool `json:"failed"`
	// Outcome is omitted if the trace has no root span.
	Outcome derived.Outcome `json:"outcome,omitempty"`
	// Status is the HTTP or RPC status of the request, such as "503" or "gRPC 14".
	Status string `json:"status,omitempty"`
	// Origin is omitted if no span has failed.
	Origin *FailureOrigin `json:"origin,omitempty"`
	// Failures counts the failed spans by service. It is nil if not all were read.
	Failures map[string]int `json:"-"`
	// Request is nil if that is the root span.
	Request *request.Summary `json:"-"`

	// ended is the ID of the span that has given the request its outcome.
	ended trace.SpanID
}

// FailureOrigin is the span in which a failure began: that of the matching span, or else of the request, or else the
// first. After a timeout, it is the work that was late, which need not have failed itself.
type FailureOrigin struct {
	SpanID  string `json:"spanId"`
	Service string `json:"service"`
	Name    string `json:"name"`
	// Message is the beginning of its error message, or else of that of its nearest caller that has one.
	Message string `json:"message,omitempty"`

	// unexplained has the IDs of the failed spans whose logged exception would say more than Message, the origin last.
	unexplained []string
}

// Outcomes reads the outcomes of one or more traces, whose spans start within a time. matches has the ID of each trace's
// matching span, or "". With an error, it returns those that it has read.
func Outcomes(ctx context.Context, r spans.Reader, rules Rules, matches map[trace.ID]string, within storage.TimeRange) (map[trace.ID]*Outcome, spans.Coverage, error) {
	out := map[trace.ID]*Outcome{}
	read := func(condition string, ids []trace.ID, visit func(*traceql.TraceMatch, []spans.Span)) (spans.Coverage, error) {
		if len(ids) == 0 {
			return spans.Coverage{}, nil
		}
		s := spans.Selection{Query: query(condition), Within: within, Sample: spans.ByID(ids), SpansOfTrace: spansOfTrace, Page: page}
		return r.Each(ctx, &s, func(_ context.Context, found *traceql.SearchAnswer) error {
			for i := range found.Traces {
				visit(&found.Traces[i], spans.In(&found.Traces[i]))
			}
			return nil
		})
	}
	addFailures := func(t *traceql.TraceMatch, list []spans.Span) {
		rules.addFailures(out[t.ID], list, matches[t.ID])
		if t.Spansets[0].Matched > len(list) {
			out[t.ID].Failures = nil
		}
	}
	// One search is enough for most traces. In crowded ones the calls have left no room for the failures, and in unread ones
	// the other spans may show more about a failure.
	var crowded, unread []trace.ID
	covered, err := read(request.Condition+" || "+rules.failures(), slices.Collect(maps.Keys(matches)), func(t *traceql.TraceMatch, list []spans.Span) {
		out[t.ID] = rules.ofRequest(list)
		addFailures(t, list)
		switch {
		case t.Spansets[0].Matched > len(list):
			crowded = append(crowded, t.ID)
		case out[t.ID].Origin != nil && len(list) < t.Spans && t.Spans <= spansOfTrace:
			unread = append(unread, t.ID)
		}
	})
	if err == nil {
		_, err = read(rules.failures(), crowded, addFailures)
	}
	if err == nil {
		_, err = read("true", unread, addFailures)
	}
	return out, covered, err
}

// ofRequest returns an outcome without the failures of its trace.
func (r Rules) ofRequest(list []spans.Span) *Outcome {
	c, ok := request.InMatches(list, func(i int) derived.Outcome { return r.outcomeOf(&list[i]) })
	if !ok {
		return &Outcome{}
	}
	return &Outcome{Failed: c.Outcome == derived.OutcomeFailed, Outcome: c.Outcome, Status: c.Status, Request: c.BelowRoot(), ended: list[c.Ended].ID}
}

// addFailures takes the roots, the failed spans and any others of a trace, the earliest first.
func (r Rules) addFailures(out *Outcome, read []spans.Span, match string) {
	out.Failures = map[string]int{}
	list := make([]origin.Span, len(read))
	from := origin.None
	for i := range read {
		s := &read[i]
		outcome := r.outcomeOf(s)
		list[i] = origin.OfMatch(s, outcome)
		if outcome != derived.OutcomeFailed {
			continue
		}
		out.Failures[serviceOf(s)]++
		if s.ID.String() == match || s.ID == out.ended && from == origin.None {
			from = i
		}
	}
	if len(out.Failures) > 0 {
		origin.Link(list, read)
		out.Origin = originOf(origin.New(list), read, from)
	}
}

// originOf returns the origin of a span's failure, or of the trace's first if from is origin.None.
func originOf(causes *origin.Trace, read []spans.Span, from int) (last *FailureOrigin) {
	if from == origin.None {
		from = causes.First()
	}
	from = failedResolver(causes, read, from)
	message := ""
	var unexplained []string
	isLate := false // the path has passed the span that gave up, whose words say more than that a call was cancelled
	for i := range causes.Path(from) {
		s := &read[i]
		isLate = isLate || i != from && causes.Spans[i].Outcome == derived.OutcomeCancelled && message != ""
		if !isLate {
			message = cmp.Or(causes.Spans[i].Words, message, s.AsText(semconv.ErrorType))
		}
		switch {
		case isLate:
		case s.AsText(semconv.ExceptionMessage) != "":
			unexplained = nil
		case last != nil && last.Service != s.Service && s.AsText("statusMessage") != "":
			unexplained = []string{s.ID.String()}
		default:
			unexplained = append(unexplained, s.ID.String())
		}
		last = &FailureOrigin{s.ID.String(), serviceOf(s), s.Name, shortened(message), unexplained}
	}
	return last
}

// failedResolver returns the first failed step of a GraphQL operation in which the failure of a span seems to begin without
// any words, or else that span. A resolver may start after its parent has ended, or lie beside its operation.
func failedResolver(causes *origin.Trace, read []spans.Span, from int) int {
	last := causes.Origin(from)
	if last == origin.None || causes.Spans[last].Words != "" || read[last].AsText("span:class") != string(derived.ClassGraphQL) {
		return from
	}
	operation := &read[last]
	for i := range read {
		isWithin := read[i].Service == operation.Service && read[i].Start >= operation.Start && read[i].Start <= operation.End
		if isWithin && causes.Spans[i].Outcome == derived.OutcomeFailed && causes.Spans[i].Words != "" {
			return i
		}
	}
	return from
}

func shortened(text string) string { return fmt.Sprintf("%.*s", maxText, text) }
