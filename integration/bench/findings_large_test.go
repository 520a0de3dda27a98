package main

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage/storagetest/effort"
)

// minuteOfLargeFleet returns one call to each of 3 operations of each service. Services form chains of 4, of which
// the last has a database. The service slow takes ten times as long.
func minuteOfLargeFleet(rng *rand.Rand, services, slow int, start time.Time) ptrace.Traces {
	td := ptrace.NewTraces()
	scopes := make([]ptrace.SpanSlice, services)
	for i := range scopes {
		r := td.ResourceSpans().AppendEmpty()
		r.Resource().Attributes().PutStr("service.name", fmt.Sprint("service-", i))
		scopes[i] = r.ScopeSpans().AppendEmpty().Spans()
	}
	for first := 0; first+4 <= services; first += 4 {
		for operation := range 3 {
			id := pcommon.TraceID(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, rng.Uint64()), rng.Uint64()))
			began, took := start.Add(time.Duration(rng.Int64N(int64(time.Minute)))), time.Duration(0)
			for depth := 7; depth >= 0; depth-- {
				s, own := scopes[first+depth/2].AppendEmpty(), 1e6*math.Exp(rng.NormFloat64()/3)
				s.SetTraceID(id)
				s.SetSpanID([8]byte{byte(depth + 1)})
				s.SetParentSpanID([8]byte{byte(depth)})
				s.SetName("GET")
				if s.SetKind(ptrace.SpanKindClient); depth%2 == 0 {
					s.SetKind(ptrace.SpanKindServer)
					s.SetName(fmt.Sprintf("GET /%c", 'a'+operation))
					s.Attributes().PutInt("http.response.status_code", 200)
					if own *= 20; first+depth/2 == slow {
						own *= 10
					}
				} else if depth == 7 {
					s.Attributes().PutStr("db.system.name", "postgresql")
					s.Attributes().PutStr("server.address", fmt.Sprint("pg-", first))
				}
				took += time.Duration(own)
				s.SetStartTimestamp(pcommon.NewTimestampFromTime(began))
				s.SetEndTimestamp(pcommon.NewTimestampFromTime(began.Add(took)))
			}
		}
	}
	return td
}

func TestFindingsOfManyServices(t *testing.T) {
	effort.Require(t, effort.Soak)
	services := 2000
	w, rng, now := newShopWorld(t), rand.New(rand.NewPCG(1, 1)), time.Date(2026, 3, 2, 12, 0, 0, 0, time.UTC)
	w.lacks = 1 // the services that were screened out
	for minute := -120; minute < 0; minute++ {
		slow, start := -1, now.Add(time.Duration(minute)*time.Minute)
		if minute >= -10 {
			slow = 6
		}
		wire, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(minuteOfLargeFleet(rng, services, slow, start))
		if err == nil {
			_, err = w.live.Append(wire, uint64(start.UnixNano()))
		}
		if err != nil {
			t.Fatal(err)
		}
		if minute%20 == -5 {
			w.cut(math.MaxInt)
		}
	}
	for _, causes := range []bool{false, false, false, true, true, true} {
		before := cpuTime()
		found := w.ask(now, causes)
		if t.Logf("causes=%t: %v of CPU", causes, cpuTime()-before); len(found) != 1 || found[0].Service != "service-6" {
			t.Errorf("want service-6:%s", summaries(found))
		}
	}
}
