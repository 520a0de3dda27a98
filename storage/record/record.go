package record

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/tenant"
	"github.com/clewtrace/clew/storage/trace"
)

// Share sizes the budgets of records: beside each budget of spans, they get one byte for every Share bytes.
const Share = 4

// MemoryShare is Share for the budgets that are derived from the memory limit, which has no room for more.
const MemoryShare = 10

// AnyTime is the range in which to look for the records of known traces. A log may have local time, or a wrong clock.
var AnyTime = storage.TimeRange{Start: 1, End: math.MaxInt64}

// Kind is the name of the span that stores a record, so that a query can select records by it.
type Kind string

// The kinds of records. Package trace needs to know them, so that it does not merge different records as copies.
const (
	Exception Kind = "exception" // its span has the status error, and its event is named "exception"
	Message   Kind = "message"   // of a language model
	Event     Kind = "event"     // any other record with a name
	Log       Kind = "log"
)

// Parts of the names of records, by OpenTelemetry's conventions.
const (
	messagePrefix   = "gen_ai."
	exceptionSuffix = ".exception"
)

// NamesMessage reports whether a record with a name has messages of a language model. If it also has an exception,
// its kind is Exception.
func NamesMessage(name string) bool {
	return strings.HasPrefix(name, messagePrefix) && !strings.HasSuffix(name, exceptionSuffix)
}

// Exceptions is the condition in TraceQL for the spans of a companion that store exceptions. 0.4.0 has stored those
// with a name of their own as events.
const Exceptions = `(name = "` + string(Exception) + `" || name = "` + string(Event) + `" && ` +
	`(event.` + semconv.ExceptionType + ` != nil || event.` + semconv.ExceptionMessage + ` != nil || event.` + semconv.ExceptionStack + ` != nil))`

// Record is a stored log record. It points into the trace that it was read from.
type Record struct {
	Kind Kind
	Span trace.SpanID // zero if the record names no span
	Time uint64       // nanoseconds since the Unix epoch
	// Service and Scope name the service and its logger. Service is empty if the resource names none.
	Service, Scope string
	// Event is the wire form of a Span.Event with the record's name, severity, body and attributes.
	Event []byte

	id       trace.SpanID // orders the records of one time
	mark     mark
	scope    []byte // as trace.Identity takes it
	stored   Kind   // the name of its span
	severity uint64
	source   *source
}

// List returns the records in a trace of a companion, oldest first and each once. It leaves out those that are hidden from a
// namespace-restricted user. stored may be nil.
func List(stored *trace.Trace) []Record {
	if stored == nil {
		return nil
	}
	list := make([]Record, 0, len(stored.Spans))
	sources := make([]source, len(stored.Resources))
	for i := range sources {
		sources[i] = sourceOf(&stored.Resources[i])
	}
	var read sent
	for _, scope := range stored.Scopes {
		logger := string(field(field(scope.Raw, 1), 1))
		for i := scope.First; i < scope.End; i++ {
			s := &stored.Spans[i]
			event := field(s.Raw, spanEvents)
			if event == nil {
				continue
			}
			r := Record{Span: s.Parent, Time: s.Start, Service: sources[scope.Resource].service, Scope: logger, Event: event,
				id: s.ID, mark: markOf(s.Raw), scope: scope.Raw, stored: Kind(s.Name()), source: &sources[scope.Resource]}
			r.Kind = read.readStored(&r)
			r.severity = read.severity
			list = append(list, r)
		}
	}
	slices.SortStableFunc(list, func(a, b Record) int {
		return cmp.Or(cmp.Compare(a.Time, b.Time), slices.Compare(a.id[:], b.id[:]))
	})
	return withoutCopies(list)
}

// Describe names a tenant for people. A companion appears as the log records of its tenant, so that nobody takes it
// for a tenant, or its rows for spans.
func Describe(id tenant.ID) string {
	if id.IsLogs() {
		return string(id.Owner()) + " (log records)"
	}
	return string(id)
}
