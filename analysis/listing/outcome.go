package listing

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/clewtrace/clew/analysis/spans"
	"github.com/clewtrace/clew/analysis/traffic"
	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	// failuresOfTrace limits the spans of one trace among which an origin is looked for. They are the earliest.
	failuresOfTrace = 500
	// maxText limits the characters of a status or a message.
	maxText = 200
)

// Rules say how a span has ended.
type Rules struct {
	Derived   *derived.Rules
	Overrules traffic.Overrules
}

// query selects the roots, and the spans that may have failed.
func (r Rules) query() string {
	return fmt.Sprintf("{ nestedSetParent < 0 || %s || (%s) } | select(%s, statusMessage, resource.service.name, span:operation, "+
		"span:parentID, nestedSetLeft, nestedSetRight, event.%s, event.%s, %s)",
		spans.Failed(r.Derived), cmp.Or(r.Overrules.To(derived.OutcomeFailed), "false"), spans.OutcomeFields(r.Derived),
		semconv.ExceptionMessage, semconv.ExceptionType, semconv.Fields(semconv.HTTPStatus, semconv.RPCStatus, semconv.Fact{semconv.ErrorType}))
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
// first.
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
	s := spans.Selection{Query: rules.query(), Within: within, Sample: spans.ByID(slices.Collect(maps.Keys(matches))), SpansOfTrace: failuresOfTrace, Page: page}
	read, err := r.Each(ctx, &s, func(_ context.Context, found *traceql.SearchAnswer) error {
		for i := range found.Traces {
			t := &found.Traces[i]
			match, listed := matches[t.ID]
			if !listed { // a querier of an earlier release would return all traces
				return spans.ErrStop
			}
			out[t.ID] = rules.ofTrace(&t.Spansets[0], match)
		}
		return nil
	})
	return out, read, err
}

// ofTrace takes the roots and the failed spans of a trace, the earliest first.
func (r Rules) ofTrace(set *traceql.Spanset, match string) *Outcome {
	list := set.Spans
	var root, from *spans.Span
	var failed []*spans.Span
	for i := range list {
		s := new(spans.Of(&list[i]))
		if root == nil && strings.Trim(parentOf(s), "0") == "" {
			root = s
		}
		if r.outcomeOf(s) != derived.OutcomeFailed {
			continue
		}
		failed = append(failed, s)
		if from == nil || s.ID.String() == match || s == root && from.ID.String() != match {
			from = s
		}
	}
	out := &Outcome{}
	if root != nil {
		out.Outcome = r.outcomeOf(root)
		out.Failed = out.Outcome == derived.OutcomeFailed
		out.Status = statusOf(root)
	}
	if set.Matched <= len(list) {
		out.Failures = map[string]int{}
		for _, s := range failed {
			out.Failures[serviceOf(s)]++
		}
	}
	message := ""
	var unexplained []string
	for s := from; s != nil; s = causeOf(s, failed) {
		message = cmp.Or(s.Text(semconv.Fact{semconv.ExceptionMessage, "statusMessage", semconv.ExceptionType}), message, s.AsText(semconv.ErrorType))
		switch {
		case s.AsText(semconv.ExceptionMessage) != "":
			unexplained = nil
		case out.Origin != nil && out.Origin.Service != s.Service && s.AsText("statusMessage") != "":
			unexplained = []string{s.ID.String()}
		default:
			unexplained = append(unexplained, s.ID.String())
		}
		out.Origin = &FailureOrigin{s.ID.String(), serviceOf(s), s.Name, shortened(message), unexplained}
	}
	return out
}

// causeOf returns the failed span that has made s fail, or nil. It is a child, or a descendant in the same service,
// because middleware often has no status. The last to end counts, since s went on after the others, but one that was
// cancelled counts least. The web app has the same rule in model/failure.ts.
func causeOf(s *spans.Span, failed []*spans.Span) (cause *spans.Span) {
	id := s.ID.String()
	for _, f := range failed {
		isBelow := f.Left > s.Left && f.Left < s.Right
		if isBelow && (f.Service == s.Service || parentOf(f) == id) && (cause == nil || rankOf(f) > rankOf(cause)) {
			cause = f
		}
	}
	return cause
}

func rankOf(s *spans.Span) uint64 {
	if strings.Contains(strings.ToLower(s.AsText("statusMessage")), "cancel") {
		return 0
	}
	return s.End
}

func parentOf(s *spans.Span) string { return s.AsText("span:parentID") }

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
