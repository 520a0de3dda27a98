package record

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	tracepb "go.opentelemetry.io/proto/otlp/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

type object = map[string]any

// shape is a record as some program sends it.
type shape struct {
	language, name, text string
	number               plog.SeverityNumber
	body                 any
	attributes           object
}

func (s shape) request(t testing.TB) []byte {
	logs := plog.NewLogs()
	resource := logs.ResourceLogs().AppendEmpty()
	resource.Resource().Attributes().PutStr("telemetry.sdk.language", s.language)
	r := resource.ScopeLogs().AppendEmpty().LogRecords().AppendEmpty()
	r.SetTraceID(pcommon.TraceID{1})
	r.SetEventName(s.name)
	r.SetSeverityText(s.text)
	r.SetSeverityNumber(s.number)
	invalid := errors.Join(r.Body().FromRaw(s.body), r.Attributes().FromRaw(s.attributes))
	wire, err := new(plog.ProtoMarshaler).MarshalLogs(logs)
	if invalid != nil || err != nil {
		t.Fatal(invalid, err)
	}
	return wire
}

// reading is what a user sees of a record. The zero reading means that the record is not kept.
type reading struct {
	kind     Kind
	severity int64
	text     string
}

// shown returns the event that a lookup makes of a record.
func shown(t *testing.T, r Record) *tracepb.Span_Event {
	var span tracepb.Span
	if err := proto.Unmarshal(r.appendTo(nil, true, r.Service, r.Service), &span); err != nil {
		t.Fatal(err)
	}
	return span.Events[0]
}

func readingOf(t *testing.T, r Record) (got reading) {
	for _, a := range shown(t, r).Attributes {
		switch a.Key {
		case semconv.LogKind:
			got.kind = Kind(a.Value.GetStringValue())
		case semconv.LogSeverity:
			got.severity = a.Value.GetIntValue()
		case semconv.LogBody:
			got.text = a.Value.GetStringValue()
		}
	}
	return got
}

func (s shape) read(t *testing.T, keep Selection) reading {
	spans, dropped, err := new(Converter).Convert(s.request(t), keep, 1)
	if err != nil {
		t.Fatal(err)
	}
	if len(dropped) > 0 {
		return reading{}
	}
	return readingOf(t, listOf(t, spans)[0])
}

var thrown = object{"exception.type": "E", "exception.message": "no price", "exception.stacktrace": "E: no price"}

// shapes has what appenders and shippers send, and how it reads with min_severity: warn.
var shapes = map[string]struct {
	shape
	want reading
}{
	// .NET sends the name of the EventId, and the template unless it is told to format it.
	".NET, a query": {shape: shape{language: "dotnet", name: "Microsoft.EntityFrameworkCore.Database.Command.CommandExecuted", number: 9, text: "Information",
		body: "Executed DbCommand ({elapsed}ms){newLine}{commandText}", attributes: object{"elapsed": "3", "newLine": "\n", "commandText": "SELECT 1"}}},
	".NET, an unhandled exception": {shape{language: "dotnet", name: "UnhandledException", number: 17, text: "Error", body: "It failed.", attributes: thrown},
		reading{Exception, 17, "It failed."}},
	".NET, an exception at Debug": {shape{language: "dotnet", name: "ConnectionReset", number: 5, text: "Debug", attributes: thrown}, reading{Exception, 5, ""}},
	".NET, a template": {shape{language: "dotnet", name: "SlowOrder", number: 13, text: "Warning", body: "Order {OrderId} took {Elapsed:0.00} ms",
		attributes: object{"OrderId": 7, "Elapsed": 912.5}}, reading{Event, 13, "Order 7 took 912.5 ms"}},
	".NET, a formatted message": {shape{language: "dotnet", number: 13, body: "No route {Path}", attributes: object{"{OriginalFormat}": "No route {Path}.", "Path": "x"}},
		reading{Log, 13, "No route {Path}"}},

	"Java, Logback with its template": {shape{language: "java", number: 13, text: "WARN", body: "retry 2",
		attributes: object{"log.body.template": "retry {}", "log.body.parameters": []any{"2"}}}, reading{Log, 13, "retry 2"}},
	"Java, a throwable":                 {shape{language: "java", number: 17, text: "SEVERE", body: "cannot pay", attributes: thrown}, reading{Exception, 17, "cannot pay"}},
	"Java, a named line":                {shape: shape{language: "java", number: 5, text: "FINE", attributes: object{"event.name": "cache.miss"}}},
	"Java, a feature flag":              {shape{language: "java", number: 9, name: "feature_flag.evaluation"}, reading{Event, 9, ""}},
	"Python, an exception":              {shape{language: "python", number: 17, text: "ERROR", body: "cannot pay", attributes: thrown}, reading{Exception, 17, "cannot pay"}},
	"Python, its own level":             {shape{language: "python", number: 18, text: "Level 41", body: "late"}, reading{Log, 18, "late"}},
	"Python, a number for ERROR":        {shape{language: "python", attributes: object{"level": 40}}, reading{Log, 17, ""}},
	"Python, a number for WARNING":      {shape{language: "python", body: object{"level": 30}}, reading{Log, 13, ""}},
	"Python, a number for INFO":         {shape: shape{language: "python", text: "20"}},
	"Python, a number as the text":      {shape{language: "python", text: "40"}, reading{Log, 17, ""}},
	"Python, a number as the severity":  {shape{language: "python", number: 40}, reading{Log, 17, ""}},
	"Python, a number of another scale": {shape{language: "python", attributes: object{"level": 400}}, reading{Log, 17, ""}},
	"Node, a number for a warning":      {shape{language: "nodejs", attributes: object{"level": 40}}, reading{Log, 13, ""}},
	"Python, a prompt":                  {shape{language: "python", number: 9, name: "gen_ai.user.message", body: "{a}", attributes: object{"a": 1}}, reading{Message, 9, "{a}"}},

	// Rust's tracing names a record after its place in the source, and sends only the message of an error.
	"Rust, a line":    {shape: shape{language: "rust", name: "event src/db.rs:41", number: 5, text: "DEBUG", body: "SELECT 1"}},
	"Rust, a warning": {shape{language: "rust", name: "event src/db.rs:50", number: 13, text: "WARN", body: "Pool { idle: 0 }", attributes: object{"idle": 1}}, reading{Event, 13, "Pool { idle: 0 }"}},
	"Rust, an error":  {shape{language: "rust", name: "event src/db.rs:57", number: 17, text: "ERROR", attributes: object{"exception.message": "closed"}}, reading{Exception, 17, ""}},

	"Go, a line":             {shape: shape{language: "go", number: 9, text: "INFO", body: "order placed", attributes: object{"level": "error"}}},
	"Go, a printed struct":   {shape{language: "go", number: 13, text: "WARN", body: "bad {id:7 n:2}", attributes: object{"id": 7}}, reading{Log, 13, "bad {id:7 n:2}"}},
	"Go, a level beyond all": {shape{language: "go", number: 29, text: "ERROR+12"}, reading{Log, 24, ""}},
	"Go, a level below all":  {shape: shape{language: "go", number: -3, text: "DEBUG-8"}},

	"Ruby, a line":         {shape: shape{language: "ruby", number: 9, text: "INFO", body: "Started GET /"}},
	"Ruby, Logger#unknown": {shape{language: "ruby", text: "ANY", body: "halted"}, reading{Log, 0, "halted"}},

	// Monolog leaves the placeholders of PSR-3 to a processor that is off by default.
	"PHP, a context": {shape{language: "php", number: 19, text: "ALERT", body: "{user} is locked", attributes: object{"context": object{"user": "ann"}}},
		reading{Log, 19, "ann is locked"}},
	"PHP, a context in attributes too": {shape{language: "php", number: 13, body: "{user} is locked",
		attributes: object{"context": object{"user": "ann"}, "context.user": "9f86"}}, reading{Log, 13, "9f86 is locked"}},
	"PHP, a context of which one attribute was dropped": {shape{language: "php", number: 13, body: "{user} is locked for {days} days",
		attributes: object{"context": object{"user": "ann", "days": 2}, "context.days": 2}}, reading{Log, 13, "{user} is locked for 2 days"}},

	// The Collector's parsers write to the attributes, make doubles of numbers, and set no severity unless told to.
	"Collector, zap":       {shape{body: "x", attributes: object{"level": "dpanic"}}, reading{Log, 21, "x"}},
	"Collector, pino":      {shape{attributes: object{"level": 50.0}}, reading{Log, 17, ""}},
	"Collector, pino info": {shape: shape{attributes: object{"level": 30.0}}},
	"Collector, Python":    {shape{attributes: object{"levelno": 30}}, reading{Log, 13, ""}},
	"Collector, both":      {shape{attributes: object{"level": 30, "levelname": "WARNING"}}, reading{Log, 13, ""}},
	"Collector, ECS":       {shape{attributes: object{"log": object{"level": "error"}}}, reading{Log, 17, ""}},
	"Collector, flat ECS":  {shape{attributes: object{"log.level": "error"}}, reading{Log, 17, ""}},
	"Collector, Serilog":   {shape{attributes: object{"@l": "Fatal"}}, reading{Log, 21, ""}},
	"Collector, journald":  {shape{body: object{"PRIORITY": "3"}}, reading{Log, 17, ""}},
	"Collector, raw bytes": {shape{body: []byte("größe\n")}, reading{Log, 0, "größe\n"}},
	"Collector, no text":   {shape{body: []byte{0, 1, 2}}, reading{Log, 0, ""}},

	// Fluent Bit sends the whole record as the body, unless logs_body_key selects a field.
	"Fluent Bit, a record":       {shape{body: object{"LogLevel": "Error", "log": "x"}}, reading{Log, 17, "x"}},
	"Fluent Bit, Monolog":        {shape{body: object{"level": 400}}, reading{Log, 17, ""}},
	"Fluent Bit, an info record": {shape: shape{body: object{"severity": "INFO"}}},
	"Fluent Bit, unparsed JSON":  {shape{body: `{"level":"warn"}`}, reading{Log, 13, `{"level":"warn"}`}},
	"Fluent Bit, unparsed info":  {shape: shape{body: []byte(`{"level":30,"msg":"x"}`)}},
	"Fluent Bit, a number":       {shape{text: "50"}, reading{Log, 17, ""}},
	"Fluent Bit, plain text":     {shape{body: "out of memory"}, reading{Log, 0, "out of memory"}},

	"ECS as JSON text":            {shape{body: `{"log":{"level":"error"}}`}, reading{Log, 17, `{"log":{"level":"error"}}`}},
	"winston with colours":        {shape{text: "\x1b[31merror\x1b[39m"}, reading{Log, 17, ""}},
	"colours in JSON":             {shape{body: `{"level":"\u001b[1;31merror"}`}, reading{Log, 17, `{"level":"\u001b[1;31merror"}`}},
	"Python, an unnamed level":    {shape{text: "Level 45"}, reading{Log, 17, ""}},
	"Python, a low unnamed level": {shape: shape{text: "Level 5"}},
	"java.util.logging":           {shape{attributes: object{"level": 1000}}, reading{Log, 17, ""}},
	"Datadog":                     {shape{attributes: object{"status": "error"}}, reading{Log, 17, ""}},
	"the status of a job":         {shape{attributes: object{"status": "success"}, body: object{"status": "F"}}, reading{Log, 0, ""}},
	"the status of a request":     {shape{attributes: object{"status": 200}}, reading{Log, 0, ""}},
	"JSON in journald":            {shape{body: object{"PRIORITY": "6", "MESSAGE": `{"level":"error"}`}}, reading{Log, 17, ""}},
	"JSON in Docker's JSON":       {shape{body: `{"log":"{\"level\":50}\n"}`}, reading{Log, 17, `{"log":"{\"level\":50}\n"}`}},

	"a number of two scales":   {shape{attributes: object{"level": 4}}, reading{Log, 0, ""}},
	"the priority of a job":    {shape{attributes: object{"priority": 7, "l": 20}}, reading{Log, 0, ""}},
	"an event without a level": {shape{name: "battery.low", attributes: object{"level": 20}}, reading{Event, 0, ""}},
	"an application's own":     {shape: shape{name: "app.started", number: 9}},
}

func TestShapes(t *testing.T) {
	for name, c := range shapes {
		if got := c.read(t, Selection{MinSeverity: levelWarn}); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestErrorsOnly(t *testing.T) {
	for name, c := range shapes {
		want := c.want
		if want.kind != Exception && want.severity < levelError {
			want = reading{}
		}
		if got := c.read(t, Selection{ErrorsOnly: true, Listed: func([]byte) bool { return true }}); got != want {
			t.Errorf("%s: got %+v, want %+v", name, got, want)
		}
	}
}

func TestSeverityOf(t *testing.T) {
	for want, names := range map[uint64]string{
		0:  "ANY default E4 ERROR5 ERROR0 error-prone 17",
		1:  "Verbose VRB trce FINEST",
		5:  "DBG dbug FINE",
		9:  "Information INF I SEVERITY_NUMBER_INFO",
		12: "INFO4 INFO+3 WARN-1",
		13: "WRN Warning W [warn]",
		17: "ERR ERRO fail: SEVERE E",
		18: "ERROR2",
		21: "FTL emerg dpanic crit CRITICAL alert",
		24: "FATAL4",
	} {
		for name := range strings.FieldsSeq(names) {
			if got := SeverityOf(name); got != want {
				t.Errorf("%s: got %d, want %d", name, got, want)
			}
		}
	}
}

func TestTemplates(t *testing.T) {
	values := object{"Id": 7, "@Cart": object{"n": 2}, "Paid": true, "Tags": []any{"a"}, "None": nil, "Empty": "", "Sly": "{Id}", "0": "first"}
	for template, want := range map[string]string{
		"{Id,5}|{Id:D3}|{$Id}|{0}":     "7|7|7|first",
		"{@Cart} {Paid} {Tags} {None}": `{"n":2} true ["a"] null`,
		"<{Empty}>":                    "<>",
		"{{Id}} {{{Id}}}":              "{Id} {7}",
		"{Dropped} of {Id}":            "{Dropped} of 7",
		"{Sly}":                        "{Id}",
		"} {} {Id} {":                  "} {} 7 {",
		`{"a":{"Id":1}}`:               `{"a":{"Id":1}}`,
	} {
		if got := (shape{body: template, attributes: values}).read(t, Selection{}); got.text != want {
			t.Errorf("%s: got %s, want %s", template, got.text, want)
		}
	}
	const size = 10_000
	repeated := shape{body: strings.Repeat("{a}", size), attributes: object{"a": strings.Repeat("x", size)}}
	if n := len(repeated.read(t, Selection{}).text); n > 10*size {
		t.Errorf("a template that repeats a hole grows to %d bytes", n)
	}
}

// TestRecordsOfRelease040 reads spans as that release has stored them.
func TestRecordsOfRelease040(t *testing.T) {
	for _, c := range []struct {
		stored     Kind
		name       string
		attributes []string // keys and values
		want       reading
		wantName   string
	}{
		{Event, "UnhandledException", []string{"log.severity_text", "FTL", "exception.type", "E"}, reading{Exception, 21, ""}, "exception"},
		{Log, "log", []string{"log.body", "no {what}", "what", "stock", "level", "error"}, reading{Log, 17, "no stock"}, "log"},
		{Event, "cart.emptied", []string{"event.name", "cart.emptied"}, reading{Event, 0, ""}, "cart.emptied"},
	} {
		event := appendField(nil, eventName, c.name)
		for kv := range slices.Chunk(c.attributes, 2) {
			event = appendText(event, kv[0], kv[1])
		}
		id := trace.ID{1}
		span := appendField(appendField(nil, spanTraceID, id[:]), spanID, id[:8])
		span = appendField(appendField(span, spanName, string(c.stored)), spanEvents, event)
		r := listOf(t, appendField(nil, 1, appendField(nil, 2, appendField(nil, 2, span))))[0]
		if got := readingOf(t, r); got != c.want || shown(t, r).Name != c.wantName {
			t.Errorf("%s: got %+v in %v", c.name, got, shown(t, r))
		}
	}
}
