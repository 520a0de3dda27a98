package main

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"go.opentelemetry.io/collector/pdata/ptrace/ptraceotlp"
)

// told is spans that were sent in two ways. What readers of the namespace bank see of them is
// the same; whatever else spans can say differs in content, length and number.
type told struct {
	ids      []string // of traces, in hexadecimal digits
	some     []string // the parameters trace and span for some spans that are clients or have failed
	portions [2][][]byte
}

// twoTellings makes spans that start up to a minute after a time, as so many portions. Traces
// lie in several of them, and some spans come twice.
func twoTellings(t *testing.T, seed uint64, at time.Time, traces, portions int) (out told) {
	t.Helper()
	rng := rand.New(rand.NewPCG(seed, 0))
	var list [2][]ptrace.Traces
	for way := range list {
		for range portions {
			list[way] = append(list[way], ptrace.NewTraces())
		}
	}
	n := uint64(0)
	add := func(s *seenSpan) {
		n++
		places := []int{rng.IntN(portions)}
		if rng.IntN(8) == 0 { // pushed again
			places = append(places, rng.IntN(portions))
		}
		for _, p := range places {
			for way := range list {
				s.write(list[way][p], seed, n, way)
			}
		}
	}
	for range traces {
		var id [16]byte
		binary.BigEndian.PutUint64(id[:], rng.Uint64())
		binary.BigEndian.PutUint64(id[8:], rng.Uint64())
		out.ids = append(out.ids, fmt.Sprintf("%x", id))
		begin := at.Add(time.Duration(rng.IntN(60_000)) * time.Millisecond)
		var before []*seenSpan
		for i := range 1 + rng.IntN(9) {
			s := randomSeen(rng, id, begin)
			if i > 0 {
				s.parent = before[rng.IntN(i)].id
			}
			before = append(before, s)
			add(s)
			if len(out.some) < 16 && (s.kind == ptrace.SpanKindClient || s.status == ptrace.StatusCodeError) {
				out.some = append(out.some, fmt.Sprintf("trace=%x&span=%x", id, s.id))
			}
			// Another span with the same ID: the other end of a call, one that looks almost the same, or
			// any other.
			if s.kind == ptrace.SpanKindClient || rng.IntN(4) == 0 {
				twin := *s
				switch {
				case s.kind == ptrace.SpanKindClient:
					twin.kind, twin.service, twin.namespace = ptrace.SpanKindServer, "service-0", "store"
					twin.start = s.start.Add(time.Microsecond * time.Duration(rng.IntN(2)))
				case rng.IntN(2) == 0:
					twin = *randomSeen(rng, id, begin)
					twin.id, twin.parent, twin.start = s.id, s.parent, s.start
				}
				if twin.kind == s.kind && twin.service == s.service { // or it would be a copy
					twin.start, twin.end = twin.start.Add(time.Microsecond), twin.end.Add(time.Microsecond)
				}
				add(&twin)
			}
		}
	}
	for way := range list {
		for _, td := range list[way] {
			b, err := ptraceotlp.NewExportRequestFromTraces(td).MarshalProto()
			if err != nil {
				t.Fatal(err)
			}
			out.portions[way] = append(out.portions[way], b)
		}
	}
	return out
}

// seenSpan is what every reader sees of a span.
type seenSpan struct {
	trace         [16]byte
	id, parent    [8]byte
	name, service string
	namespace     string // empty: it has none
	kind          ptrace.SpanKind
	status        ptrace.StatusCode
	start, end    time.Time
}

func randomSeen(rng *rand.Rand, id [16]byte, begin time.Time) *seenSpan {
	s := &seenSpan{trace: id, name: fmt.Sprint("op-", rng.IntN(6)), service: fmt.Sprint("service-", rng.IntN(5)), kind: ptrace.SpanKind(rng.IntN(6)), status: ptrace.StatusCode(rng.IntN(3))}
	binary.BigEndian.PutUint64(s.id[:], rng.Uint64())
	s.namespace = []string{"bank", "bank", "pay", "store", ""}[rng.IntN(5)]
	s.start = begin.Add(time.Duration(rng.IntN(20)) * time.Millisecond)
	s.end = s.start.Add(time.Duration(rng.IntN(400)) * time.Millisecond)
	return s
}

// write adds the span with the number n to what is sent in one of two ways.
func (s *seenSpan) write(td ptrace.Traces, seed, n uint64, way int) {
	rest := saying{rand.New(rand.NewPCG(seed, n)), 3, 20}
	if s.namespace != "bank" {
		rest = saying{rand.New(rand.NewPCG(seed+1+uint64(way), n)), 2 + 5*way, 5 + 100*way}
	}
	rs := td.ResourceSpans().AppendEmpty()
	rs.Resource().Attributes().PutStr("service.name", s.service)
	if s.namespace != "" {
		rs.Resource().Attributes().PutStr("k8s.namespace.name", s.namespace)
	}
	ss := rs.ScopeSpans().AppendEmpty()
	span := ss.Spans().AppendEmpty()
	span.SetTraceID(s.trace)
	span.SetSpanID(s.id)
	span.SetParentSpanID(s.parent)
	span.SetName(s.name)
	span.SetKind(s.kind)
	span.SetStartTimestamp(pcommon.NewTimestampFromTime(s.start))
	span.SetEndTimestamp(pcommon.NewTimestampFromTime(s.end))
	span.Status().SetCode(s.status)
	span.Attributes().PutInt("number", int64(n)) // so that no two are equal
	rest.all(rs, ss, span)
}

// saying says what only some readers see: up to so many things of a kind, in so many letters.
type saying struct {
	*rand.Rand
	most, letters int
}

func (r saying) text() string {
	b := make([]byte, 1+r.IntN(r.letters))
	for i := range b {
		b[i] = 'a' + byte(r.IntN(26))
	}
	return string(b)
}

func (r saying) attributes(m pcommon.Map) {
	for range r.IntN(r.most + 1) {
		switch key := []string{"http.route", "http.status_code", "user.id", "peer.service", "error", "host.name", "k8s.pod.name", "own." + r.text()}[r.IntN(8)]; r.IntN(8) {
		case 0:
			m.PutInt(key, int64(r.IntN(5)))
		case 1:
			m.PutDouble(key, float64(r.IntN(5))/2)
		case 2:
			m.PutBool(key, r.IntN(2) == 0)
		case 3:
			m.PutEmptyBytes(key).FromRaw([]byte(r.text()))
		case 4:
			m.PutEmptySlice(key).AppendEmpty().SetStr(r.text())
		case 5:
			m.PutEmptyMap(key).PutStr(r.text(), r.text())
		default:
			m.PutStr(key, fmt.Sprint("value-", r.IntN(4)))
		}
	}
}

func (r saying) all(rs ptrace.ResourceSpans, ss ptrace.ScopeSpans, s ptrace.Span) {
	for _, m := range []pcommon.Map{rs.Resource().Attributes(), ss.Scope().Attributes(), s.Attributes()} {
		r.attributes(m)
	}
	if r.IntN(4) > 0 {
		rs.Resource().Attributes().PutStr("deployment.environment.name", fmt.Sprint("value-", r.IntN(4)))
	}
	if r.IntN(4) == 0 { // a call of a language model
		for _, key := range []string{"gen_ai.request.model", "gen_ai.conversation.id", "gen_ai.prompt"} {
			s.Attributes().PutStr(key, fmt.Sprint("value-", r.IntN(4)))
		}
		s.Attributes().PutInt("gen_ai.usage.input_tokens", int64(r.IntN(100)))
	}
	for range r.IntN(r.most) {
		e := s.Events().AppendEmpty()
		e.SetName([]string{"exception", r.text()}[r.IntN(2)])
		e.SetTimestamp(s.StartTimestamp() + pcommon.Timestamp(r.IntN(1000)))
		r.attributes(e.Attributes())
		l := s.Links().AppendEmpty()
		l.SetTraceID([16]byte{byte(r.IntN(256)), 15: 1})
		l.SetSpanID([8]byte{byte(r.IntN(256)), 7: 1})
		r.attributes(l.Attributes())
	}
	for _, say := range []func(){
		func() { s.Status().SetMessage(r.text()) },
		func() { s.TraceState().FromRaw("a=" + r.text()) },
		func() { s.SetFlags(r.Uint32() & 0xff) },
		func() { s.SetDroppedAttributesCount(r.Uint32() & 0xff) },
		func() { ss.Scope().SetName(r.text()); ss.Scope().SetVersion(r.text()) },
		func() { rs.SetSchemaUrl("https://" + r.text()); ss.SetSchemaUrl("https://" + r.text()) },
	} {
		if r.IntN(2) == 0 {
			say()
		}
	}
}
