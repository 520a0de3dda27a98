package errorkind

import (
	"strings"

	"github.com/clewtrace/clew/storage/semconv"
)

// OpenTracing, and so Jaeger's clients, report an exception as a log of the span. Clew stores it as an event that is
// named "error", with these attributes.
const (
	ErrorLogName = "error"

	LogKindKey    = semconv.OpenTracingErrorKind
	LogObjectKey  = semconv.OpenTracingErrorObject
	LogMessageKey = "message"
	LogStackKey   = "stack"
)

// The TraceQL fields of an error log.
const (
	logKindField    = "event." + LogKindKey
	logObjectField  = "event." + LogObjectKey
	logMessageField = "event." + LogMessageKey
	logStackField   = "event." + LogStackKey
)

// hasErrorLog is the TraceQL condition for a span that has an exception in a Log even if it has not failed.
const hasErrorLog = logKindField + ` =~ "(?s).+" || ` + logObjectField + ` =~ "(?s).+"`

// Log has the name and the text attributes of an event that may be an error log.
type Log struct{ Name, Kind, Object, Message, Stack string }

// Exception returns the exception that a log reports. Every log may have a message, so one that has neither a kind
// nor an object counts only by its name, and only in a span with the status error.
//
// Call it only for a span without exceptions of OpenTelemetry. A bridge may have recorded the same one in both ways.
func (l *Log) Exception(statusIsError bool) (e Exception, ok bool) {
	e = Exception{Type: l.Kind, Message: l.Message, Stack: l.Stack, source: logWithMessage}
	if l.Message == "" { // Go's clients log only the text of the error
		e.Message = l.Object
		e.source = logWithObject
	}
	return e, l.Kind != "" || l.Object != "" || statusIsError && l.Name == ErrorLogName && l.Message != ""
}

// source says which attributes an Exception comes from.
type source byte

const (
	exceptionEvent source = iota
	logWithMessage
	logWithObject
)

// eventFields names the TraceQL fields of an Exception.
type eventFields struct{ typ, message, stack string }

var fieldsOf = [...]eventFields{
	exceptionEvent: {typeField, messageField, stackField},
	logWithMessage: {logKindField, logMessageField, logStackField},
	logWithObject:  {logKindField, logObjectField, logStackField},
}

// typeIs returns Kind.typeIs for an exception. For a log it also says where the message is, which keeps apart the
// errors that no single condition on their message would find.
func (e *Exception) typeIs(typ string) string {
	fields := fieldsOf[e.source]
	if e.source == exceptionEvent || e.Message == "" {
		return matchesIfAny(fields.typ, typ)
	}
	return And(matchesIfAny(fields.typ, typ), fields.message+" != nil")
}

// exceptionMessageField returns the TraceQL field with the message of an exception. See Exception.typeIs.
func (k Kind) exceptionMessageField() string {
	for _, field := range [...]string{logMessageField, logObjectField} {
		if strings.HasSuffix(k.typeIs, field+" != nil") {
			return field
		}
	}
	return messageField
}
