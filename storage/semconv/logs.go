package semconv

// Attributes of the event that holds a log record. They are stored, so they are frozen: see storage/FORMAT.md.
const (
	LogBody         = "log.body"
	LogSeverity     = "log.severity_number"
	LogSeverityText = "log.severity_text"
	// LogCopiedFrom lists, with spaces between them, the attributes from which Clew has copied the record's exception.
	LogCopiedFrom = "clew.log.copied_from"
	// EventName is where older SDKs put the name of an event.
	EventName = "event.name"
)

// Attributes that a lookup adds to the event of a log record.
const (
	// LogKind marks the event as a record. Its value is a record.Kind.
	LogKind = "clew.log"
	// LogScope is the name of the logger.
	LogScope = "otel.scope.name"
	// LogSpanID is set if the event is not on the record's own span. It is empty if the record names no span.
	LogSpanID = "clew.log.span_id"
	// LogService is set if the record is from another service than the span that shows it.
	LogService = "clew.log.service"
)

// LogOriginal is the attribute in which shippers keep a copy of the line that they have parsed.
const LogOriginal = "log.record.original"
