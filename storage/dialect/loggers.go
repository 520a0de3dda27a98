package dialect

// A Logger is a row of the table of loggers, which says what the fields of their JSON lines hold. Package record reads
// it. It is no part of Table.ID: a record is stored with the conventions' fields, so processes need not agree on it.
type Logger struct {
	// Library and Shown are those of a Dialect.
	Library, Shown string
	// Fields has the fields that no earlier row has. Of several with one role in a line, the first in the table counts.
	Fields []LogField
}

// A LogField is a field of a line.
type LogField struct {
	// Path has a dot after the key of each object or list around the field. Case, dots, dashes and underscores do not
	// matter, so error.type also stands for errorType, and for a key that has the dot in it.
	Path string
	Role LogRole
	// Stack and Frame print the role ErrorFrames as a stack trace. Stack has $error and $frames, and Frame has a $ before
	// each key of a frame.
	Stack, Frame string
}

// LogRole is what a field of a line holds.
type LogRole int

// The roles of fields.
const (
	// Nested is an object, or a list of them, whose fields count like those of the line.
	Nested LogRole = iota + 1
	Message
	// Template is a message with names in braces: those of the fields beside it, or in a Nested object.
	Template
	// Level is a level under a key that does not say so.
	Level
	// InfoByDefault is any field of a logger that omits the level INFO.
	InfoByDefault
	ErrorType
	// ErrorMessage is the message of an error, or its whole stack trace.
	ErrorMessage
	// ErrorStack is a stack trace, or a list of its lines.
	ErrorStack
	// ErrorFrames is a list with an object for each frame.
	ErrorFrames
	// TraceID and SpanID are hexadecimal. A path that ends with a slash may come before them.
	TraceID
	SpanID
	// TraceParent is the header of W3C.
	TraceParent
	// WideTraceID counts only with 32 hexadecimal digits. As a decimal number it lacks its upper half.
	WideTraceID
	DecimalSpanID

	// LogRoles is greater than any role.
	LogRoles
)

const recordedLines = "storage/record/testdata/lines.tsv"

// javaStack is the layout of a stack trace in Java and Node.
const javaStack = "$error\n$frames"

// Loggers is the table of loggers. Do not modify it.
var Loggers = []Logger{
	{
		Library: "OpenTelemetry's names", Shown: "https://opentelemetry.io/docs/specs/otel/compatibility/logging_trace_context/",
		Fields: []LogField{
			holds("trace_id", TraceID), holds("span_id", SpanID), holds("traceparent", TraceParent),
			holds("exception.type", ErrorType), holds("exception.message", ErrorMessage), holds("exception.stacktrace", ErrorStack),
		},
	},
	{ // early, because the values of its templates are fields with any name
		Library: "Serilog's compact format", Shown: "https://github.com/serilog/serilog-formatting-compact",
		Fields: []LogField{
			holds("@m", Message), holds("@mt", Template), holds("@l", Level), holds("@t", InfoByDefault),
			holds("@x", ErrorStack), holds("@tr", TraceID), holds("@sp", SpanID),
		},
	},
	{
		Library: "pino and Bunyan", Shown: recordedLines,
		Fields: []LogField{
			holds("msg", Message),
			holds("err.type", ErrorType), holds("err.name", ErrorType), holds("err.message", ErrorMessage), holds("err.stack", ErrorStack),
		},
	},
	{
		Library: "Elastic's schema, of Spring Boot and Log4j", Shown: recordedLines,
		Fields: []LogField{
			holds("message", Message),
			holds("error.type", ErrorType), holds("error.message", ErrorMessage), holds("error.stack_trace", ErrorStack),
		},
	},
	{
		Library: "winston, whose users also pass the fields of an error under a key", Shown: recordedLines,
		Fields: []LogField{holds("stack", ErrorStack), holds("error.name", ErrorType), holds("error.stack", ErrorStack)},
	},
	{
		Library: "zap, slog, zerolog and Logrus", Shown: recordedLines,
		Fields: []LogField{
			holds("error", ErrorMessage), holds("err", ErrorMessage), holds("errorVerbose", ErrorStack),
			frames("stack", javaStack, "    at $func ($source:$line)"),
		},
	},
	{
		Library: "Logstash's encoder for Logback, and Spring Boot's formats for Logstash and Graylog", Shown: recordedLines,
		Fields: []LogField{holds("stack_trace", ErrorStack), holds("short_message", Message)},
	},
	{
		Library: "Logback's JsonEncoder", Shown: recordedLines,
		Fields: []LogField{
			holds("mdc", Nested), holds("throwable.className", ErrorType), holds("throwable.message", ErrorMessage),
			frames("throwable.stepArray", javaStack, "\tat $className.$methodName($fileName:$lineNumber)"),
		},
	},
	{
		Library: "Log4j's templates for Logstash, Google Cloud and its JsonLayout", Shown: recordedLines,
		Fields: []LogField{
			holds("exception.exception_class", ErrorType), holds("exception.exception_message", ErrorMessage), holds("exception.class", ErrorType),
			holds("logging.googleapis.com/trace", TraceID), holds("logging.googleapis.com/spanId", SpanID),
			holds("contextMap", Nested), holds("thrown.name", ErrorType), holds("thrown.message", ErrorMessage),
			frames("thrown.extendedStackTrace", javaStack, "\tat $class.$method($file:$line)"),
		},
	},
	{
		Library: "python-json-logger, with the fields of OpenTelemetry's instrumentation for logging", Shown: recordedLines,
		Fields: []LogField{holds("exc_info", ErrorStack), holds("otelTraceID", TraceID), holds("otelSpanID", SpanID)},
	},
	{
		Library: "Loguru", Shown: recordedLines,
		Fields: []LogField{
			holds("record.message", Message), holds("record.level.name", Level), holds("record.extra", Nested),
			holds("record.exception.type", ErrorType), holds("record.exception.value", ErrorMessage),
		},
	},
	{
		Library: "Serilog's JsonFormatter", Shown: "https://github.com/serilog/serilog/issues/1120",
		Fields: []LogField{holds("RenderedMessage", Message), holds("MessageTemplate", Template), holds("Properties", Nested)},
	},
	{
		Library: "the JSON console of .NET", Shown: "https://github.com/dotnet/runtime/issues/73328",
		Fields: []LogField{holds("Scopes", Nested)},
	},
	{
		Library: "Monolog's JsonFormatter", Shown: "https://github.com/Seldaek/monolog/blob/main/doc/message-structure.md",
		Fields: []LogField{holds("context", Nested), holds("extra", Nested)},
	},
	{
		Library: "structlog", Shown: recordedLines,
		Fields: []LogField{
			holds("event", Message), holds("exception", ErrorMessage),
			holds("exception.exc_type", ErrorType), holds("exception.exc_value", ErrorMessage),
			frames("exception.frames", "Traceback (most recent call last):\n$frames$error", `  File "$filename", line $lineno, in $name`),
		},
	},
	{
		Library: "Rust's tracing", Shown: recordedLines,
		Fields: []LogField{holds("fields", Nested), holds("span", Nested), holds("spans", Nested)},
	},
	{
		Library: "Datadog's tracers", Shown: "https://docs.datadoghq.com/tracing/guide/span_and_trace_id_format/",
		Fields: []LogField{holds("dd.trace_id", WideTraceID), holds("dd.span_id", DecimalSpanID)},
	},
}

func holds(path string, role LogRole) LogField { return LogField{Path: path, Role: role} }

func frames(path, stack, frame string) LogField { return LogField{path, ErrorFrames, stack, frame} }
