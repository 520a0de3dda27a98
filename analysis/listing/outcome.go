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

func outcomeQuery(rules *derived.Rules) string {
	return fmt.Sprintf("{ nestedSetParent < 0 || %s } | select(%s, statusMessage, resource.service.name, "+
		"span:parentID, nestedSetLeft, nestedSetRight, event.%s, event.%s, %s)",
		spans.Failed(rules), spans.OutcomeFields(rules), semconv.ExceptionMessage, semconv.ExceptionType,
		semconv.Fields(semconv.HTTPStatus, semconv.RPCStatus, semconv.Fact{semconv.ErrorType}))
}

// Outcome says how the request of a trace has ended.
type Outcome struct {
	// Failed is set if the root span has failed. A request can succeed although other spans have failed.
	Failed bool `json:"failed"`
	// Status is the HTTP or RPC status of the root span, such as "503" or "gRPC 14".
	Status string `json:"status,omitempty"`
	// Origin is omitted if no span has failed.
	Origin *FailureOrigin `json:"origin,omitempty"`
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
func Outcomes(ctx context.Context, r spans.Reader, rules *derived.Rules, matches map[trace.ID]string, within storage.TimeRange) (map[trace.ID]*Outcome, spans.Coverage, error) {
	out := map[trace.ID]*Outcome{}
	s := spans.Selection{Query: outcomeQuery(rules), Within: within, Sample: spans.ByID(slices.Collect(maps.Keys(matches))), SpansOfTrace: failuresOfTrace, Page: page}
	read, err := r.Each(ctx, &s, func(_ context.Context, found *traceql.SearchAnswer) error {
		for i := range found.Traces {
			t := &found.Traces[i]
			match, listed := matches[t.ID]
			if !listed { // a querier of an earlier release would return all traces
				return spans.ErrStop
			}
			out[t.ID] = outcomeOf(t.Spansets[0].Spans, match)
		}
		return nil
	})
	return out, read, err
}

// outcomeOf takes the roots and the failed spans of a trace, the earliest first.
func outcomeOf(list []traceql.SpanMatch, match string) *Outcome {
	var root, from *spans.Span
	var failed []*spans.Span
	for i := range list {
		s := new(spans.Of(&list[i]))
		if root == nil && strings.Trim(parentOf(s), "0") == "" {
			root = s
		}
		if !s.Failed() {
			continue
		}
		failed = append(failed, s)
		if from == nil || s.ID.String() == match || s == root && from.ID.String() != match {
			from = s
		}
	}
	out := &Outcome{}
	if root != nil {
		out.Failed = root.Failed()
		out.Status = statusOf(root)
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
		out.Origin = &FailureOrigin{s.ID.String(), cmp.Or(s.Service, trace.UnknownService), s.Name, shortened(message), unexplained}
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
	// A failed RPC can have the HTTP status 200.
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
