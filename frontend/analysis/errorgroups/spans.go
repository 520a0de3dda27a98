package errorgroups

import (
	"context"
	"encoding/hex"
	"slices"
	"strings"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/internal/engine/errorcount"
	"github.com/clewtrace/clew/internal/engine/errorkind"
	"github.com/clewtrace/clew/internal/memory"
	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/rollups/naming"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// errorFields lists the fields that spanOf reads. Search results name them without their scope.
var errorFields = strings.Join([]string{
	"status, statusMessage, kind, span:operation, span:weight, resource.service.name", spans.SaidFields,
	"resource." + semconv.ServiceVersion,
	"event." + semconv.ExceptionType, "event." + semconv.ExceptionMessage, "event." + semconv.ExceptionStack,
	"event." + errorkind.LogKindKey, "event." + errorkind.LogObjectKey, "event." + errorkind.LogMessageKey, "event." + errorkind.LogStackKey,
	semconv.Fields(semconv.HTTPStatus, semconv.Fact{semconv.ErrorType}, errorkind.CodeKeys[:], calleeKeys()),
}, ", ")

var calleeAttributes = slices.Concat(errorkind.CalleeNames, errorkind.CalleeDetails)

func calleeKeys() (keys semconv.Fact) {
	for _, a := range calleeAttributes {
		keys = append(keys, naming.Attributes[a].Keys...)
	}
	return keys
}

func calleeOf(s *spans.Span) (c errorkind.Callee) {
	for _, a := range calleeAttributes {
		for _, key := range naming.Attributes[a].Keys {
			if c[a] != "" {
				break
			}
			switch v := s.Value(key); v.Type {
			case traceql.String:
				c[a] = errorkind.CalleeValue(a, storage.Value{Type: storage.Text, Text: v.S})
			case traceql.Int:
				c[a] = errorkind.CalleeValue(a, storage.Value{Type: storage.Int, Num: uint64(v.N)})
			default:
			}
		}
	}
	return c
}

// span is a span that failed or has exceptions. Its strings point into the query's memory.
type span struct {
	errorcount.Span
	trace  trace.ID
	id     trace.SpanID
	parent trace.SpanID // if the search has selected it
	end    uint64
	failed bool // it has the outcome that the request groups
	// isInner is errorkind.IsInner. isRefused follows the tenant's rules.
	isInner, isRefused bool
	// unpaired is set if some exceptions lack a field that others have. A search result does not show
	// which exception each value belongs to.
	unpaired bool
	// unlikeRecord is set if an exception has its stack trace from a log record with another type or message.
	unlikeRecord bool
}

func (s *span) hasError() bool { return s.failed || len(s.Exceptions) > 0 }

func (s *span) clearErrors() {
	s.failed = false
	s.Exceptions = nil
	s.unpaired = false
}

func (s *span) key() errorcount.SpanKey {
	return errorcount.SpanKey{Start: s.Start, Trace: s.trace, Span: s.id}
}

func (s *span) node() trace.Node {
	return trace.Node{ID: s.id, Parent: s.parent, Start: s.Start, Kind: int32(s.Kind)}
}

// classes returns the kinds of the span's errors, the last one last.
func (s *span) classes(classifier *errorkind.Worker) (classes []*errorkind.Class) {
	if s.failed && len(s.Exceptions) == 0 {
		classes = append(classes, classifier.OfFailure(&s.Span.Span))
	}
	for i := range s.Exceptions {
		classes = append(classes, s.ClassOf(classifier, &s.Exceptions[i]))
	}
	return classes
}

// listOf returns the errors of some spans, with examples that start before a time.
func listOf(list []*span, examplesBefore uint64) *errorcount.List {
	b := errorcount.NewBuilder(examplesBefore)
	b.Add(len(list), func(i int) *errorcount.Span { return &list[i].Span }, func(i int) (trace.ID, trace.SpanID) { return list[i].trace, list[i].id })
	return b.List()
}

// spansOfPage returns the spans of some traces, and the number of those that the search has left out.
func (r *Request) spansOfPage(page []traceql.TraceMatch) (list []span, skipped int) {
	for i := range page {
		for _, set := range page[i].Spansets {
			skipped += set.Matched - len(set.Spans)
			for k := range set.Spans {
				list = append(list, r.judged(page[i].ID, &set.Spans[k]))
			}
		}
	}
	return list, skipped
}

// parentOf returns the parent ID of a span or a record. It is zero for a root, and if the search has not selected it.
func parentOf(m *traceql.SpanMatch) (parent trace.SpanID) {
	of := spans.Span{SpanMatch: m}
	id, _ := hex.DecodeString(of.Value("span:parentID").S)
	copy(parent[:], id)
	return parent
}

func spanOf(id trace.ID, m *traceql.SpanMatch) span {
	of := spans.Of(m)
	s := span{trace: id, id: m.ID, parent: parentOf(m), end: m.End}
	s.Start, s.Service, s.Operation, s.Extra = m.Start, of.Service, of.Operation, of.Weight-1
	s.Unmarked = of.Status != ptrace.StatusCodeError
	s.Answer = of.Code()
	s.Name = m.Name
	s.Said = of.Said()
	s.HTTPKey = derived.FailedByHTTPStatus(of.Kind, of.Status, of.AsText)
	s.HTTPStatus = of.Value(s.HTTPKey)
	s.Kind, s.Callee = of.Kind, calleeOf(&of)
	var events, types, messages, stacks int
	next := func(n *int) *errorkind.Exception {
		if *n++; *n > len(s.Exceptions) {
			s.Exceptions = append(s.Exceptions, errorkind.Exception{})
		}
		return &s.Exceptions[*n-1]
	}
	for i := range m.Attributes {
		switch v := &m.Attributes[i].Value; m.Attributes[i].Name {
		case "statusMessage":
			s.StatusMessage = v.S
		case semconv.ErrorType:
			s.ErrorType = *v
		case semconv.ServiceVersion:
			s.Version = v.Text()
		case "event:name":
			if v.S == "exception" {
				events++
			}
		case semconv.ExceptionType:
			next(&types).Type = v.S
		case semconv.ExceptionMessage:
			next(&messages).Message = v.S
		case semconv.ExceptionStack:
			next(&stacks).Stack = v.S
		default:
			if n := slices.Index(errorkind.CodeKeys[:], m.Attributes[i].Name); n >= 0 {
				s.Code[n] = v.S
			}
		}
	}
	if types+messages == 0 {
		s.setErrorLogs(m.Attributes)
		return s
	}
	s.unpaired = slices.ContainsFunc([]int{types, messages, stacks}, func(n int) bool { return n > 0 && n < max(events, len(s.Exceptions)) })
	return s
}

// pair reads the exceptions of unpaired spans from their full traces, one trace at a time.
func (f *finder) pair(ctx context.Context, list []span) error {
	var whole *trace.Trace
	release := func() {} // releases the memory of whole
	defer func() { release() }()
	for i := range list {
		s := &list[i]
		if s.unpaired && (whole == nil || whole.ID != s.trace) && f.wholeTraces > 0 {
			f.wholeTraces--
			release()
			step, done := memory.Step(ctx)
			release = done
			t, c, err := f.q.Trace(step, f.tenant, s.trace, storage.TimeRange{})
			if err != nil {
				return err
			}
			whole = t
			f.addCompleteness(&c)
		}
		if s.unpaired && whole != nil && whole.ID == s.trace {
			s.pairBy(whole)
		}
	}
	return nil
}

func (s *span) pairBy(t *trace.Trace) {
	at := slices.IndexFunc(t.Spans, func(o trace.Span) bool { return o.ID == s.id && o.Start == s.Start })
	if at < 0 {
		return
	}
	decoded, err := spans.Decode(t, at)
	if err != nil {
		return // the span stays unpaired, and the response reports that
	}
	s.Exceptions, s.unpaired = nil, false
	var logs []errorkind.Log
	for _, event := range decoded.Events().All() {
		if _, isRecord := event.Attributes().Get(semconv.LogKind); isRecord {
			continue
		}
		text := func(name string) (string, bool) {
			v, ok := event.Attributes().Get(name)
			if !ok || v.Type() != pcommon.ValueTypeStr {
				return "", ok
			}
			return v.Str(), true
		}
		typ, typed := text(semconv.ExceptionType)
		message, told := text(semconv.ExceptionMessage)
		if stack, _ := text(semconv.ExceptionStack); typed || told {
			s.Exceptions = append(s.Exceptions, errorkind.Exception{Type: typ, Message: message, Stack: stack})
		}
		log := errorkind.Log{Name: event.Name()}
		for _, f := range logFields {
			*f.in(&log), _ = text(f.key)
		}
		logs = append(logs, log)
	}
	if len(s.Exceptions) == 0 {
		s.addErrorLogs(logs)
	}
}
