package sql

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// shop is the traffic of 60 sessions, one every two minutes. Session n belongs to customer n % 3, and has up
// to four traces, numbered from 4n:
//
//   - It views a product, with one database call, or 12 if n % 20 == 0. These traces were sampled one in two.
//   - If n % 2 == 0, it adds to its cart.
//   - If n % 4 == 0, it checks out order 1000 + n, which calls the payment service. That fails if n % 12 == 0.
//   - Then a mailer consumes the order, n seconds later.
type shop struct{ began time.Time }

const sessions, shopSpans = 60, 60 + 93 + 30 + 3*15

var customers = []string{"acme", "globex", "initech"}

// request returns the spans of the sessions [from, to), of one service or of all.
func (h shop) request(t *testing.T, from, to int, services ...string) []byte {
	td := ptrace.NewTraces()
	for n := from; n < to; n++ {
		h.session(td, n)
	}
	td.ResourceSpans().RemoveIf(func(rs ptrace.ResourceSpans) bool {
		service, _ := rs.Resource().Attributes().Get("service.name")
		return len(services) > 0 && !slices.Contains(services, service.Str())
	})
	return marshal(t, td)
}

func (h shop) session(td ptrace.Traces, n int) {
	add := func(step int, id, parent byte, service, name string, kind ptrace.SpanKind, millis int) (pcommon.Map, ptrace.Span) {
		rs, s := addSpan(td, service, 4*n+step)
		start := h.began.Add(time.Duration(n)*2*time.Minute + time.Duration(step)*time.Second + time.Duration(id)*time.Microsecond + 7)
		s.SetSpanID(pcommon.SpanID{7: id})
		s.SetParentSpanID(pcommon.SpanID{7: parent})
		s.SetName(name)
		s.SetKind(kind)
		s.SetStartTimestamp(pcommon.NewTimestampFromTime(start))
		s.SetEndTimestamp(s.StartTimestamp() + pcommon.Timestamp(millis*1e6))
		rs.Resource().Attributes().PutStr("service.version", "1")
		rs.Resource().Attributes().PutStr("cloud.availability_zone", "a")
		if step == 0 {
			s.TraceState().FromRaw("ot=th:8")
		}
		if service == "frontend" && parent == 0 {
			s.Attributes().PutStr("customer.id", customers[n%3])
			s.Attributes().PutStr("session.id", fmt.Sprint("session-", n))
		}
		return rs.Resource().Attributes(), s
	}
	add(0, 1, 0, "frontend", "GET /product", ptrace.SpanKindServer, 100*(1+n%3))
	for call := byte(2); call == 2 || n%20 == 0 && call < 14; call++ {
		_, s := add(0, call, 1, "frontend", "SELECT", ptrace.SpanKindClient, 1)
		s.Attributes().PutStr("db.query.text", "SELECT price")
	}
	if n%2 == 0 {
		add(1, 1, 0, "frontend", "POST /cart", ptrace.SpanKindServer, 100)
	}
	if n%4 != 0 {
		return
	}
	_, checkout := add(2, 1, 0, "frontend", "POST /checkout", ptrace.SpanKindServer, 400)
	checkout.Attributes().PutInt("order.id", int64(1000+n))
	payment, charge := add(2, 2, 1, "payment", "charge", ptrace.SpanKindServer, 200)
	if n%8 == 0 {
		payment.PutStr("service.version", "2")
		payment.PutStr("cloud.availability_zone", "b")
	}
	if n%12 == 0 {
		checkout.Status().SetCode(ptrace.StatusCodeError)
		charge.Status().SetCode(ptrace.StatusCodeError)
		charge.Status().SetMessage("declined")
		e := charge.Events().AppendEmpty()
		e.SetName("exception")
		e.SetTimestamp(charge.StartTimestamp() + 5000)
		e.Attributes().PutStr("exception.type", "CardDeclined")
	}
	_, mail := add(3, 1, 0, "mailer", "process order", ptrace.SpanKindConsumer, 10)
	mail.SetStartTimestamp(checkout.StartTimestamp() + pcommon.Timestamp(n*1e9))
	mail.SetEndTimestamp(mail.StartTimestamp() + 1e7)
	link := mail.Links().AppendEmpty()
	link.SetTraceID(checkout.TraceID())
	link.SetSpanID(checkout.SpanID())
}

// batches returns the requests of a client that splits traces and retries. Each becomes a block.
func (h shop) batches(t *testing.T) [][]byte {
	return [][]byte{
		h.request(t, 0, 30, "frontend"),
		h.request(t, 0, 40, "payment", "mailer"),
		h.request(t, 20, 50),
		h.request(t, 20, 50),
		h.request(t, 45, sessions),
	}
}

// questions are TraceQL searches, each with a SQL condition that selects the same spans.
var questions = []struct{ traceQL, where string }{
	{`{}`, `true`},
	{`{ status = error }`, `status = 'error'`},
	{`{ span.customer.id = "acme" }`, `(attributes->>'customer.id') = 'acme'`},
	{`{ span.order.id >= 1020 }`, `(attributes->>'order.id')::INT >= 1020`},
	{`{ resource.service.version = "2" }`, `(resource->>'service.version') = '2'`},
	{`{ event:name = "exception" }`, `(trace_id, span_id) IN (SELECT (trace_id, span_id) FROM events WHERE name = 'exception')`},
	{`{ name = "POST /checkout" } > {}`, `(trace_id, parent_span_id) IN (SELECT (trace_id, span_id) FROM spans WHERE name = 'POST /checkout') AND parent_span_id IS NOT NULL`},
	{`{ kind = server } | count() > 1`, `kind = 'server' AND trace_id IN (SELECT trace_id FROM spans WHERE kind = 'server' GROUP BY 1 HAVING count(*) > 1)`},
}
