package record

import (
	"bytes"
	"cmp"
	"strings"

	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

// sent is an OTLP LogRecord. It points into the request.
type sent struct {
	time, observed     uint64
	severity, dropped  uint64
	severityText, body []byte
	traceID, spanID    []byte
	name               []byte
	nameInAttribute    []byte
	hasException       bool
	attributes         [][]byte // KeyValue messages
}

// Tags of LogRecord: the field's number and its wire type.
const (
	logTime         = 1<<3 | wireFixed64
	logSeverity     = 2<<3 | wireVarint
	logSeverityText = 3<<3 | wireBytes
	logBody         = 5<<3 | wireBytes
	logAttribute    = 6<<3 | wireBytes
	logDropped      = 7<<3 | wireVarint
	logTraceID      = 9<<3 | wireBytes
	logSpanID       = 10<<3 | wireBytes
	logObserved     = 11<<3 | wireFixed64
	logName         = 12<<3 | wireBytes
)

// read replaces r with a LogRecord, and reports whether that is well formed. The flags are ignored, because 0
// means both "not sampled" and "not set".
func (r *sent) read(b []byte) bool {
	*r = sent{attributes: r.attributes[:0]}
	for i := 0; i < len(b); {
		f, next := trace.NextField(b, i)
		if next < 0 {
			return false
		}
		switch f.Num<<3 | uint32(f.Wire) {
		case logTime:
			r.time = f.Val
		case logObserved:
			r.observed = f.Val
		case logSeverity:
			r.severity = f.Val
		case logSeverityText:
			r.severityText = f.Data
		case logBody:
			r.body = f.Data
		case logAttribute:
			r.addAttribute(f.Data)
		case logDropped:
			r.dropped = f.Val
		case logTraceID:
			r.traceID = f.Data
		case logSpanID:
			r.spanID = f.Data
		case logName:
			r.name = f.Data
		}
		i = next
	}
	if len(r.name) == 0 {
		r.name = r.nameInAttribute
	}
	if r.severity == 0 || r.severity > maxSeverity {
		r.severity = SeverityOf(string(r.severityText))
	}
	return true
}

func (r *sent) addAttribute(kv []byte) {
	r.attributes = append(r.attributes, kv)
	switch string(field(kv, 1)) {
	case semconv.EventName:
		r.nameInAttribute = field(field(kv, 2), 1)
	case semconv.ExceptionType, semconv.ExceptionMessage, semconv.ExceptionStack:
		r.hasException = true
	}
}

// kind classifies a record. An event with a name of its own, such as a retry, may mention an exception without
// being one.
func (r *sent) kind() Kind {
	namedException := string(r.name) == string(Exception) || bytes.HasSuffix(r.name, []byte(".exception"))
	switch {
	case namedException, r.hasException && len(r.name) == 0:
		return Exception
	case bytes.HasPrefix(r.name, []byte("gen_ai.")):
		return Message
	case len(r.name) > 0:
		return Event
	}
	return Log
}

// timeOr returns when the record was written, or else when it was collected, or else now. A time in the wrong unit
// is used only if there is no other.
func (r *sent) timeOr(now uint64) uint64 {
	if inWrongUnit(r.time) && r.observed != 0 && !inWrongUnit(r.observed) {
		return r.observed
	}
	return cmp.Or(r.time, r.observed, now)
}

// inWrongUnit reports whether t looks like a time of today in seconds, milliseconds or microseconds. Spans have the
// same bounds.
func inWrongUnit(t uint64) bool { return t >= 1e9 && t < 1e17 }

const maxSeverity = 24

// severities has the numbers of the levels of common loggers, for records that have only the text.
var severities = map[string]uint64{
	"trace": 1, "debug": 5, "info": 9, "information": 9, "notice": 10, "warn": 13, "warning": 13,
	"err": 17, "error": 17, "severe": 17, "crit": 21, "critical": 21, "alert": 21, "fatal": 21, "panic": 21, "emergency": 21,
}

// SeverityOf returns the OTLP severity number of a logger's level, or 0 if it is unknown.
func SeverityOf(level string) uint64 {
	return severities[strings.ToLower(strings.TrimSpace(level))]
}
