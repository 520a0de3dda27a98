package main

import (
	"encoding/binary"
	"fmt"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// The recorded answers are about the spans of this file. After a change to them, the release has to be
// recorded again.

// recordedStart is when the hour of the tenant "shop" begins.
var recordedStart = time.Date(2024, 3, 4, 10, 0, 0, 0, time.UTC)

const (
	ordersPerMinute = 8
	recordedPushes  = 4 // all but the last become a block
)

func orderTrace(n int) pcommon.TraceID { return recordedTraceID(0xa1, n) }

func recordedTraceID(kind byte, n int) (id pcommon.TraceID) {
	binary.BigEndian.PutUint64(id[:], uint64(n+1)*0x9e3779b97f4a7c15)
	id[8] = kind
	binary.BigEndian.PutUint32(id[12:], uint32(n))
	return id
}

// shopTraffic builds the requests of a shop. From minute 40 on, payment has a new version that is slow
// and fails. The service legacy/cron stops in minute 15, and search starts in minute 30.
type shopTraffic struct {
	pushes [recordedPushes]ptrace.Traces

	// Of the order that is being added.
	n, push int
	at      time.Time
	trace   pcommon.TraceID
	spans   byte
}

func emptyTraffic() *shopTraffic {
	s := &shopTraffic{}
	for i := range s.pushes {
		s.pushes[i] = ptrace.NewTraces()
	}
	return s
}

// newOutage returns a call every three seconds, until a little after now. Those of seven minutes fail, and three
// customers make a half, a third and a sixth of them.
func newOutage(now time.Time) *shopTraffic {
	const perMinute = 20
	s := emptyTraffic()
	start := now.Truncate(time.Minute).Add(-55*time.Minute + time.Second)
	for n := range 60 * perMinute {
		s.n = n
		s.trace = orderTrace(n)
		s.at = start.Add(time.Duration(n) * time.Minute / perMinute)
		customer := []string{"c-1", "c-1", "c-1", "c-2", "c-2", "c-3"}[n%6]
		span := s.span("till", "POST /charge", ptrace.SpanKindServer, pcommon.SpanID{}, 0, 20, "customer.id", customer)
		if minute := n / perMinute; minute >= 30 && minute < 37 {
			failSpan(span, "no connection", "", "")
		}
	}
	return s
}

func newShopTraffic(start time.Time, minutes int) *shopTraffic {
	s := emptyTraffic()
	for n := range minutes * ordersPerMinute {
		s.n, s.push, s.trace, s.spans = n, n*recordedPushes/(minutes*ordersPerMinute), orderTrace(n), 0
		s.at = start.Add(time.Duration(n)*time.Minute/ordersPerMinute + 1234*time.Microsecond)
		s.addOrder()
	}
	// A client has retried: these spans are in two blocks, and in memory.
	for _, to := range []int{1, recordedPushes - 1} {
		for i := range 30 {
			s.pushes[0].ResourceSpans().At(i).CopyTo(s.pushes[to].ResourceSpans().AppendEmpty())
		}
	}
	return s
}

func (s *shopTraffic) minute() int { return s.n / ordersPerMinute }

// span adds a span that starts some milliseconds after the order. attributes are keys and values in turn.
func (s *shopTraffic) span(service, name string, kind ptrace.SpanKind, parent pcommon.SpanID, afterMs, tookMs int, attributes ...any) ptrace.Span {
	rs := s.pushes[s.push].ResourceSpans().AppendEmpty()
	if resource := rs.Resource().Attributes(); service != "" {
		version, namespace := "1.0.0", "shop"
		if service == "payment" && s.minute() >= 40 {
			version = "1.1.0"
		}
		if service == "payment" || service == "billing" {
			namespace = "money"
		}
		resource.PutStr("service.name", service)
		resource.PutStr("service.version", version)
		resource.PutStr("k8s.namespace.name", namespace)
		resource.PutStr("k8s.pod.name", fmt.Sprintf("%s-%d", service, s.n%2))
	}
	scope := rs.ScopeSpans().AppendEmpty()
	scope.Scope().SetName("shop.tracer")
	scope.Scope().SetVersion("2.1")
	span := scope.Spans().AppendEmpty()
	s.spans++
	span.SetTraceID(s.trace)
	span.SetSpanID(pcommon.SpanID{0: 0x5e, 5: byte(s.n >> 8), 6: byte(s.n), 7: s.spans})
	span.SetParentSpanID(parent)
	span.SetName(name)
	span.SetKind(kind)
	begin := s.at.Add(time.Duration(afterMs) * time.Millisecond)
	span.SetStartTimestamp(pcommon.NewTimestampFromTime(begin))
	span.SetEndTimestamp(pcommon.NewTimestampFromTime(begin.Add(time.Duration(tookMs)*time.Millisecond + time.Duration(s.n)*time.Microsecond)))
	for i := 0; i < len(attributes); i += 2 {
		if err := span.Attributes().PutEmpty(attributes[i].(string)).FromRaw(attributes[i+1]); err != nil {
			panic(err)
		}
	}
	return span
}

// failSpan gives a span the status error and, unless exception is empty, an exception event.
func failSpan(span ptrace.Span, msg, exception, stack string) {
	span.Status().SetCode(ptrace.StatusCodeError)
	span.Status().SetMessage(msg)
	if exception != "" {
		e := span.Events().AppendEmpty()
		e.SetName("exception")
		e.SetTimestamp(span.StartTimestamp() + 1e6)
		e.Attributes().PutStr("exception.type", exception)
		e.Attributes().PutStr("exception.message", msg)
		e.Attributes().PutStr("exception.stacktrace", exception+": "+msg+"\n"+stack)
	}
}

func linkSpans(from, to ptrace.Span) {
	l := from.Links().AppendEmpty()
	l.SetTraceID(to.TraceID())
	l.SetSpanID(to.SpanID())
	l.Attributes().PutStr("link.reason", "batch")
}

func (s *shopTraffic) addOrder() {
	const (
		internal, server, client = ptrace.SpanKindInternal, ptrace.SpanKindServer, ptrace.SpanKindClient
		producer, consumer       = ptrace.SpanKindProducer, ptrace.SpanKindConsumer
	)
	var none pcommon.SpanID
	n, payMs, broken := s.n, 20+s.n%7, s.minute() >= 40
	if broken {
		payMs *= 12
	}
	root := s.span("web", []string{"GET /cart", "POST /checkout"}[n%2], server, none, 0, payMs+60, "http.route", []string{"/cart", "/checkout"}[n%2],
		"http.status_code", 200+300*int(oneIf(broken && n%2 == 0)), "order.id", fmt.Sprintf("order-%05d", n), "cart.total", float64(n%40)+.5, "cart.gift", n%3 == 0,
		"cart.items", []any{"book", fmt.Sprint("pen-", n%3)}, "note", "größe \"XL\" <b>")
	root.TraceState().FromRaw("vendor=a1")
	root.Status().SetCode(ptrace.StatusCode(n % 2))
	toOrders := s.span("web", "orders.Place", client, root.SpanID(), 2, payMs+50, "rpc.system", "grpc", "peer.service", "orders")
	orders := s.span("orders", "orders.Place", server, toOrders.SpanID(), 3, payMs+45, "rpc.system", "grpc")
	retry := orders.Events().AppendEmpty()
	retry.SetName("validated")
	retry.SetTimestamp(orders.StartTimestamp() + 5e5)
	retry.Attributes().PutInt("rules", int64(n%4))
	db := s.span("orders", "INSERT orders", client, orders.SpanID(), 4, 3+n%5, "db.system", "postgresql", "db.name", "orders", "db.statement", "INSERT INTO orders VALUES (?)")
	if n%31 == 0 {
		cause := []string{"java.net.SocketTimeoutException: Read timed out\n\tat shop.db.Pool.read(Pool.java:40)", "java.sql.SQLException: deadlock detected\n\tat shop.db.Tx.commit(Tx.java:77)"}[n/31%2]
		failSpan(db, "cannot save order", "java.lang.RuntimeException", "\tat shop.orders.Store.save(Store.java:12)\nCaused by: "+cause)
	}
	s.span("orders", "GET", client, orders.SpanID(), 5, 1, "db.system", "redis")

	pay := s.span("orders", "POST /charge", client, orders.SpanID(), 10, payMs+2, "peer.service", "payment")
	if n%19 == 0 { // the request never arrives
		failSpan(pay, fmt.Sprintf("upstream returned HTTP %d", []int{502, 503}[n/19%2]), "", "")
	} else {
		charge := s.span("payment", "POST /charge", server, pay.SpanID(), 11, payMs, "card.brand", []string{"visa", "amex", "jcb"}[n%3])
		s.span("payment", "POST", client, charge.SpanID(), 12, payMs/2, "server.address", "bank.example.com")
		if broken && n%2 == 0 {
			failSpan(charge, fmt.Sprintf("card %d declined", 41110000+n), "shop.pay.DeclinedException", "\tat shop.pay.Card.charge(Card.java:31)\n\tat shop.pay.Api.post(Api.java:9)")
		} else if n%23 == 0 { // only the client sees an error
			failSpan(pay, "deadline exceeded", "", "")
		}
	}

	queue := []any{"messaging.system", "kafka", "messaging.destination.name", "paid"}
	sent := s.span("orders", "paid publish", producer, orders.SpanID(), payMs+15, 2, queue...)
	own := s.push
	if n%5 == 0 { // the rest of the trace comes with a later request
		s.push = min(s.push+1, recordedPushes-1)
	}
	bill := s.span("billing", "paid process", consumer, sent.SpanID(), 9000, 15, queue...)
	s.span("billing", "render invoice", internal, bill.SpanID(), 9001, 8)
	if n%29 == 0 {
		failSpan(bill, "no address", "", "")
	}
	s.push = own
	if n%4 == 0 { // a queue without a name
		s.span("mail", "send", consumer, s.span("orders", "notify", producer, orders.SpanID(), payMs+18, 1).SpanID(), 500, 30)
	}
	if s.minute() >= 30 && n%2 == 0 {
		s.span("search", "suggest", server, root.SpanID(), 1, 4)
	}
	if n%37 == 0 {
		s.span("", "sidecar", ptrace.SpanKindUnspecified, root.SpanID(), 1, 0)
		s.span("web", "orphan", internal, pcommon.SpanID{7: 0xee}, 1, 1)
	}

	s.trace = recordedTraceID(0xb2, n) // traces that only links connect to the order
	switch {
	case n%6 == 0:
		linkSpans(s.span("audit", "audit batch", consumer, none, 2000, 6), sent)
	case n%6 == 1:
		linkSpans(s.span("payment", "POST /capture", server, none, 3000, 9), pay)
	case n%6 == 2 && s.minute() < 15:
		s.span("legacy/cron", "sweep", internal, none, 100, 700)
	}
}

// pushTo sends the requests to a tenant. With flush, each but the last becomes a block.
func (s *shopTraffic) pushTo(t *testing.T, addr map[string]string, tenant string, flush bool) {
	t.Helper()
	for i, td := range s.pushes {
		body, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		if err != nil {
			t.Fatal(err)
		}
		if code, answer := send(t, "POST", "http://"+addr["ports.otlp_http"]+"/v1/traces", string(body), "Content-Type", "application/x-protobuf", "X-Scope-OrgID", tenant); code != 200 {
			t.Fatalf("push: %d %s", code, answer)
		}
		if flush && i < len(s.pushes)-1 {
			if code, answer := send(t, "POST", "http://"+addr["ports.tempo"]+"/flush", ""); code != 200 {
				t.Fatalf("flush: %d %s", code, answer)
			}
		}
	}
}

// recordedRules are the rules of the tenant "shop". Their results do not depend on the current time.
const recordedRules = `groups:
- name: shop
  rules:
  - {alert: Watchdog, expr: vector(1), labels: {severity: none}, annotations: {summary: always firing}}
  - {record: "shop:calls:rate5m", expr: "sum by (service) (rate(traces_spanmetrics_calls_total[5m]))"}
objectives:
- {service: payment, target: 99%}
`
