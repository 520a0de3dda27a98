package record

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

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
	usual              scale    // of the numbers in a field such as "level"
	// fromFile is set if an attribute says that a shipper has read the record from a file or a stream.
	fromFile bool
	fromSDK  bool
	// line is valid if hasLine is set. It is reused for the next record.
	line    *line
	hasLine bool
}

// collectorScopes is how the scopes of the Collector's receivers begin.
const collectorScopes = "github.com/open-telemetry/opentelemetry-collector"

// namesLogger reports whether the name of a scope is that of a program's logger.
func namesLogger(scope string) bool { return scope != "" && !strings.HasPrefix(scope, collectorScopes) }

// setSender tells a record the telemetry.sdk.language of its resource, and whether its scope names a logger. Many
// programs in Go send no language, but their appenders name the logger and set a severity.
func (r *sent) setSender(language []byte, hasLogger bool) {
	r.usual = scaleIn(language)
	r.fromSDK = !r.fromFile && (len(language) > 0 || hasLogger && r.severity != 0)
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
	*r = sent{attributes: r.attributes[:0], line: r.line}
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
	return true
}

// fieldKeys are the attributes that hold the fields of a record, in the order in which appendFields writes them.
var fieldKeys = []string{semconv.EventName, semconv.LogSeverity, semconv.LogSeverityText, semconv.LogBody}

// readStored replaces r with the record in a stored event, and returns its kind. It applies today's rules, because
// 0.4.0 has stored a named exception as an Event, and has found fewer levels.
func (r *sent) readStored(of *Record) Kind {
	stored := of.stored
	*r = sent{attributes: r.attributes[:0], line: r.line}
	toCome := fieldKeys
	if stored != Exception {
		toCome = fieldKeys[1:]
	}
	for f := range fields(of.Event) {
		switch f.Num {
		case eventName:
			if stored == Event || stored == Message {
				r.name = f.Data
			}
		case eventDropped:
			r.dropped = f.Val
		case eventAttributes:
			at := slices.Index(toCome, string(field(f.Data, 1)))
			if at < 0 {
				toCome = nil // the record's own attributes have begun
				r.addAttribute(f.Data)
				continue
			}
			r.setField(toCome[at], field(f.Data, 2))
			toCome = toCome[at+1:]
		}
	}
	r.setSender(of.source.language, namesLogger(of.Scope))
	r.findSeverity()
	if stored == Event && r.hasException {
		return Exception
	}
	return stored
}

func (r *sent) setField(key string, value []byte) {
	switch key {
	case semconv.EventName:
		r.name = textOf(value)
	case semconv.LogSeverity:
		r.severity = intOf(value)
	case semconv.LogSeverityText:
		r.severityText = textOf(value)
	case semconv.LogBody:
		r.body = value
	}
}

func (r *sent) addAttribute(kv []byte) {
	r.attributes = append(r.attributes, kv)
	switch string(field(kv, 1)) {
	case semconv.EventName:
		r.nameInAttribute = field(field(kv, 2), 1)
	case semconv.ExceptionType, semconv.ExceptionMessage, semconv.ExceptionStack:
		r.hasException = true
	case "log.iostream", "log.file.path", "log.file.name":
		r.fromFile = true
	}
}

// hasWellFormedIDs reports whether each ID is absent or has a valid length. A trace ID may have 64 bits.
func (r *sent) hasWellFormedIDs() bool {
	return slices.Contains([]int{0, 8, 16}, len(r.traceID)) && slices.Contains([]int{0, 8}, len(r.spanID))
}

// kind classifies a record. An exception is one under any name, because .NET and Rust name ordinary lines too.
func (r *sent) kind() Kind {
	switch {
	case r.hasException, string(r.name) == string(Exception), bytes.HasSuffix(r.name, []byte(exceptionSuffix)):
		return Exception
	case bytes.HasPrefix(r.name, []byte(messagePrefix)):
		return Message
	case len(r.name) > 0:
		return Event
	}
	return Log
}

// How far a record's time may be from its observed time. A shipper may read an old file, but only a wrong clock or
// time zone lets it observe a record before that is written.
const (
	maxBeforeObserved = uint64(180 * 24 * time.Hour)
	maxAfterObserved  = uint64(24 * time.Hour)
)

// timeOr returns when the record was written, or else when it was collected, or else now. If the first two cannot
// both be right, it returns the one that is nearer to now.
func (r *sent) timeOr(now uint64) uint64 {
	if r.time == 0 || r.observed == 0 {
		return cmp.Or(r.time, r.observed, now)
	}
	most := maxBeforeObserved
	if r.time > r.observed {
		most = maxAfterObserved
	}
	if distance(r.time, r.observed) > most && distance(r.observed, now) < distance(r.time, now) {
		return r.observed
	}
	return r.time
}

func distance(a, b uint64) uint64 { return max(a, b) - min(a, b) }

// inNanoseconds converts a time that is near now in seconds, milliseconds or microseconds, and returns any other as it
// is. The time of arrival cannot replace it, because a retry would then be no duplicate.
func inNanoseconds(t, now uint64) uint64 {
	for _, unit := range [...]uint64{1e3, 1e6, 1e9} {
		if inWrongUnit(t) && distance(t, now/unit) <= maxBeforeObserved/unit {
			return t * unit
		}
	}
	return t
}

// inWrongUnit reports whether t looks like a time of today in seconds, milliseconds or microseconds. Spans have the
// same bounds.
func inWrongUnit(t uint64) bool { return t >= 1e9 && t < 1e17 }
