package waterfall

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
	"time"
	"unicode"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/internal/terminal"
	"github.com/clewtrace/clew/storage/semconv"
	"github.com/clewtrace/clew/storage/storagetest/spans"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

var epoch = time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)

const (
	client = ptrace.SpanKindClient
	server = ptrace.SpanKindServer
)

// add adds a span whose times are milliseconds since epoch.
func add(b *spans.Batch, id, parent uint64, service, name string, kind ptrace.SpanKind, start, length time.Duration) ptrace.Span {
	return b.Join(spans.Span{
		Trace: spans.TraceID(1), ID: spans.ID(id), Parent: spans.ID(parent), Service: service, Name: name, Kind: kind,
		Start: epoch.Add(start * time.Millisecond), Duration: length * time.Millisecond, Resource: spans.Attributes{semconv.Environment: "prod"},
	})
}

func addEvent(s ptrace.Span, name string, attributes spans.Attributes) {
	e := s.Events().AppendEmpty()
	e.SetName(name)
	e.SetTimestamp(s.EndTimestamp())
	spans.Put(e.Attributes(), attributes)
}

func draw(t *testing.T, b *spans.Batch, o Options) string {
	t.Helper()
	var out strings.Builder
	err := Draw(&out, b.Assemble()[0], o)
	if err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func expect(t *testing.T, out string, wanted ...string) {
	t.Helper()
	for _, want := range wanted {
		if !strings.Contains(out, want) {
			t.Errorf("%q is not in\n%.3000s", want, out)
		}
	}
}

func TestDraw(t *testing.T) {
	b := spans.New()
	add(b, 1, 0, "edge", "POST /pay", server, 0, 200).Attributes().PutInt("http.response.status_code", 502)
	add(b, 2, 1, "edge", "cache", client, 10, 1)
	add(b, 3, 1, "edge", "POST", client, 50, 100).Status().SetCode(ptrace.StatusCodeError)
	failed := add(b, 4, 3, "payment", "charge", server, 60, 80)
	failed.Status().SetCode(ptrace.StatusCodeError)
	failed.Status().SetMessage("declined")
	addEvent(failed, "exception", spans.Attributes{semconv.ExceptionType: "CardError", semconv.ExceptionMessage: "expired"})
	addEvent(failed, "log", spans.Attributes{semconv.LogKind: "log", semconv.LogSeverity: 17, semconv.LogBody: "\x1b[31mgiving up\x1b[0m"})
	addEvent(failed, "retry", nil)
	add(b, 5, 99, "mail", "send", server, 0, 20)
	const want = `edge POST /pay
trace 00000000000000000000000000000001
2026-01-02 03:04:05 UTC in prod
200ms, 5 spans, 3 services, 3 errors, 1 log record
critical path: edge 60 %, payment 40 %
     99ms  50 % edge POST /pay
     80ms  40 % payment charge
     20ms  10 % edge POST

          0              200ms
    200ms ████████████████████ ✗ edge POST /pay
      1ms  ▏                   ├ cache
    100ms      ██████████      └ ✗ POST
     80ms       ████████         └ ✗ payment charge
     20ms ██                   (parent missing) mail send

✗ payment charge
  span 0000000000000004
  declined
  at 140ms exception CardError: expired
  at 140ms ERROR giving up

✗ edge POST /pay
  span 0000000000000001
  HTTP 502

✗ edge POST
  span 0000000000000003
`
	got := draw(t, b, Options{Screen: terminal.Screen{Columns: 80}})
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestClockSkew(t *testing.T) {
	const hour = 3_600_000
	b := spans.New()
	add(b, 1, 0, "edge", "GET", client, 0, 100)
	add(b, 2, 1, "ahead", "serve", server, hour, 50)
	add(b, 3, 2, "ahead", "call", client, hour+10, 20)
	add(b, 4, 3, "behind", "serve", server, -hour, 10)
	add(b, 5, 1, "worker", "later", ptrace.SpanKindConsumer, 150, 50)
	add(b, 6, 1, "edge", "no start", client, 0, 10).SetStartTimestamp(0)
	add(b, 7, 1, "edge", "one way", client, 40, 0)
	add(b, 8, 7, "sink", "receive", server, 90, 0)
	expect(t, draw(t, b, Options{Screen: terminal.Screen{Columns: 80}}),
		"200ms, 8 spans",
		"│ └ sink receive\n",
		"     50ms    █████             ├ (moved -1h0m0s) ahead serve\n",
		"     20ms     ██               │ └ call\n",
		"     10ms     █                │   └ (moved +1h0m0s) behind serve\n",
		"     50ms                █████ └ worker later\n",
		"        ?                      ├ no start\n",
		"their callers: 3 spans")
}

// The cases are those of the web app's test: a process has one clock, which fits the most of its calls.
func TestOneShiftForAProcess(t *testing.T) {
	for want, offsets := range map[time.Duration][]time.Duration{55 * time.Millisecond: {-50, -50, 5}, 0: {5, -300, 5}} {
		b := spans.New()
		add(b, 1, 0, "a", "root", server, 0, 900)
		for i, offset := range offsets {
			id, at := uint64(2*i+2), time.Duration(200*i)
			add(b, id, 1, "a", "call", client, at, 100)
			add(b, id+1, id, "b", "serve", server, at+offset, 90)
		}
		picture := draw(t, b, Options{Screen: terminal.Screen{Columns: 80}})
		if want == 0 && strings.Contains(picture, "moved") || want != 0 && strings.Count(picture, "(moved +"+want.String()+")") != len(offsets) {
			t.Errorf("want a shift of %v:\n%s", want, picture)
		}
	}
}

func TestLargeTrace(t *testing.T) {
	const count = 10_000
	b := spans.New()
	add(b, 1, 0, "importer", "import", server, 0, 2*count)
	for id := uint64(2); id <= count; id++ {
		s := add(b, id, 1, "importer", "INSERT", client, time.Duration(id), 1)
		switch id {
		case 7000:
			s.SetName("the one that fails")
			s.Status().SetCode(ptrace.StatusCodeError)
		case 8000:
			s.SetName("the slow one")
			s.SetEndTimestamp(s.StartTimestamp() + 1e9)
		}
	}
	o := Options{Screen: terminal.Screen{Columns: 100}, Limit: 50}
	out := draw(t, b, o)
	expect(t, out, "├ ✗ the one that fails\n", "└ the slow one\n", "├ … 9,996 repeats, 1ms each: INSERT\n", "Not drawn: 9,996 spans")
	if strings.Count(out, "\n") > 25 {
		t.Errorf("%d lines", strings.Count(out, "\n"))
	}
	o.Limit = 0
	drawn := strings.Count(draw(t, b, o), "INSERT\n")
	if drawn != count-3 {
		t.Errorf("without a limit, %d spans are drawn", drawn)
	}
}

func TestRepeatedSubtreesFold(t *testing.T) {
	b := spans.New()
	add(b, 1, 0, "gateway", "POST", server, 0, 16_000)
	var at time.Duration
	for i := range uint64(1200) {
		length := time.Duration(10)
		if i == 700 {
			length = 4000
		}
		add(b, 2*i+2, 1, "batch", fmt.Sprint("item ", i), server, at, length)
		save := add(b, 2*i+3, 2*i+2, "batch", "save", client, at, length)
		if i >= 1000 {
			save.Status().SetCode(ptrace.StatusCodeError)
			save.Status().SetMessage(fmt.Sprint("row ", i, " is locked"))
		}
		if i == 1100 {
			save.Status().SetMessage("disk full")
		}
		at += length
	}
	o := Options{Screen: terminal.Screen{Columns: 120}, Limit: 200}
	out := draw(t, b, o)
	expect(t, out, "critical path: batch 100 %\n", "batch save (1,200 spans)", "… 998 repeats, 10ms each", "▲ batch item 700\n",
		"… 198 repeats, 198 errors", "batch item 1100\n", "  disk full\n")
	if rows := strings.Count(strings.Split(out, "\n\n")[1], "\n"); rows != 11 {
		t.Errorf("%d rows:\n%.3000s", rows, out)
	}
	o.Limit = 4
	expect(t, draw(t, b, o), "✗ save\n", "▲ batch item 700 (+1 span)\n", "└ … 2,000 more spans, 1 error\n")
}

func TestFocusAndLogs(t *testing.T) {
	b := spans.New()
	for id := uint64(1); id <= 100; id++ {
		s := add(b, id, id-1, "deep", "step", server, 0, 10)
		if id == 3 {
			addEvent(s, "log", spans.Attributes{semconv.LogKind: "log", semconv.LogSeverity: 13, semconv.LogBody: "slow disk"})
		}
		if id == 100 {
			s.Attributes().PutStr("user.id", "ann")
			addEvent(s, "exception", spans.Attributes{semconv.ExceptionStack: "Error\nat main.go:7\n"})
		}
	}
	tr := b.Assemble()[0]
	var out strings.Builder
	err := Draw(&out, tr, Options{Screen: terminal.Screen{Columns: 80}, Limit: 5, Focus: &tr.Spans[99], Logs: true})
	if err != nil {
		t.Fatal(err)
	}
	expect(t, out.String(), "[99] ► step\n", "  user.id = ann\n", "exception.stacktrace = Error\n          at main.go:7\n", "at 10ms WARN slow disk\n")
}

// TestAnyTrace draws random trees with cycles, odd times and hostile text.
func TestAnyTrace(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	texts := []string{"", "a\x1b[2Jb", "\x1b]8;;x\a", "pay\u202etnem", "two\nlines\r", "\u009b1m\xff", strings.Repeat("注文", 150)}
	text := func() string { return texts[rng.IntN(len(texts))] }
	ownColours := regexp.MustCompile(`\x1b\[\d+m`)
	for range 100 {
		b, count := spans.New(), 1+rng.Uint64N(30)
		for id := range count {
			s := add(b, id+1, rng.Uint64N(count+2), text(), text(), ptrace.SpanKind(rng.IntN(6)), time.Duration(rng.IntN(100)), time.Duration(rng.IntN(100)-10))
			s.Status().SetCode(ptrace.StatusCode(rng.IntN(3)))
			s.Status().SetMessage(text())
			s.Attributes().PutStr(text(), text())
			addEvent(s, text(), spans.Attributes{semconv.LogKind: text(), semconv.LogSeverityText: text(), semconv.LogBody: text()})
			if rng.IntN(20) == 0 {
				s.SetStartTimestamp(pcommon.Timestamp(rng.Uint64() * rng.Uint64N(2)))
			}
		}
		tr := b.Assemble()[0]
		o := Options{Screen: terminal.Screen{Columns: 25 + rng.IntN(100), Colours: rng.IntN(2) == 0}, Limit: rng.IntN(20), Focus: &tr.Spans[0]}
		var drawn strings.Builder
		err := Draw(&drawn, tr, o)
		if err != nil {
			t.Fatal(err)
		}
		out := drawn.String()
		if o.Screen.Colours {
			out = ownColours.ReplaceAllString(out, "")
		}
		if strings.ContainsFunc(out, func(r rune) bool { return r != '\n' && !unicode.IsGraphic(r) }) {
			t.Fatalf("a control character in %q", out)
		}
		for row := range strings.SplitSeq(strings.Split(out, "\n\n")[1], "\n") {
			if terminal.Width(row) > o.Screen.Columns {
				t.Fatalf("wider than %d columns: %q", o.Screen.Columns, row)
			}
		}
	}
}

func TestWordsAndRootCauses(t *testing.T) {
	b := spans.New()
	root := add(b, 1, 0, "edge", "GET", server, 0, 100)
	root.Status().SetCode(ptrace.StatusCodeError)
	addEvent(root, "exception", spans.Attributes{semconv.ExceptionType: "a.Wrapper", semconv.ExceptionStack: "a.Wrapper\nCaused by: a.Root: no number"})
	for i, tags := range []spans.Attributes{{"response_flags": "UO"}, {"response_flags": "UH"}, {"error": "No value", "exception": "NoSuchElement"}} {
		call := add(b, uint64(2+i), 1, "edge", "call", client, time.Duration(10*i), 5)
		call.Status().SetCode(ptrace.StatusCodeError)
		spans.Put(call.Attributes(), tags)
	}
	expect(t, draw(t, b, Options{Screen: terminal.Screen{Columns: 100}}),
		"caused by a.Root: no number", "the circuit breaker refused the call (UO)", "ready for the call (UH)", "NoSuchElement: No value")
}

func TestCancelledOriginHasItsWords(t *testing.T) {
	b := spans.New()
	call := add(b, 1, 0, "cart", "tax", client, 0, 300)
	call.Status().SetCode(ptrace.StatusCodeError)
	spans.Put(call.Attributes(), spans.Attributes{"component": "proxy", "http.status_code": "504", "response_flags": "UT"})
	addEvent(call, "exception", spans.Attributes{semconv.ExceptionType: "23", semconv.ExceptionStack: "TimeoutError: aborted"})
	callee := add(b, 2, 1, "tax", "tax", server, 1, 299)
	spans.Put(callee.Attributes(), spans.Attributes{"component": "proxy", "http.status_code": "0", "response_flags": "DC"})
	out := draw(t, b, Options{Screen: terminal.Screen{Columns: 80}})
	expect(t, out, "the client closed the connection (DC)", "exception TimeoutError (23)")
	if strings.Contains(out, "HTTP 0") {
		t.Error(out)
	}
}
