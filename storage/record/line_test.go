package record

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"
	commonpb "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/proto"

	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/trace"
)

const (
	lineTrace = "4bf92f3577b34da6a3ce929d0e0e4736"
	lineSpan  = "00f067aa0ba902b7"
)

// shipped returns a request with a record that has no IDs, no severity and no scope.
func shipped(t testing.TB, body any, attributes object) []byte {
	return request(t, func(r plog.LogRecord) {
		r.SetTraceID(pcommon.TraceID{})
		r.SetSpanID(pcommon.SpanID{})
		if r.Body().FromRaw(body) != nil || r.Attributes().FromRaw(attributes) != nil {
			t.Fatal(body, attributes)
		}
	})
}

// shippings returns a line as the Collector sends it without json_parser, with it, and with parse_to: body. Docker's
// own JSON around it is the fourth form.
func shippings(t testing.TB, line string) map[string][]byte {
	var parsed object
	if err := json.Unmarshal([]byte(line), &parsed); err != nil {
		t.Fatal(err)
	}
	wrapped, err := json.Marshal(object{"log": line + "\n", "stream": "stdout"})
	if err != nil {
		t.Fatal(err)
	}
	return map[string][]byte{
		"text": shipped(t, line, nil), "attributes": shipped(t, line, parsed), "only attributes": shipped(t, nil, parsed),
		"map": shipped(t, parsed, nil), "Docker": shipped(t, string(wrapped), nil),
	}
}

// seen is what a lookup finds of a request with one record. It is empty if that is not kept.
type seen struct {
	trace, span string
	attributes  map[string]*commonpb.AnyValue
	notes       Notes
}

func (s seen) text(key string) string { return s.attributes[key].GetStringValue() }

func see(t *testing.T, req []byte, keep Selection) seen {
	var c Converter
	spans, dropped, err := c.Convert(req, keep, 1)
	if err != nil {
		t.Fatal(err)
	}
	s := seen{notes: c.Notes(), attributes: map[string]*commonpb.AnyValue{}}
	if len(dropped) > 0 {
		return s
	}
	whole, err := trace.Assemble(spans)
	if err != nil {
		t.Fatal(err)
	}
	r := List(whole)[0]
	s.trace = whole.ID.String()
	if !r.Span.IsZero() {
		s.span = r.Span.String()
	}
	for _, a := range shown(t, r).Attributes {
		s.attributes[a.Key] = a.Value
	}
	return s
}

func recordedLines(t testing.TB) map[string]string {
	file, err := os.ReadFile("testdata/lines.tsv")
	if err != nil {
		t.Fatal(err)
	}
	lines := map[string]string{}
	for row := range strings.Lines(string(file)) {
		name, line, _ := strings.Cut(strings.TrimSpace(row), "\t")
		lines[name] = line
	}
	return lines
}

// logged is what a program has logged. An empty message is "charge failed".
type logged struct {
	message, typ string
	frame        string // a part of the stack trace, if the logger writes one
	noException  bool
}

const (
	javaType  = "java.lang.IllegalStateException"
	javaFrame = "\tat com.shop.Pay.charge(Pay.java:7)"
)

var (
	ofNode   = logged{typ: "TypeError", frame: "    at charge (/app/a.js:3:26)"}
	ofPython = logged{typ: "TypeError", frame: `  File "/app/a.py", line 6, in charge`}
	ofJava   = logged{typ: javaType, frame: javaFrame}
	ofDotNet = logged{typ: "System.InvalidOperationException", frame: "   at Shop.Pay.Charge()"}
)

// realLines has the truth of testdata/lines.tsv.
var realLines = map[string]logged{
	"pino": ofNode, "bunyan": ofNode,
	"pino only error": {message: "card is undefined", typ: "TypeError", frame: ofNode.frame},
	"pino wrong key":  {noException: true},
	"pino warn":       {message: "slow", noException: true},
	"winston meta":    {message: "charge failed card is undefined", typ: "TypeError", frame: ofNode.frame},
	"winston errors":  {message: "card is undefined", typ: "TypeError", frame: "/app/a.js:15"},

	"structlog": ofPython, "structlog dict": ofPython, "python-json-logger": ofPython, "python-json-logger array": ofPython,
	"python-json-logger none": {noException: true},
	"loguru":                  {typ: "TypeError"},

	"slog": {}, "zerolog": {}, "logrus": {}, "tracing": {}, "tracing flat": {},
	"zap":           {frame: "main.main\n\tpay/main.go:8"},
	"zap verbose":   {frame: "main.charge\n\tpay/main.go:4"},
	"zap no error":  {noException: true},
	"zerolog stack": {frame: "at charge (main.go:4)"},

	"logstash-logback-encoder": ofJava, "logback JsonEncoder": ofJava,
	"Spring Boot ecs": ofJava, "Spring Boot logstash": ofJava, "Spring Boot gelf": ofJava,
	"Log4j EcsLayout": ofJava, "Log4j LogstashJsonEventLayoutV1": ofJava, "Log4j JsonLayout": ofJava,
	"Log4j GcpLayout": {message: "charge failed " + javaType + ": card is undefined\n" + javaFrame + " ~[?:?]", typ: javaType, frame: javaFrame},

	"Serilog":               {message: "charge of 7 failed", typ: ofDotNet.typ, frame: ofDotNet.frame},
	"Serilog JsonFormatter": {message: "charge of 7 failed", typ: ofDotNet.typ, frame: ofDotNet.frame},
	"Serilog rendered":      ofDotNet, ".NET console": ofDotNet,
	"Monolog": {typ: "RuntimeException"},
}

// describedLines are not recorded. They follow the sources that the table of loggers names.
var describedLines = map[string]string{
	"Serilog":               fmt.Sprintf(serilogLine, `"@mt":"charge of {Order} {Message}","Message":"failed"`),
	"Serilog rendered":      fmt.Sprintf(serilogLine, `"@m":"charge failed","Message":"failed"`),
	"Serilog JsonFormatter": `{"Level":"Error","MessageTemplate":"charge of {Order} {Message}",` + dotNetIDs + `,"Exception":` + dotNetStack + `,"Properties":{"Order":7,"Message":"failed","Context":{"Id":1}}}`,
	".NET console": `{"EventId":0,"LogLevel":"Error","Message":"charge failed","Exception":` + dotNetStack +
		`,"Scopes":[{"Message":"a scope",` + dotNetIDs + `},{"Message":"another","ConnectionId":"0H"}]}`,
	"Monolog": `{"message":"charge failed","context":{"exception":{"class":"RuntimeException","message":"card is undefined","code":0}},` +
		`"level":400,"level_name":"ERROR","extra":{"trace_id":"` + lineTrace + `","span_id":"` + lineSpan + `"}}`,
}

const (
	dotNetIDs   = `"SpanId":"` + lineSpan + `","TraceId":"` + lineTrace + `"`
	dotNetStack = `"System.InvalidOperationException: card is undefined\n ---> System.Exception: inner\n   at Shop.Pay.Charge() in /src/Pay.cs:line 7"`
)

// serilogLine follows the documentation of Serilog's compact format.
const serilogLine = `{"@t":"2027-01-04T12:44:28Z",%s,"@l":"Error","@tr":"` + lineTrace + `","@sp":"` + lineSpan + `","Order":7,"@x":` + dotNetStack + `}`

func TestLinesOfRealLoggers(t *testing.T) {
	lines := recordedLines(t)
	maps.Copy(lines, describedLines)
	if len(lines) != len(realLines) {
		t.Fatalf("%d lines have %d truths", len(lines), len(realLines))
	}
	for name, want := range realLines {
		for form, req := range shippings(t, lines[name]) {
			got := see(t, req, Selection{MinSeverity: levelWarn})
			check := func(what string, is, should any) {
				if is != should {
					t.Errorf("%s as %s: %s is %#v, want %#v", name, form, what, is, should)
				}
			}
			check("the trace", got.trace, lineTrace)
			check("the span", got.span, lineSpan)
			check("the message", got.text(semconv.LogBody), cmp.Or(want.message, "charge failed"))
			check("being an error", got.attributes[semconv.LogSeverity].GetIntValue() == levelError, name != "pino warn")
			check("being an exception", got.text(semconv.LogKind) == string(Exception), !want.noException)
			check("the type", got.text(semconv.ExceptionType), want.typ)
			check("having the error's message", got.text(semconv.ExceptionMessage) == "card is undefined", !want.noException)
			stack := got.text(semconv.ExceptionStack)
			check("having the frame in "+stack, stack != "" && strings.Contains(stack, want.frame), want.frame != "")
			if form == "text" || form == "attributes" {
				check("the line as it was sent", got.text(lineKey), lines[name])
			}
		}
	}
}

func TestTraceIDsInLines(t *testing.T) {
	const both = lineTrace + " " + lineSpan
	const unread = "unread"
	const none = " "
	expand := strings.NewReplacer("$T", lineTrace, "$S", lineSpan, "$UPPER", strings.ToUpper(lineTrace)).Replace
	for line, want := range map[string]string{
		`{"traceId":"$T","spanId":"$S"}`:                                                                  both,
		`{"TraceID":"$UPPER","span-id":"00F067AA0BA902B7"}`:                                               both,
		`{"trace_id":"$T","span_id":"1111111111111111","span_id":"$S"}`:                                   both,
		`{"trace.id":"$T","span.id":"$S"}`:                                                                both,
		`{"trace":{"id":"$T"},"span":{"id":"$S"}}`:                                                        both,
		`{"traceparent":"00-$T-$S-01"}`:                                                                   both,
		`{"trace_id":"a3ce929d0e0e4736","span_id":"$S"}`:                                                  "0000000000000000a3ce929d0e0e4736 " + lineSpan,
		`{"trace_id":"$T","traceparent":"00-$T-$S-01"}`:                                                   lineTrace + " ",
		`{"logging.googleapis.com/trace":"projects/shop/traces/$T","logging.googleapis.com/spanId":"$S"}`: both,
		`{"dd":{"trace_id":"$T","span_id":"67667974448284343"}}`:                                          both,
		`{"dd.trace_id":"11803532876627986230","dd.span_id":"67667974448284343"}`:                         unread,
		`{"trace_id":"4bf92f35-77b3-4da6-a3ce-929d0e0e4736"}`:                                             unread,
		`{"trace_id":"00000000000000000000000000000000","span_id":"0000000000000000"}`:                    none,
		`{"otelTraceID":"0","order":"$T"}`:                                                                none,
		`{"labels":[{"trace_id":"$T"}]}`:                                                                  unread,
		`{"X-B3-TraceId":"$T"}`:                                                                           unread,
		`{"msg":"paid [trace_id=$T span_id=$S]"}`:                                                         both,

		`2027-01-04 12:00:00,123 ERROR [pay] [a.py:3] [trace_id=$T span_id=$S] - failed`: both,
		`2027-01-04T12:00:00.123Z  WARN 1 --- [pay] [exec-1] [$T-$S] c.s.Pay : slow`:     both,
		`time=2027-01-04T12:00:00Z level=error msg="no card" span_id=$S traceID="$T"`:    both,
		"\x1b[3mtrace_id\x1b[0m=$T \x1b[3mspan_id\x1b[0m=$S":                             both,
		`ERROR no card dd.trace_id=11803532876627986230`:                                 unread,
		`ERROR <$T> no card, request $T`:                                                 unread,
		`GET /api/traces/$T/$S?a=1&trace_id=x`:                                           none,
	} {
		forms := map[string][]byte{"text": shipped(t, expand(line), nil)}
		if line[0] == '{' {
			forms = shippings(t, expand(line))
		}
		for form, req := range forms {
			s := see(t, req, Selection{})
			got := s.trace + " " + s.span
			if s.notes.UnreadIDs > 0 {
				got = unread
			}
			if got != want {
				t.Errorf("%s as %s: %q, want %q", line, form, got, want)
			}
		}
	}
}

func TestLevelsOfLines(t *testing.T) {
	const ids = ` trace_id=` + lineTrace
	for line, want := range map[string]int64{
		`2027-01-04 12:00:00,123 WARNING [pay] an ERROR was ignored` + ids:     levelWarn,
		`time=2027-01-04T12:00:00Z level=info msg=paid` + ids:                  levelInfo,
		"\x1b[32m INFO\x1b[0m paid" + ids:                                      levelInfo,
		`"GET /pay HTTP/1.1" 500 info` + ids:                                   0,
		`{"@t":"2027-01-04T12:44:28Z","@mt":"paid","@tr":"` + lineTrace + `"}`: levelInfo,
	} {
		s := see(t, shipped(t, line, nil), Selection{})
		if got := s.attributes[semconv.LogSeverity].GetIntValue(); got != want || s.trace != lineTrace {
			t.Errorf("%s: level %d in trace %q, want %d", line, got, s.trace, want)
		}
	}
}

// The manual's regex_parser leaves the IDs in attributes, and the level in the text.
func TestLevelOfTextWithExtractedIDs(t *testing.T) {
	for line, wantKept := range map[string]int{"12:00:00 INFO paid": 0, "12:00:00 ERROR no card": 1} {
		got := see(t, shipped(t, line, object{"trace_id": lineTrace}), Selection{MinSeverity: levelWarn}).notes
		if got.Kept != wantKept || got.WithoutLevel != 0 {
			t.Errorf("%s: %+v", line, got)
		}
	}
}

func TestStackTracesInText(t *testing.T) {
	const java = javaType + ": no card\n" + javaFrame
	const node = "TypeError: no card\n    at charge (/app/a.js:3:26)"
	const python = pythonHeading + "  File \"/app/a.py\", line 6, in charge\nTypeError: no card"
	for text, want := range map[string]exception{
		"ERROR c.s.Pay : charge failed\n\n" + java:                     {javaType, "no card", java},
		"ERROR threw [a.ServletException: x] with root cause\n" + java: {javaType, "no card", java},
		"charge failed " + node:                                        {"TypeError", "no card", node},
		"ERROR [pay] charge failed\n" + python:                         {"TypeError", "no card", python},
		"ERROR TypeError: no card":                                     {},
		"WARN the shop opens\n  at noon":                               {},
	} {
		id := object{"trace_id": lineTrace}
		for source, req := range map[string][]byte{
			semconv.LogBody: shipped(t, text, id),
			"message":       shipped(t, nil, object{"trace_id": lineTrace, "message": text}),
		} {
			s := see(t, req, Selection{})
			got := exception{s.text(semconv.ExceptionType), s.text(semconv.ExceptionMessage), s.text(semconv.ExceptionStack)}
			if got != want || want.typ != "" && s.text(semconv.LogCopiedFrom) != source {
				t.Errorf("%q in %s: %v", text, source, s.attributes)
			}
			hidden := see(t, req, Selection{Hides: func(key []byte) bool { return string(key) == source }})
			if hidden.text(semconv.LogKind) != string(Log) {
				t.Errorf("%q in hidden %s: %v", text, source, hidden.attributes)
			}
		}
	}
}

func TestWhatIsAnException(t *testing.T) {
	for fields, want := range map[string]string{
		`"level":"warn","err":"timeout"`:                           ": timeout",
		`"level":"info","error":"not found"`:                       "",
		`"level":"error","error":"<nil>"`:                          "",
		`"status":200,"error":"-"`:                                 "",
		`"level":"error","error":true`:                             "",
		`"level":"error","error.type":"500"`:                       "",
		`"level":"error","stack":"production"`:                     "",
		`"level":"info","stack":"Error: a\nb\n    at f (a.js:1)"`:  "Error: a\nb",
		`"error":"Error [ERR_X]: a: b\n    at f (a.js:1:1)"`:       "Error: a: b",
		`"stack":"no type here: a\n    at f (a.js:1:1)"`:           ": no type here: a",
		`"stack_trace":"java.lang.NullPointerException\n"`:         "java.lang.NullPointerException: ",
		`"exception.type":"E","exception.message":"m","error":"x"`: "E: m",
		`"exc_info":"  + Exception Group Traceback (most recent call last):\n  |   File \"a.py\", line 1, in f\n  | ExceptionGroup: two (2 sub-exceptions)\n` +
			`  +-+---------------- 1 ----------------\n    | Traceback (most recent call last):\n    | KeyError: 1"`: "ExceptionGroup: two (2 sub-exceptions)",
	} {
		for form, req := range shippings(t, `{"trace_id":"`+lineTrace+`",`+fields+`}`) {
			s := see(t, req, Selection{})
			var got string
			if s.text(semconv.LogKind) == string(Exception) {
				got = s.text(semconv.ExceptionType) + ": " + s.text(semconv.ExceptionMessage)
			}
			if got != want {
				t.Errorf("%s as %s: %q, want %q", fields, form, got, want)
			}
		}
	}
}

func TestAttributesOfAnSDKStayAttributes(t *testing.T) {
	const receiver = "github.com/open-telemetry/opentelemetry-collector-contrib/receiver/journaldreceiver"
	for _, c := range []struct {
		language, scope, key string
		want                 Kind
	}{
		{"go", "", "order", Log},
		{"", "shop/pay", "order", Log},
		{"", "", "order", Exception},
		{"", receiver, "order", Exception},
		{"go", "shop/pay", "log.iostream", Exception},
	} {
		logs := plog.NewLogs()
		resource := logs.ResourceLogs().AppendEmpty()
		resource.Resource().Attributes().PutStr("telemetry.sdk.language", c.language)
		scope := resource.ScopeLogs().AppendEmpty()
		scope.Scope().SetName(c.scope)
		r := scope.LogRecords().AppendEmpty()
		warning("failed")(r)
		r.Attributes().PutStr("otelTraceID", lineTrace)
		for _, key := range []string{c.key, "error", "msg"} {
			r.Attributes().PutStr(key, "some")
		}
		got := see(t, must(t)(new(plog.ProtoMarshaler).MarshalLogs(logs)), Selection{})
		if got.text(semconv.LogKind) != string(c.want) || got.trace != lineTrace || got.text(semconv.LogBody) != "failed" {
			t.Errorf("%+v: %v", c, got.attributes)
		}
	}
}

func TestLongLinesAreNotParsed(t *testing.T) {
	start := `{"trace_id":"` + lineTrace + `","pad":"`
	for extra, wantKept := range []int{1, 0} {
		line := start + strings.Repeat("x", MaxLine-len(start)-len(`"}`)+extra) + `"}`
		if got := see(t, shipped(t, line, nil), Selection{}).notes; got.Kept != wantKept || got.UnreadIDs != 1-wantKept {
			t.Errorf("a line of %d bytes: %+v", len(line), got)
		}
	}
}

// depthOf returns how deep the objects and lists of a decoded JSON value are.
func depthOf(value any) (depth int) {
	switch v := value.(type) {
	case object:
		for _, inner := range v {
			depth = max(depth, depthOf(inner))
		}
	case []any:
		for _, inner := range v {
			depth = max(depth, depthOf(inner))
		}
	default:
		return 0
	}
	return depth + 1
}

// decoded returns a value as encoding/json would.
func decoded(value *commonpb.AnyValue) any {
	switch v := value.GetValue().(type) {
	case *commonpb.AnyValue_KvlistValue:
		all := object{}
		for _, kv := range v.KvlistValue.Values {
			all[kv.Key] = decoded(kv.Value)
		}
		return all
	case *commonpb.AnyValue_ArrayValue:
		all := []any{}
		for _, element := range v.ArrayValue.Values {
			all = append(all, decoded(element))
		}
		return all
	case *commonpb.AnyValue_StringValue:
		return v.StringValue
	case *commonpb.AnyValue_BoolValue:
		return v.BoolValue
	case *commonpb.AnyValue_IntValue:
		return float64(v.IntValue)
	case *commonpb.AnyValue_DoubleValue:
		return v.DoubleValue
	}
	return nil
}

// FuzzLine compares the parser with that of the standard library, and stores and shows the line.
func FuzzLine(f *testing.F) {
	for _, line := range recordedLines(f) {
		f.Add(line)
	}
	f.Add(fmt.Sprintf(serilogLine, `"@mt":"{Order} {{"`))
	f.Add(`{ "a" : [ 1, -2.5e3, true, null, {}, [], "\u00e9\"\\" ], "": 1e300, "b":` + strings.Repeat("[", 40) + strings.Repeat("]", 40) + "}\n")
	f.Add("ERROR [" + lineTrace + "-" + lineSpan + "]")
	f.Fuzz(func(t *testing.T, line string) {
		if strings.ToValidUTF8(line, "") == line {
			see(t, shipped(t, line, nil), Selection{})
			see(t, request(t, warning(line)), Selection{})
		}
		value, ok := appendObject(nil, []byte(line))
		if !ok {
			return
		}
		var got commonpb.AnyValue
		if err := proto.Unmarshal(value, &got); err != nil {
			t.Fatal(err)
		}
		var want any
		hasLongNumber := slices.ContainsFunc(strings.FieldsFunc(line, func(c rune) bool { return c < '0' || c > '9' }), func(digits string) bool { return len(digits) > 18 })
		if json.Unmarshal([]byte(line), &want) != nil || depthOf(want) > maxJSONDepth || hasLongNumber {
			return
		}
		if !reflect.DeepEqual(decoded(&got), want) {
			t.Fatalf("parsed as %v", &got)
		}
	})
}
