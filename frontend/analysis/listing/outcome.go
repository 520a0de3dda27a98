package listing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/frontend/analysis/origin"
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
	// maxText limits the characters of a status or a message.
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

func (r Rules) query(condition string) string {
	return fmt.Sprintf("{ %s } | select(%s, span:operation, %s, %s)", condition, origin.Fields, spans.OutcomeFields,
		semconv.Fields(semconv.HTTPStatus, semconv.RPCStatus, semconv.Fact{semconv.ErrorType}))
}

func (r Rules) outcomeOf(s *spans.Span) derived.Outcome {
	return r.Overrules.Of(serviceOf(s), s.Operation, s.Outcome(), s.Code())
}

func serviceOf(s *spans.Span) string { return cmp.Or(s.Service, trace.UnknownService) }

// Outcome says how the request of a trace has ended.
type Outcome struct {
	// Failed is set if the root span has failed. A request can succeed although other spans have failed.
	Failed bool `json:"failed"`
	// Outcome is that of the root span. It is omitted if the trace has none.
	Outcome derived.Outcome `json:"outcome,omitempty"`
	// Status is the HTTP or RPC status of the root span, such as "503" or "gRPC 14".
	Status string `json:"status,omitempty"`
	// Origin is omitted if no span has failed.
	Origin *FailureOrigin `json:"origin,omitempty"`
	// Failures counts the failed spans by service. It is nil if not all were read.
	Failures map[string]int `json:"-"`
}

// FailureOrigin is the span in which a failure began: that of the matching span, or else of the root span, or else the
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
	var unread []trace.ID // the traces whose other spans may show more about a failure
	read := func(condition string, ids []trace.ID) (spans.Coverage, error) {
		s := spans.Selection{Query: rules.query(condition), Within: within, Sample: spans.ByID(ids), SpansOfTrace: spansOfTrace, Page: page}
		return r.Each(ctx, &s, func(_ context.Context, found *traceql.SearchAnswer) error {
			for i := range found.Traces {
				t := &found.Traces[i]
				out[t.ID] = rules.ofTrace(&t.Spansets[0], matches[t.ID])
				if out[t.ID].Origin != nil && t.Spansets[0].Matched < t.Spans && t.Spans <= spansOfTrace {
					unread = append(unread, t.ID)
				}
			}
			return nil
		})
	}
	covered, err := read(rules.failures(), slices.Collect(maps.Keys(matches)))
	if err != nil || len(unread) == 0 {
		return out, covered, err
	}
	_, err = read("true", unread)
	return out, covered, err
}

// ofTrace takes the roots, the failed spans and any others of a trace, the earliest first.
func (r Rules) ofTrace(set *traceql.Spanset, match string) *Outcome {
	out := &Outcome{Failures: map[string]int{}}
	read := make([]spans.Span, len(set.Spans))
	list := make([]origin.Span, len(set.Spans))
	from := origin.None
	for i := range read {
		read[i] = spans.Of(&set.Spans[i])
		s := &read[i]
		outcome := r.outcomeOf(s)
		list[i] = origin.OfMatch(s, outcome)
		if out.Outcome == "" && s.ParentLeft < 0 {
			out.Outcome = outcome
			out.Failed = outcome == derived.OutcomeFailed
			out.Status = statusOf(s)
		}
		if outcome == derived.OutcomeFailed {
			out.Failures[serviceOf(s)]++
			if s.ID.String() == match {
				from = i
			}
		}
	}
	if len(out.Failures) > 0 {
		origin.Link(list, read)
		out.Origin = originOf(origin.New(list), read, from)
	}
	if set.Matched > len(read) {
		out.Failures = nil
	}
	return out
}

// originOf returns the origin of a span's failure, or of the trace's if from is origin.None.
func originOf(causes *origin.Trace, read []spans.Span, from int) (last *FailureOrigin) {
	if from == origin.None {
		from = causes.First()
	}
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

func statusOf(s *spans.Span) string {
	switch code := s.Code(); {
	case code.IsGRPC():
		return fmt.Sprintf("gRPC %d", code)
	case code != 0:
		return code.String()
	}
	// span:code leaves out the codes of success.
	for _, name := range slices.Concat(semconv.RPCStatus, semconv.HTTPStatus) {
		code := s.AsText(name)
		if _, err := strconv.Atoi(code); err == nil && strings.Contains(name, "grpc") {
			code = "gRPC " + code
		}
		if code != "" {
			return shortened(code)
		}
	}
	return ""
}

func shortened(text string) string { return fmt.Sprintf("%.*s", maxText, text) }
