package errorkind

import (
	"cmp"
	"strconv"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/query/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/semconv"
)

// Span has the fields of a span that the kinds of its errors depend on.
type Span struct {
	Service, Operation, StatusMessage string
	Code                              [len(CodeKeys)]string
	ErrorType                         traceql.Value // the attribute error.type
	// Unmarked is set if the span lacks the error status. Answer is then its span:code.
	Unmarked bool
	Answer   derived.Code
	// HTTPKey is the result of derived.FailedByHTTPStatus, and HTTPStatus is that attribute. The IDs of such errors are released.
	HTTPStatus traceql.Value
	HTTPKey    string
	Kind       ptrace.SpanKind
	Callee     Callee
}

// Indexes of CodeKeys.
const (
	functionName = iota
	filePath
	oldNamespace
	oldFunction
	oldFilePath
)

// CodeKeys are the attributes that give the code location of a span.
var CodeKeys = [...]string{functionName: semconv.CodeFunction, filePath: semconv.CodeFile,
	oldNamespace: semconv.OldCodeNamespace, oldFunction: semconv.OldCodeFunction, oldFilePath: semconv.OldCodeFile}

// Exception has the attributes of an event that reports an exception.
type Exception struct {
	Type, Message, Stack string
	source               source
}

// InStack returns the outermost exception of a stack trace. If that names none, its first line is the message.
func InStack(stack string) Exception {
	for _, l := range readChain(stack) {
		if l.wrapper == nil && l.typ+l.message != "" {
			return Exception{Type: l.typ, Message: l.message, Stack: stack}
		}
	}
	first, _, _ := strings.Cut(strings.TrimSpace(stack), "\n")
	return Exception{Message: strings.TrimSpace(first), Stack: stack}
}

// OfException returns the kind of one exception of a span.
func OfException(s *Span, e *Exception) (k Kind) {
	fields := fieldsOf[e.source]
	k.Place, k.Cause = origin(e.Stack, fields.stack)
	k.Exception, k.Type, k.Message = true, Clip(e.Type, MaxText), template(e.Message)
	k.typeIs = e.typeIs(k.Type)
	if k.Cause == (Cause{}) {
		k.Cause = causeInMessage(e.Type, e.Message, fields.message)
	} else if before, _, ok := strings.Cut(k.Message, " ("); ok && (strings.HasSuffix(k.Type, "AggregateException") || strings.HasSuffix(k.Type, "ExceptionGroup")) {
		k.Message = before + Gap // the rest lists or counts the causes
	}
	if k.Place == (Place{}) {
		k.Place = s.place()
	}
	k.setPeer(s.peerOf(e.Message).withCondition(fields.message))
	return k
}

// OfFailure returns the kind of a span that has failed without an exception.
func OfFailure(s *Span) Kind {
	k := Kind{Message: template(s.StatusMessage), Place: s.place(), typeIs: errorTypeField + " != nil"}
	k.Cause = causeInMessage(s.ErrorType.S, s.StatusMessage, "statusMessage")
	k.setPeer(s.peerOf(s.StatusMessage).withCondition("statusMessage"))
	switch t := s.ErrorType; t.Type {
	case traceql.Nil:
		k.typeIs = errorTypeField + " = nil"
	case traceql.String:
		k.Type = Clip(t.S, MaxText)
		k.typeIs = matches(errorTypeField, k.Type)
	case traceql.Int: // an HTTP status, although the conventions require a string
		k.Type = t.String()
		k.typeIs = errorTypeField + " = " + k.Type
	default:
	}
	if k.Type == "" && k.Message == "" {
		k.Service, k.Operation = Clip(s.Service, MaxText), Clip(s.Operation, MaxText)
	}
	k.unmarked = s.Unmarked
	switch {
	case s.HTTPKey != "":
		k.Type = cmp.Or(k.Type, "HTTP "+s.HTTPStatus.Text())
		k.typeIs = And("span."+s.HTTPKey+" = "+s.HTTPStatus.String(), k.typeIs)
	case s.Unmarked && s.Answer != 0:
		k.Type = cmp.Or(k.Type, s.Answer.Label())
		k.typeIs = And(lacksErrorStatus, "span:code = "+strconv.Itoa(int(s.Answer)), k.typeIs)
	case s.Unmarked:
		k.typeIs = And(lacksErrorStatus, "span:code = nil", k.typeIs)
	}
	return k
}

const lacksErrorStatus = "status != error"

// place returns the location given by the code.* attributes, under their current or their older names.
func (s *Span) place() (p Place) {
	var conditions []string
	add := func(attribute int) string {
		text := Clip(s.Code[attribute], MaxText)
		if text != "" {
			conditions = append(conditions, matches("span."+CodeKeys[attribute], text))
		}
		return text
	}
	if p.Function = add(functionName); p.Function == "" {
		p.Function = strings.Trim(add(oldNamespace)+"."+add(oldFunction), ".")
	}
	path := filePath
	if s.Code[path] == "" {
		path = oldFilePath
	}
	if p.File = Clip(baseName(s.Code[path]), MaxText); p.File != "" {
		conditions = append(conditions, matches("span."+CodeKeys[path], Gap+p.File))
	}
	p.where = And(conditions...)
	return p
}
