package origin

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/derived"
	"github.com/clewtrace/clew/storage/storagetest/testseed"
)

var kinds = map[string]ptrace.SpanKind{
	"server": ptrace.SpanKindServer, "client": ptrace.SpanKindClient, "inner": ptrace.SpanKindInternal,
	"producer": ptrace.SpanKindProducer, "consumer": ptrace.SpanKindConsumer,
}

// parse reads a span from each line: "service/name kind from-to [outcome] [code] [orphan] [unusual] [threw] [| words]". The
// indentation gives the parent, and times are milliseconds. Attempts have the same name up to a "#".
func parse(t *testing.T, text string) (list []Span, names []string) {
	t.Helper()
	var above []int
	for line := range strings.Lines(strings.TrimSpace(text)) {
		line = strings.TrimLeft(line, "\t")
		depth := len(line) - len(strings.TrimLeft(line, " "))
		line, words, _ := strings.Cut(line, "|")
		fields := strings.Fields(line)
		s := Span{Parent: None, Kind: kinds[fields[1]], Outcome: derived.OutcomeOK, Words: strings.TrimSpace(words)}
		var name string
		s.Service, name, _ = strings.Cut(fields[0], "/")
		s.Operation, _, _ = strings.Cut(name, "#")
		from, to, _ := strings.Cut(fields[2], "-")
		s.Start = milliseconds(t, from)
		s.Duration = milliseconds(t, to) - s.Start
		for _, field := range fields[3:] {
			set(&s, field)
		}
		above = append(above[:depth], len(list))
		if depth > 0 {
			s.Parent = above[depth-1]
		}
		list = append(list, s)
		names = append(names, name)
	}
	return list, names
}

func set(s *Span, field string) {
	switch code, err := strconv.Atoi(field); {
	case err == nil:
		s.Code = derived.Code(code)
		s.Outcome = s.Code.Outcome()
	case field == "orphan":
		s.IsOrphan = true
	case field == "unusual":
		s.IsUnusual = true
	case field == "threw":
		s.Threw = true
	case field == "store":
		s.CallsStore = true
	default:
		s.Outcome = derived.Outcome(field)
	}
}

func milliseconds(t *testing.T, text string) int64 {
	t.Helper()
	n, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return int64(time.Hour + time.Duration(n)*time.Millisecond)
}

func TestOrigins(t *testing.T) {
	for _, c := range []struct{ name, want, spans string }{
		{"a failure passes through middleware without a status", "get", `
			a/root server 0-99 500
			 a/filter inner 1-90
			  a/call client 2-80 500
			   b/get server 3-70 500`},
		{"a service that has succeeded has dealt with its failures", "root", `
			a/root server 0-99 500
			 a/call client 1-90
			  b/get server 2-80
			   b/db client 3-70 failed`},
		{"a client's span may lack the status of its answer", "get", `
			a/root server 0-99 500
			 a/call client 1-90
			  b/get server 2-80 500`},
		{"also that of a refusal", "get", `
			a/root server 0-99 500
			 a/call client 1-90
			  b/get server 2-80 404`},
		{"the span that sends the answer is no origin", "call", `
			a/root server 0-20 500 threw | Server error
			 a/call client 1-10 503
			 a/send inner 12-13 500`},
		{"nor if nothing else has failed", "root", `
			a/root server 0-20 500
			 a/send inner 12-15 500
			  a/send#inner inner 13-14 500`},
		{"a call without a kind has another code than the answer", "call", `
			a/root server 0-20 500
			 a/call inner 1-10 503`},
		{"a later filter only repeats the error", "connection", `
			a/root server 0-99 500 | Could not open a transaction
			 a/secured inner 1-90 failed | Request failed: Could not open a transaction
			  a/connection client 2-89 failed | Connection is not available
			 a/after inner 91-92 failed | Request failed: Could not open a transaction`},
		{"a wrapper of the request's own exception is no origin", "root", `
			a/root server 0-99 500 | No value present
			 a/secured inner 1-90 failed | Request failed: java.util.NoSuchElementException: No value present
			  a/query client 2-9
			 a/after inner 91-92 failed | Request failed: java.util.NoSuchElementException: No value present`},
		{"nor if that has no message", "root", `
			a/root server 0-99 500 | shop.Cart.Empty
			 a/secured inner 1-90 failed | Request failed: shop.Cart$Empty`},
		{"a wrapper of another exception is", "secured", `
			a/root server 0-99 500 | Cannot render the error page
			 a/secured inner 1-90 failed | Request failed: java.util.NoSuchElementException: No value present`},
		{"and so is a step that says more than its request", "load", `
			a/root server 0-99 500 | connection refused
			 a/load inner 1-90 failed | load the user: connection refused`},
		{"a later span with another error is the origin", "render", `
			a/root server 0-99 500
			 a/cache client 1-9 failed | connection refused
			 a/render inner 10-20 failed | no such template`},
		{"the error that the request repeats comes before a later one", "charge", `
			a/root server 0-99 500 | checkout: the card network is down
			 a/charge client 1-9 failed | the card network is down
			 a/undo client 10-20 failed | nothing to undo`},
		{"a call that was repeated with success is no cause", "root", `
			a/root server 0-99 500
			 a/call#1 client 1-9 503
			 a/call#2 client 10-20`},
		{"nor is an attempt of a proxy", "root", `
			a/root server 0-99 500
			 a/call client 1-30
			  b/get#1 server 2-9 503
			  b/get#2 server 10-20`},
		{"a call to another service is no attempt", "get", `
			a/root server 0-99 500
			 a/call#1 client 1-9 500
			  b/get server 2-8 500
			 a/call#2 client 10-20
			  c/list server 11-19`},
		{"a later statement of the same name does not excuse a new failure", "query#1", `
			a/root server 0-99 500
			 a/query#1 client 1-9 failed store unusual
			 a/query#2 client 10-20 store`},
		{"a rollback does not excuse a failed statement", "insert", `
			a/root server 0-99 500
			 a/insert client 1-9 failed
			 a/rollback client 10-20`},
		{"a refusal can be the origin", "call", `
			a/root server 0-99 500
			 a/call client 1-9 429`},
		{"a lookup after which the request went on is none", "root", `
			a/root server 0-99 500 threw | division by zero
			 a/lookup client 1-9 404
			 a/load client 10-20`},
		{"unless the request names its code", "call", `
			a/root server 0-99 500 threw | Client error '429 Too Many Requests'
			 a/call client 1-9 429
			 a/rollback client 10-20`},
		{"or it is known to be new", "call", `
			a/root server 0-99 500
			 a/call client 1-9 429 unusual
			 a/rollback client 10-20`},
		{"a refusal does not pass on a failure beside it", "get", `
			a/root server 0-99 500
			 a/call client 1-90 404
			  b/get server 2-80 404
			   b/cache client 3-9 failed`},
		{"a call that is cancelled with a parallel one is no cause", "db", `
			a/root server 0-99 500
			 a/cache client 1-2 failed
			 a/db client 3-80 failed
			 a/other client 3-81 failed | context canceled`},
		{"a call that its caller timed out is", "other", `
			a/root server 0-310 500
			 a/cache client 1-4 failed
			 a/other client 3-300 cancelled`},
		{"a timeout leads to the work that was late", "query", `
			a/root server 0-310 504
			 a/call client 1-300 failed | Read timed out
			  b/get server 2-2000
			   b/auth client 3-9
			   b/query client 10-1990`},
		{"but not to a callee that had answered", "call", `
			a/root server 0-310 500
			 a/call client 1-300 failed | Read timed out
			  b/get server 2-9`},
		{"nor if the error only speaks of cancelling something", "root", `
			a/root server 0-99 500 | The order cannot be cancelled
			 a/query client 5-90 store`},
		{"a cancelled call leads to the work that went on", "get", `
			a/call client 0-99 failed | A task was canceled
			 b/get server 5-900`},
		{"a slow callee is no origin without a timeout", "root", `
			a/root server 0-310 503
			 a/call client 1-309
			  b/get server 2-308`},
		{"a server without a code has failed if its caller says so", "get", `
			a/root server 0-99 500
			 a/call client 1-90 502
			  b/get server 2-80 unknown`},
		{"a consumer fails by itself", "root", `
			a/root server 0-99 500
			 a/send producer 1-9
			  b/process consumer 2-8 failed`},
		{"work that the request has left running is no cause", "root", `
			a/root server 0-9 500
			 a/mail inner 8-90 failed`},
		{"a parent that never arrives does not end the chain", "get", `
			a/root server 0-99 500 orphan
			 a/db client 1-95 store
			 a/long client 1-98
			 a/call client 2-90 500
			b/get server 5-80 500 orphan`},
		{"nor behind a gateway that sends only its server's span", "get", `
			a/root server 0-99 500
			 a/call client 2-90 500
			  gateway/in server 3-85 500
			b/get server 5-80 500 orphan`},
		{"a call with an answer has no second one", "own", `
			a/root server 0-99 500
			 a/call client 2-90 500
			  c/own server 3-70 500
			b/get server 5-80 500 orphan`},
		{"without a failed root, the first failure counts", "first", `
			a/root server 0-99
			 a/first client 2-9 500
			 a/second client 12-19 500`},
	} {
		t.Run(c.name, func(t *testing.T) {
			list, names := parse(t, c.spans)
			causes := New(list)
			got := causes.Origin(causes.First())
			if names[got] != c.want || !causes.Origins()[got] {
				t.Errorf("origin is %s, want %s; origins: %v", names[got], c.want, causes.Origins())
			}
		})
	}
}

// Whatever the spans are, causes and adopted parents form no cycle, and the shortcuts agree with a walk along the chain.
func TestChainsEnd(t *testing.T) {
	r := rand.New(rand.NewPCG(testseed.New(t), 0))
	pick := func(texts ...string) string { return texts[r.IntN(len(texts))] }
	for range 3000 {
		list := make([]Span, 1+r.IntN(12))
		for i := range list {
			s := Span{Parent: r.IntN(i+1) - 1, Service: pick("a", "a", "b"), Operation: pick("x", "y"), Kind: ptrace.SpanKind(r.IntN(4)), Start: r.Int64N(20), Duration: r.Int64N(20)}
			s.Outcome = derived.OutcomeOK
			s.Words = pick("", "", "timeout", "cancelled", "boom")
			s.IsOrphan = s.Parent == None && r.IntN(2) == 0
			set(&s, pick("ok", "failed", "cancelled", "unknown", "500", "500", "404", "threw"))
			list[i] = s
		}
		causes := New(list)
		hasFailed := func(i int) bool { return list[i].Outcome == derived.OutcomeFailed }
		lastFailed := causes.LastCauses(hasFailed)
		isOrigin := make([]bool, len(list))
		for i := range list {
			if hasFailed(i) {
				isOrigin[causes.Origin(i)] = true
			}
			follow(t, list, i, func(at int) int { return list[at].Parent })
			chain := follow(t, list, i, causes.Cause)
			if f := causes.failure[i]; f != chain[len(chain)-1] && (f != None || hasFailed(i)) {
				t.Fatalf("failure of %d is %d, but its chain is %v: %+v", i, f, chain, list)
			}
			want := append([]int{None}, slices.DeleteFunc(chain, func(at int) bool { return !hasFailed(at) })...)
			if lastFailed[i] != want[len(want)-1] {
				t.Fatalf("last failed cause of %d is %d, want the last of %v: %+v", i, lastFailed[i], want, list)
			}
		}
		if !slices.Equal(causes.Origins(), isOrigin) {
			t.Fatalf("origins are %v, want %v: %+v", causes.Origins(), isOrigin, list)
		}
	}
}

// Each call of a deep trace times out, and its callee succeeds. To follow each of them to the end would take many minutes.
func TestOriginsOfADeepTrace(t *testing.T) {
	list := make([]Span, 200_000)
	for i := range list {
		list[i] = Span{Parent: i - 1, Service: strconv.Itoa((i + 1) / 2), Kind: ptrace.SpanKindServer, Duration: 100, Outcome: derived.OutcomeOK}
		if i%2 == 0 {
			list[i].Kind = ptrace.SpanKindClient
			set(&list[i], "504")
		}
	}
	if first := slices.Index(New(list).Origins(), true); first != len(list)-1 {
		t.Errorf("the first origin is span %d, want the last", first)
	}
}

func follow(t *testing.T, list []Span, from int, next func(int) int) (chain []int) {
	t.Helper()
	for at := from; at != None; at = next(at) {
		if slices.Contains(chain, at) {
			t.Fatalf("cycle %v in %+v", chain, list)
		}
		chain = append(chain, at)
	}
	return chain
}
