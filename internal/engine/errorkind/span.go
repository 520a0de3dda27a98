package errorkind

import (
	"cmp"
	"net/http"
	"strings"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/querier/traceql"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/dialect/errortext"
	"github.com/clewtrace/clew/storage/semconv"
)

// Span has the fields of a span that the kinds of its errors depend on.
type Span struct {
	Service, Operation, Name, StatusMessage string
	Said                                    errortext.Span
	Code                                    [len(CodeKeys)]string
	ErrorType                               traceql.Value // the attribute error.type
	// Unmarked is set if the span lacks the error status.
	Unmarked bool
	Answer   derived.Code // span:code
	// HTTPKey is the result of derived.FailedByHTTPStatus, and HTTPStatus is that attribute.
	HTTPStatus traceql.Value
	HTTPKey    string
	Kind       ptrace.SpanKind
	Callee     Callee
}

// Message returns what the span says about its failure outside of exceptions.
func (s *Span) Message() errortext.Words { return s.Said.Message(s.StatusMessage) }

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

// LacksCausesOf reports whether another stack trace of the exception has a root cause, and its own has none.
func (e *Exception) LacksCausesOf(stack string) bool {
	return len(stack) > len(e.Stack) && RootCause(stack) != "" && RootCause(e.Stack) == ""
}

// ShownType returns the type of the exception. JavaScript's SDK sends an error's code in its place. If that is a mere
// number, the result also has the name in the stack trace, as in "TimeoutError (23)".
func (e *Exception) ShownType() string {
	if e.Type == "" || strings.Trim(e.Type, "-0123456789") != "" {
		return e.Type
	}
	name := InStack(e.Stack).Type
	if name == "" || name == "Error" {
		return e.Type
	}
	return name + " (" + e.Type + ")"
}

// Chain returns the types and the first lines of the messages of all exceptions in a stack trace.
func Chain(stack string) (all []Exception) {
	for _, l := range readChain(stack) {
		all = append(all, Exception{Type: l.typ, Message: l.message})
	}
	return all
}

// RootCause returns the type and the message of the first root cause in a stack trace, or "" if it has only one exception.
func RootCause(stack string) string {
	for _, l := range readChain(stack) {
		if !l.wraps && l.wrapper != nil {
			return strings.Trim(l.typ+": "+l.message, ": ")
		}
	}
	return ""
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
func OfException(s *Span, e *Exception) Kind {
	k := e.kindIn(readChain(e.Stack), s.peerOf(e.Message), s.ownPlace())
	k.Type = Clip(e.ShownType(), MaxText)
	if said := s.messageFor(e); said.Text != "" {
		k.Message = template(said.Text)
		k.messageIs = matches(said.Field, template(said.Sent))
	}
	// An exception that escapes has the code 500 in a server's span, and none in the spans within it.
	k.setCode(s.Answer, s.Answer != http.StatusInternalServerError)
	return k
}

// kindIn returns what the exception itself and its peer say. ofSpan is the place if the chain has none.
func (e *Exception) kindIn(c chain, called peer, ofSpan Place) (k Kind) {
	fields := fieldsOf[e.source]
	k.Place, k.Cause = c.origin(fields.stack)
	k.Exception, k.Type, k.Message = true, Clip(e.Type, MaxText), template(e.Message)
	k.typeIs = e.typeIs(k.Type)
	if k.Cause == (Cause{}) {
		k.Cause = causeInMessage(e.Type, e.Message, fields.message)
	} else if before, _, ok := strings.Cut(k.Message, " ("); ok && (strings.HasSuffix(k.Type, "AggregateException") || strings.HasSuffix(k.Type, "ExceptionGroup")) {
		k.Message = before + Gap // the rest lists or counts the causes
	}
	k.Place = cmp.Or(k.Place, ofSpan)
	k.setPeer(called.withCondition(fields.message))
	return k
}

// messageFor returns the span's words for an exception that has none. Many libraries only repeat the type there.
func (s *Span) messageFor(e *Exception) errortext.Words {
	if e.Message != "" {
		return errortext.Words{}
	}
	said := s.Message()
	if strings.Contains(said.Text, ShortType(e.Type)) {
		return errortext.Words{}
	}
	return said
}

// ShortType returns the type of an exception without its package, which loggers and tracers write differently.
func ShortType(typ string) string { return typ[strings.LastIndexAny(typ, `.$:\+`)+1:] }

// OfFailure returns the kind of a span that has failed without an exception.
func OfFailure(s *Span) Kind {
	said := s.Message()
	k := s.failure(said, s.peerOf(said.Sent), s.ownPlace())
	if errortext.IsPlaceholder(k.Type) {
		k.Type = ""
	}
	if typ := s.Said.Type(); k.Type == "" && typ.Text != "" {
		k.Type = Clip(typ.Text, MaxText)
		k.typeIs = And(k.typeIs, matches(typ.Field, k.Type))
	}
	if said.Text != "" && said.Field != errortext.StatusField {
		k.messageIs = matches(said.Field, template(said.Sent))
	}
	isNamed := k.Type == s.Answer.String() || s.HTTPKey != "" && s.HTTPStatus.Text() == s.Answer.String()
	s.complete(&k, k.Type == "" && k.Message == "" || said.IsGeneric)
	k.setCode(s.Answer, !isNamed)
	k.Type = cmp.Or(k.Type, k.Code)
	return k
}

// failure returns what a message, the peer and error.type say.
func (s *Span) failure(said errortext.Words, called peer, at Place) Kind {
	k := Kind{Message: template(said.Text), Place: at, typeIs: errorTypeField + " != nil"}
	k.Cause = causeInMessage(s.ErrorType.S, said.Sent, said.Field)
	k.setPeer(called.withCondition(said.Field))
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
	return k
}

// complete adds how a span shows its failure. If the words say too little, it also adds the span's service and operation.
func (s *Span) complete(k *Kind, saysLittle bool) {
	if saysLittle {
		k.Service, k.Operation = Clip(s.Service, MaxText), Clip(s.Operation, MaxText)
	}
	k.unmarked = s.Unmarked
	switch {
	case s.HTTPKey != "":
		k.Type = cmp.Or(k.Type, "HTTP "+s.HTTPStatus.Text())
		k.typeIs = And("span."+s.HTTPKey+" = "+s.HTTPStatus.String(), k.typeIs)
	case s.Unmarked && s.Answer != 0:
		k.typeIs = And(lacksErrorStatus, k.typeIs)
	case s.Unmarked:
		k.typeIs = And(lacksErrorStatus, "span:code = nil", k.typeIs)
	}
}

const lacksErrorStatus = "status != error"

// ownPlace is place, unless that is in the library that has made the span.
func (s *Span) ownPlace() Place {
	function := cmp.Or(s.Code[functionName], s.Code[oldNamespace])
	if s.Code == [len(CodeKeys)]string{} || errortext.IsLibrary(function, cmp.Or(s.Code[filePath], s.Code[oldFilePath])) {
		return Place{}
	}
	return s.place()
}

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
