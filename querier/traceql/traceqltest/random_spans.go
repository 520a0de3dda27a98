package traceqltest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// Now is the approximate start time of random spans, in nanoseconds since the Unix epoch.
var Now = uint64(time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC).UnixNano())

// Set holds random spans, grouped into pushes in arrival order. A span can appear more than once.
type Set [][]*Span

// Span is a span of a Set. Values of attributes are what pcommon.Value.FromRaw takes.
type Span struct {
	Trace               [16]byte
	ID, Parent          [8]byte
	Start, End          uint64
	Name, Message       string
	TraceState          string
	Kind, Status        int
	Scope, Version      string
	Attributes          []Attribute
	Resource, ScopeAttr []Attribute
	Events, Links       []Item
}

// Attribute is one attribute.
type Attribute struct {
	Key   string
	Value any
}

// Item is an event, or a link.
type Item struct {
	Name       string
	After      time.Duration // since the start of the span
	Trace      byte
	Attributes []Attribute
}

func pick[T any](rng *rand.Rand, list ...T) T { return list[rng.IntN(len(list))] }

func oneIn(rng *rand.Rand, n int) bool { return rng.IntN(n) == 0 }

var (
	keys  = []string{"a", "b", "c"}
	texts = []string{"x", "y", "xy", ""}
	// environments are x, y, a reserved name, and none.
	environments = [][]Attribute{
		{{environmentKey, "x"}}, {{environmentKey, "x"}, {olderEnvironmentKey, "y"}}, {{environmentKey, ""}, {olderEnvironmentKey, "x"}},
		{{environmentKey, int64(1)}, {olderEnvironmentKey, "y"}}, {{environmentKey, "<none>"}}, {{olderEnvironmentKey, true}},
	}
	// traceStates have whole, fractional and large weights, or are malformed.
	traceStates = []string{"", "ot=th:c", "ot=th:e666", "", "a=b, ot=rv:0123456789abcd;th:4", "ot=th:0", "ot=th:C", "ot=th:8,a=b", "ot=th:ffffd", "ot=th:c;th:8", "a=th:c"}
)

func randomValue(rng *rand.Rand) any {
	switch rng.IntN(12) {
	case 0, 1, 2, 3:
		return pick(rng, texts...)
	case 4, 5:
		return int64(rng.IntN(4) - 1)
	case 6:
		return pick(rng, 0.5, 1, 2, -1.5)
	case 7, 8:
		return oneIn(rng, 2)
	case 9:
		return pick(rng, []any{"x", "y"}, []any{"x"}, []any{int64(1), int64(2)}, []any{int64(2)}, []any{0.5, 2.0}, []any{true, false}, []any{int64(1), "x"}, []any{}, []any{nil, "x"}, []any{[]any{int64(2), int64(3)}, int64(1)})
	case 10:
		return pick[any](rng, nil, map[string]any{"x": "y"}, []byte("x"))
	case 11:
		return pick[any](rng, int64(math.MaxInt64), int64(math.MinInt64), int64(1<<53+1), math.NaN(), math.Inf(1), 1e300, math.Copysign(0, -1), int64(1))
	}
	return int64(1)
}

func randomAttributes(rng *rand.Rand, oftenness int) (list []Attribute) {
	for _, k := range keys {
		if rng.IntN(10) < oftenness {
			list = append(list, Attribute{k, randomValue(rng)})
		}
	}
	return list
}

// RandomSet generates spans from few distinct values, so that random queries find matches. It includes
// missing parents, traces with several roots or none, parent cycles, shared IDs, equal start times, large
// clock skew, spans that end before they start, and traces that pause for minutes, hours or days.
func RandomSet(rng *rand.Rand) Set {
	var all []*Span
	resources := [][]Attribute{{{"service.name", "s1"}}, {{"service.name", "s2"}, {"a", "x"}}, {{"b", int64(1)}}}
	for _, r := range resources[:rng.IntN(4)] { // these also run in another environment
		resources = append(resources, slices.Concat(r, pick(rng, environments...)))
	}
	traces := 1 + rng.IntN(10)
	if oneIn(rng, 20) {
		traces = 60
	}
	for t := range traces {
		id := [16]byte{0: byte(rng.IntN(3)), 15: byte(t + 1)}
		n := 1 + rng.IntN(8)
		if oneIn(rng, 12) {
			n = 30
		}
		start := Now + uint64(rng.IntN(5))*uint64(time.Second)
		if oneIn(rng, 15) {
			start = pick(rng, 0, Now-uint64(30*24*time.Hour), Now+uint64(90*365*24*time.Hour)) // clocks that are far off, also from the real one
		}
		apart := pick(rng, time.Millisecond, time.Millisecond, time.Millisecond, time.Second, 5*time.Minute, 100*time.Minute, 30*time.Hour)
		for i := range n {
			at := uint64(rng.IntN(5)) * uint64(apart)
			if apart > time.Hour { // go back in time, because spans far in the future count as clock skew
				at = -min(at, start)
			}
			s := &Span{Trace: id, ID: [8]byte{7: byte(i + 1)}, Start: start + at,
				Name: pick(rng, "get", "put", "", "get", "put", "get 7", "get 8"), Kind: rng.IntN(6), Status: rng.IntN(3),
				Attributes: randomAttributes(rng, 5), Resource: pick(rng, resources...)}
			s.End = s.Start + uint64(rng.IntN(5))*uint64(time.Millisecond)
			switch {
			case oneIn(rng, 20) && s.Start > 1e9: // a clock that was set back
				s.End = s.Start - uint64(time.Millisecond)
			case oneIn(rng, 20):
				s.End = 0 // never ended
			}
			switch {
			case i > 0 && oneIn(rng, 8): // the ID of another span
				s.ID = [8]byte{7: byte(1 + rng.IntN(i))}
				s.Kind = pick(rng, 2, 2, 3)
				fallthrough
			case i > 0 && !oneIn(rng, 5):
				s.Parent = [8]byte{7: byte(1 + rng.IntN(i))}
			case oneIn(rng, 4):
				s.Parent = [8]byte{7: byte(1 + rng.IntN(n))} // may form a cycle, or be the span itself
			case oneIn(rng, 4):
				s.Parent = [8]byte{7: 200} // a missing parent
			}
			if s.Status != 0 && oneIn(rng, 2) {
				s.Message = pick(rng, texts...)
			}
			if oneIn(rng, 2) {
				s.Scope, s.Version, s.ScopeAttr = pick(rng, "lib", ""), pick(rng, "1", ""), randomAttributes(rng, 1)
			}
			for range pick(rng, 0, 0, 0, 1, 1, 2, 3) {
				s.Events = append(s.Events, Item{Name: pick(rng, "e1", "e2"), After: time.Duration(rng.IntN(4)-1) * time.Millisecond, Attributes: randomAttributes(rng, 3)})
			}
			for range pick(rng, 0, 0, 0, 0, 1, 2) {
				s.Links = append(s.Links, Item{Trace: byte(rng.IntN(3)), Attributes: randomAttributes(rng, 3)})
			}
			s.TraceState = traceStates[(t+i/2+s.Kind+s.Status)%len(traceStates)]
			all = append(all, s)
		}
	}
	keepApart(all)
	rng.Shuffle(len(all), func(i, j int) { all[i], all[j] = all[j], all[i] })
	var set Set
	for push := range slices.Chunk(all, 1+rng.IntN(len(all))) {
		set = append(set, push)
		if oneIn(rng, 3) {
			set = append(set, push)
		}
	}
	return set
}

// OTLP returns each push as TracesData.
func (s Set) OTLP() (pushes [][]byte) {
	for _, push := range s {
		td := ptrace.NewTraces()
		for _, sp := range push {
			sp.put(td.ResourceSpans().AppendEmpty())
		}
		b, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(td)
		if err != nil {
			panic(err) // generated spans are always valid
		}
		pushes = append(pushes, b)
	}
	return pushes
}

func (s *Span) put(rs ptrace.ResourceSpans) {
	put(rs.Resource().Attributes(), s.Resource)
	ss := rs.ScopeSpans().AppendEmpty()
	ss.Scope().SetName(s.Scope)
	ss.Scope().SetVersion(s.Version)
	put(ss.Scope().Attributes(), s.ScopeAttr)
	sp := ss.Spans().AppendEmpty()
	sp.SetTraceID(s.Trace)
	sp.SetSpanID(s.ID)
	sp.SetParentSpanID(s.Parent)
	sp.SetName(s.Name)
	sp.TraceState().FromRaw(s.TraceState)
	sp.SetFlags(uint32(s.ID[0]+s.ID[7]) % 4 << 8) // they place the parent, on which span:class depends
	sp.SetKind(ptrace.SpanKind(s.Kind))
	sp.SetStartTimestamp(pcommon.Timestamp(s.Start))
	sp.SetEndTimestamp(pcommon.Timestamp(s.End))
	sp.Status().SetCode(ptrace.StatusCode(s.Status))
	sp.Status().SetMessage(s.Message)
	put(sp.Attributes(), s.Attributes)
	for _, e := range s.Events {
		to := sp.Events().AppendEmpty()
		to.SetName(e.Name)
		to.SetTimestamp(pcommon.Timestamp(s.Start + uint64(e.After)))
		put(to.Attributes(), e.Attributes)
	}
	for _, l := range s.Links {
		to := sp.Links().AppendEmpty()
		to.SetTraceID([16]byte{15: l.Trace})
		to.SetSpanID([8]byte{7: l.Trace})
		put(to.Attributes(), l.Attributes)
	}
}

func put(m pcommon.Map, list []Attribute) {
	for _, a := range list {
		if err := m.PutEmpty(a.Key).FromRaw(a.Value); err != nil {
			panic(err) // generated values are always valid
		}
	}
}

// String prints one span per line, with abbreviated IDs.
func (s Set) String() string {
	var b strings.Builder
	for i, push := range s {
		fmt.Fprintf(&b, "push %d\n", i+1)
		for _, sp := range push {
			fmt.Fprintf(&b, "  trace %x%02x span %d parent %d %q kind %d status %d %q start %v takes %v %v resource %v scope %q %q %v events %+v links %+v state %q\n",
				sp.Trace[0], sp.Trace[15], sp.ID[7], sp.Parent[7], sp.Name, sp.Kind, sp.Status, sp.Message, time.Duration(sp.Start-Now), time.Duration(sp.End-sp.Start),
				sp.Attributes, sp.Resource, sp.Scope, sp.Version, sp.ScopeAttr, sp.Events, sp.Links, sp.TraceState)
		}
	}
	return b.String()
}
