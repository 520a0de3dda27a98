package errorgroups

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	analysisspans "github.com/clewtrace/clew/frontend/analysis/spans"
	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/storagetest/recordtest"
	"github.com/clewtrace/clew/storage/storagetest/spans"
)

const httpCode = "http.response.status_code"

// worded lists groups as "count code|type|message".
func worded(groups []*Group) string {
	var lines []string
	for _, g := range groups {
		lines = append(lines, fmt.Sprintf("%d %s|%s|%s", g.Count, g.Code, g.Type, g.Message))
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

func (l *fixture) failedCall(attributes spans.Attributes) ptrace.Span {
	s := l.span(0, time.Minute, "web", "", "GET")
	s.SetKind(client)
	spans.Put(s.Attributes(), attributes)
	fail(s, "")
	return s
}

func logLine(s ptrace.Span, level, text string) ptrace.SpanEvent {
	e := s.Events().AppendEmpty()
	e.SetName(text)
	e.Attributes().PutStr("level", level)
	return e
}

func TestWordsAndCodes(t *testing.T) {
	inEveryWay(t, func(t *testing.T, l *fixture) {
		for _, flush := range []bool{true, false} {
			for _, attributes := range []spans.Attributes{
				{"http.status_code": "503", "response_flags": "UO", "error": "true"},
				{"http.status_code": "503", "response_flags": "UH"},
				{"http.status_code": "502", "response_flags": "-", "error": "502"},
				{"http.status_code": "403", "response_flags": "-"},
				{"grpc.status_code": "13", "grpc.message": "no%20ratings"},
				{"error": "cannot total order 17", "exception": "IllegalStateException"},
				{httpCode: 500, "exception": "none", "error.type": "none"},
			} {
				l.failedCall(attributes)
			}
			for _, code := range []int{5, 13, 14} {
				throw(l.failedCall(spans.Attributes{"rpc.grpc.status_code": code}), "RpcError", "terminated", "")
			}
			aborted := l.failedCall(nil)
			throw(aborted, "Aborted", "", "")
			fail(aborted, "no such item")
			panicked := l.failedCall(nil)
			logLine(panicked, "ERROR", "the cache is down")
			logLine(panicked, "ERROR", "Service panicked: index 8")
			logLine(panicked, "INFO", "goodbye")
			logLine(panicked, "ERROR", "response failed").Attributes().PutStr("classification", "Status code: 500")
			l.Push("a", flush)
		}
		a := l.find(t.Context(), nil)
		const want = `2 HTTP 500|HTTP 500|
2 HTTP 502|HTTP 502|
2 HTTP 503|HTTP 503|no healthy instance was ready for the call (UH)
2 HTTP 503|HTTP 503|the circuit breaker refused the call (UO)
2 gRPC INTERNAL|RpcError|terminated
2 gRPC INTERNAL|gRPC INTERNAL|no ratings
2 gRPC UNAVAILABLE|RpcError|terminated
2 |Aborted|no such item
2 |IllegalStateException|cannot total order <*>
2 ||Service panicked: index <*>`
		if got := worded(a.Groups); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
		for _, g := range a.Groups {
			if n := l.found(g); n != g.Count {
				t.Errorf("%s finds %d of %d spans", g.Query, n, g.Count)
			}
		}
		refused := l.find(t.Context(), func(f *finder) { f.Outcome = derived.OutcomeRefused })
		if got := worded(refused.Groups); got != "2 HTTP 403|HTTP 403|\n2 gRPC NOT_FOUND|RpcError|terminated" {
			t.Errorf("the refused calls are\n%s", got)
		}
	})
}

func (l *fixture) members(outcome derived.Outcome, group string) (n int) {
	r := Request{Start: l.start, End: l.start.Add(time.Hour), Outcome: outcome, Group: group}
	_, _, err := Members(l.Context(), l.via, "a", r, false, 0, func(analysisspans.Counted) bool {
		n++
		return true
	})
	if err != nil {
		l.Fatal(err)
	}
	return n
}

func TestInnerErrorsGoWithTheirRefusal(t *testing.T) {
	inEveryWay(t, func(t *testing.T, l *fixture) {
		if strings.HasSuffix(t.Name(), "earlier_release") { // it knows no outcomes
			return
		}
		for i, flush := range []bool{true, false} {
			id := uint64(10 * i)
			guard := in("web", internal, "", in("web", internal, "denied"))
			again := in("web", client, "no answer", in("web", server, "", in("web", internal, "broken")))
			l.request(id+1, 0, in("web", server, "", guard, again).with(httpCode, 401))
			l.request(id+2, 0, in("web", server, "", guard).with(httpCode, 429))
			l.request(id+3, 0, in("web", server, "", guard).with(httpCode, 200))
			l.Push("a", flush)
		}
		for outcome, want := range map[derived.Outcome]string{
			derived.OutcomeFailed:  "2 ||broken\n2 ||denied\n2 ||no answer",
			derived.OutcomeRefused: "2 HTTP 401|HTTP 401|\n2 HTTP 429|HTTP 429|\n4 ||denied",
		} {
			a := l.find(t.Context(), func(f *finder) { f.Outcome = outcome })
			if got := worded(a.Groups); got != want {
				t.Errorf("%s: got\n%s\nwant\n%s", outcome, got, want)
			}
			for _, g := range a.Groups {
				if n := l.members(outcome, g.ID); n != g.Count || l.found(g) < n {
					t.Errorf("%s: %q has %d errors and %d members, and its query finds %d", outcome, g.Message, g.Count, n, l.found(g))
				}
			}
		}
	})
}

func TestLoggedFormsOfOneException(t *testing.T) {
	const root = "java.lang.NumberFormatException: no number\n\tat shop.Ledger.read(Ledger.java:2)\n"
	const wrapper = "shop.LedgerException: cannot total\n\tat shop.Ledger.total(Ledger.java:1)\nCaused by: " + root
	type form struct{ typ, message, stack string }
	cause := form{"java.lang.NumberFormatException", "no number", root}
	wrapped := form{"shop.LedgerException", "cannot total", wrapper}
	for name, c := range map[string]struct {
		thrown, logged form
		groups         int
	}{
		"the root cause":    {wrapped, cause, 1},
		"a wrapper":         {cause, wrapped, 1},
		"without quotes":    {form{"KeyError", "'bob'", ""}, form{"KeyError", "bob", ""}, 1},
		"the first line":    {form{"db.Conflict", "taken\n[SQL: INSERT]", ""}, form{"Conflict", "taken\nDETAIL: title", ""}, 1},
		"another exception": {wrapped, form{"java.lang.NumberFormatException", "no date", ""}, 2},
	} {
		l := newLab(t)
		s := l.span(0, time.Minute, "web", "", "GET")
		fail(s, "")
		throw(s, c.thrown.typ, c.thrown.message, c.thrown.stack)
		record := logged(s, c.logged.typ, c.logged.message, c.logged.stack)
		l.Push("a", true)
		l.log(true, record)
		a := l.find(t.Context(), nil)
		if len(a.Groups) != c.groups || c.groups == 1 && a.Groups[0].Type != c.thrown.typ {
			t.Errorf("%s: got\n%s", name, worded(a.Groups))
		}
	}
}

func TestPropagationAcrossAMissingParent(t *testing.T) {
	l := newLab(t)
	for i, s := range []spans.Span{
		{ID: spans.ID(1), Service: "web", Kind: server, Message: "outer"},
		{ID: spans.ID(2), Parent: spans.ID(1), Service: "web", Kind: client, Message: "call"},
		{ID: spans.ID(3), Parent: spans.ID(99), Service: "cart", Kind: server, Message: "inner"},
	} {
		s.Trace = spans.TraceID(1)
		s.Name = "GET"
		s.Status = ptrace.StatusCodeError
		s.Start = l.start.Add(time.Duration(i) * time.Millisecond)
		s.Duration = time.Second - time.Duration(2*i)*time.Millisecond
		s.Attributes = spans.Attributes{httpCode: 500, "server.address": "cart", "url.full": "http://cart/items"}
		l.Next.Add(s)
	}
	l.Push("a", true)
	if got := echoes(l.find(t.Context(), withEchoes)); strings.Count(got, "<inner@cart") != 2 {
		t.Errorf("the propagated errors are %q", got)
	}
}

func TestPropagationBelowASpanBeforeTheRange(t *testing.T) {
	l := newLab(t)
	call := in("web", client, "call", in("cart", server, "inner"))
	l.request(1, -100*time.Millisecond, in("web", server, "", in("web", internal, ""), in("web", internal, "outer", call)))
	l.Push("a", true)
	a := l.find(t.Context(), withEchoes)
	if got := echoes(a); strings.Count(got, "<inner@cart") != 2 || a.Untraced > 0 {
		t.Errorf("the propagated errors are %q, and %d groups are untraced", got, a.Untraced)
	}
}

func TestExamplesQuoteLoggedErrors(t *testing.T) {
	l := newLab(t)
	line := func(s ptrace.Span, after time.Duration, level, text string) recordtest.Record {
		at := s.StartTimestamp().AsTime().Add(after)
		return recordtest.Record{Trace: s.TraceID(), Span: s.SpanID(), Time: at, Body: text, Attributes: map[string]any{"level": level}}
	}
	wordless := l.failedCall(spans.Attributes{httpCode: 500})
	told := l.failedCall(spans.Attributes{httpCode: 502})
	fail(told, "its own words")
	l.failedCall(spans.Attributes{httpCode: 503})
	ofOtherSpan := line(wordless, 4, "error", "of another span")
	ofOtherSpan.Span = [8]byte{9, 9}
	records := []recordtest.Record{
		line(wordless, 2, "error", `{"level":50,"msg":"no price for item 7"}`), line(wordless, 1, "error", "the cache is down"), line(wordless, 3, "warn", "slow"),
		ofOtherSpan, line(told, 1, "error", "a line"),
	}
	l.Push("a", true)
	l.log(true, records...)
	got := map[string]string{}
	for _, g := range l.find(t.Context(), withEchoes).Groups {
		got[g.Code] = g.Example.Message
	}
	want := map[string]string{"HTTP 500": "no price for item 7", "HTTP 502": "its own words", "HTTP 503": ""}
	if !maps.Equal(got, want) {
		t.Errorf("the examples say %q, want %q", got, want)
	}
}
