package blocktest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/clewtrace/clew/storage"
	"github.com/clewtrace/clew/storage/columns"
	"github.com/clewtrace/clew/storage/trace"
)

const TestEpoch = 1_700_000_000_000_000_000

// RandomSet generates traces with few keys and many types, so that keys, types and values collide often.
func RandomSet(t testing.TB, seed uint64, traces int) *columns.Set {
	t.Helper()
	s := columns.New("random", columns.DefaultOptions())
	for _, b := range RandomRequests(t, seed, traces) {
		if _, err := s.Append(b, RandomArrival); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

// RandomArrival is when the requests of RandomRequests arrive.
const RandomArrival = TestEpoch + 1800e9

// RandomRequests returns the requests that RandomSet is built from.
func RandomRequests(t testing.TB, seed uint64, traces int) (out [][]byte) {
	t.Helper()
	r := rand.New(rand.NewPCG(seed, 1))
	keys := []string{"a", "b", "error", "span.kind", "http.status", "rare", "otel.status_description", ""}
	putValue := func(m pcommon.Map, v pcommon.Value) {
		switch r.IntN(9) {
		case 0:
			v.SetInt(int64(r.IntN(5) - 2))
		case 1:
			v.SetBool(r.IntN(2) == 0)
		case 2:
			v.SetDouble([]float64{1.5, 2, math.NaN(), math.Inf(1), 0, math.Copysign(0, -1)}[r.IntN(6)])
		case 3:
			v.SetEmptyBytes().FromRaw([]byte("1"))
		case 4:
			list := v.SetEmptySlice()
			for range r.IntN(3) {
				if list.AppendEmpty().SetStr("x"); r.IntN(2) == 0 {
					list.AppendEmpty().SetInt(77)
				}
			}
		case 5:
		default:
			v.SetStr([]string{"1", "true", "", "x", "1.5", "error", fmt.Sprint(r.IntN(2000))}[r.IntN(7)])
		}
	}
	attrs := func(m pcommon.Map, n int) {
		for range r.IntN(n + 1) {
			putValue(m, m.PutEmpty(keys[r.IntN(len(keys))]))
		}
	}
	for range traces {
		var id pcommon.TraceID
		for i := range id {
			id[i] = byte(r.Uint32())
		}
		base := uint64(TestEpoch) + r.Uint64N(3600e9)
		outOfWindow := r.IntN(20) == 0
		n := 1 + r.IntN(12)
		if r.IntN(40) == 0 {
			n = 900
		}
		for k := 0; k < n; {
			td := ptrace.NewTraces()
			rs := td.ResourceSpans().AppendEmpty()
			if r.IntN(8) > 0 {
				rs.Resource().Attributes().PutStr("service.name", fmt.Sprintf("svc-%d", r.IntN(6)))
			}
			attrs(rs.Resource().Attributes(), 1)
			ss := rs.ScopeSpans().AppendEmpty()
			ss.Scope().SetName([]string{"", "lib", "x"}[r.IntN(3)])
			ss.Scope().SetVersion([]string{"", "1"}[r.IntN(2)])
			attrs(ss.Scope().Attributes(), 1)
			for range 1 + r.IntN(5) {
				sp := ss.Spans().AppendEmpty()
				sp.SetTraceID(id)
				sp.SetSpanID(pcommon.SpanID{6: byte((k + 1) >> 8), 7: byte(k + 1)})
				if r.IntN(30) == 0 {
					sp.SetSpanID(pcommon.SpanID{7: byte(1 + r.IntN(k+1))}) // shared
				}
				switch r.IntN(10) {
				case 0:
				case 1:
					sp.SetParentSpanID(pcommon.SpanID{1, 2, 3, byte(r.Uint32())})
				default:
					if k > 0 {
						p := 1 + r.IntN(k)
						sp.SetParentSpanID(pcommon.SpanID{6: byte(p >> 8), 7: byte(p)})
					}
				}
				sp.SetName(fmt.Sprintf("op-%d", r.IntN(12)))
				sp.SetKind(ptrace.SpanKind(r.IntN(6)))
				start := base + r.Uint64N(2e9)
				if outOfWindow && r.IntN(3) == 0 {
					start = r.Uint64()
				}
				sp.SetStartTimestamp(pcommon.Timestamp(start))
				sp.SetEndTimestamp(pcommon.Timestamp(start + r.Uint64N(1e9) - 1e7)) // some inverted
				sp.SetFlags(r.Uint32() >> r.UintN(32))
				attrs(sp.Attributes(), 5)
				if r.IntN(5) == 0 {
					sp.Status().SetCode(ptrace.StatusCode(r.IntN(3)))
					sp.Status().SetMessage([]string{"", "x", "1"}[r.IntN(3)])
				}
				for range r.IntN(8) / 6 {
					e := sp.Events().AppendEmpty()
					e.SetName("e")
					attrs(e.Attributes(), 2)
					l := sp.Links().AppendEmpty()
					l.SetTraceID(id)
				}
				if r.IntN(9) == 0 {
					sp.TraceState().FromRaw([]string{"a=b", "ot=th:8", "a=b,ot=th:fd70a", "ot=th:0"}[k%4])
				}
				k++
			}
			b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
			if err != nil {
				t.Fatal(err)
			}
			for range 1 + r.IntN(15)/14 { // some pushed twice
				out = append(out, b)
			}
		}
	}
	return out
}

// RandomQuery returns a query that sometimes matches spans of RandomRequests.
func RandomQuery(r *rand.Rand) storage.Query {
	var q storage.Query
	if r.IntN(3) == 0 {
		q.Service = fmt.Sprintf("svc-%d", r.IntN(7))
	}
	if r.IntN(3) == 0 {
		q.Operation = fmt.Sprintf("op-%d", r.IntN(13))
	}
	if r.IntN(3) == 0 {
		q.Start = TestEpoch + r.Uint64N(3600e9)
	}
	if r.IntN(3) == 0 {
		q.End = TestEpoch + r.Uint64N(3600e9)
		if r.IntN(4) == 0 {
			q.End = 1<<63 + r.Uint64()>>1
		}
	}
	if r.IntN(4) == 0 {
		q.MinDuration = time.Duration(r.Int64N(1e9))
	}
	if r.IntN(4) == 0 {
		q.MaxDuration = time.Duration(r.Int64N(1e9))
	}
	for range r.IntN(3) {
		q.Tags = append(q.Tags, storage.Tag{
			Key: []string{"a", "b", "error", "span.kind", "http.status", "rare", "otel.status_code", "otel.status_description", "otel.scope.name",
				"otel.library.version", "service.name", "none", ""}[r.IntN(13)],
			Value: []string{"1", "true", "false", "", "x", "1.5", "NaN", "+Inf", "0", "-0", "-1", "server", "ERROR", "OK", "lib", "svc-1", "2", "77", `["x"]`, `["x",77]`, "[]"}[r.IntN(21)],
		})
	}
	for i := range q.Tags { // an absent message is not an empty one, and live search is inconsistent here
		if t := &q.Tags[i]; t.Key == "otel.status_description" && t.Value == "" {
			t.Value = "x"
		}
	}
	return q
}

// SpanBodies returns every span of OTLP bytes with its resource and scope, as
// canonical identities, sorted.
func SpanBodies(t testing.TB, b []byte) []string {
	t.Helper()
	var out []string
	each := func(b []byte, yield func(own, child []byte)) {
		var own []byte
		var children [][]byte
		for i := 0; i < len(b); {
			f, n := trace.NextField(b, i)
			if n < 0 {
				t.Fatal("damaged OTLP")
			}
			if f.Num == 2 {
				children = append(children, f.Data)
			} else {
				own = append(own, b[i:n]...)
			}
			i = n
		}
		for _, c := range children {
			yield(own, c)
		}
	}
	for i := 0; i < len(b); {
		f, n := trace.NextField(b, i)
		if n < 0 {
			t.Fatal("damaged OTLP")
		}
		each(f.Data, func(res, ss []byte) {
			each(ss, func(scope, span []byte) {
				id, err := trace.Identity(res, scope, span)
				if err != nil {
					t.Fatal(err)
				}
				out = append(out, string(id[:]))
			})
		})
		i = n
	}
	sort.Strings(out)
	return out
}

// TraceIDs returns the IDs of a Set.
func TraceIDs(s *columns.Set) []trace.ID {
	var ids []trace.ID
	for i := range uint32(s.NumTraces()) {
		ids = append(ids, s.TraceAt(i).ID)
	}
	return ids
}

// MatchIDs returns the IDs of matches as text, sorted.
func MatchIDs(list []storage.Match) []string {
	var out []string
	for _, m := range list {
		out = append(out, m.ID.String())
	}
	slices.Sort(out)
	return out
}

// EachPart pairs the parts of a Set with those of its block.
func EachPart(t *testing.T, s *columns.Set, parts []storage.Source, check func(live, block storage.Source)) {
	t.Helper()
	byWindow := map[bool]storage.Source{}
	for _, p := range parts {
		byWindow[strings.HasSuffix(p.Name(), ")")] = p
	}
	for i, live := range s.Parts() {
		if p := byWindow[i == 1]; p != nil {
			check(live, p)
		}
	}
}
